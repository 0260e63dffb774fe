package s3

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/firnlog/firn/tiering/objectstore"
)

// ruleScope is the part of a lifecycle, replication or Intelligent-Tiering rule that selects the objects it applies to.
type ruleScope struct {
	Status string // empty in Google's rules
	Prefix string
	Filter struct {
		Prefix string
		Tag    struct{ Key string }
		And    struct {
			Prefix string
			Tag    []struct{ Key string }
		}
	}
	GooglePrefixes []string `xml:"Condition>MatchesPrefix>Prefix"`
}

func (r ruleScope) prefixes() []string {
	if len(r.GooglePrefixes) > 0 {
		return r.GooglePrefixes
	}
	return []string{cmp.Or(r.Filter.Prefix, r.Filter.And.Prefix, r.Prefix)}
}

// covers reports whether the rule is enabled and can match firn's objects under dir.
func (r ruleScope) covers(dir string) bool { return r.Status != "Disabled" && r.selects(dir) }

// selects reports whether the rule's filter can match firn's objects under dir. A tag filter never does, because firn
// sets no tags.
func (r ruleScope) selects(dir string) bool {
	return r.Filter.Tag.Key == "" && len(r.Filter.And.Tag) == 0 &&
		slices.ContainsFunc(r.prefixes(), func(prefix string) bool {
			return strings.HasPrefix(prefix, objectstore.Below(dir)) || strings.HasPrefix(objectstore.Below(dir), prefix)
		})
}

// lifecycleRule is a rule in the format of Amazon, MinIO or Google.
type lifecycleRule struct {
	ruleScope
	ID                                string
	Expiration, AllVersionsExpiration struct {
		Days int
		Date string
	}
	Classes   []string `xml:"Transition>StorageClass"`
	AbortDays int      `xml:"AbortIncompleteMultipartUpload>DaysAfterInitiation"`

	// The delete action of a Google Cloud Storage rule, and the conditions that limit it to noncurrent versions.
	Delete         *struct{} `xml:"Action>Delete"`
	IsLive         string    `xml:"Condition>IsLive"`
	NewerVersions  int       `xml:"Condition>NumberOfNewerVersions"`
	NoncurrentDays string    `xml:"Condition>DaysSinceNoncurrentTime"`
	NoncurrentDate string    `xml:"Condition>NoncurrentTimeBefore"`
}

// expires reports whether the rule deletes current objects.
func (r lifecycleRule) expires() bool {
	if r.Delete != nil {
		return !strings.EqualFold(r.IsLive, "false") && r.NewerVersions == 0 && r.NoncurrentDays+r.NoncurrentDate == ""
	}
	return r.Expiration.Days > 0 || r.Expiration.Date != "" || r.AllVersionsExpiration.Days > 0
}

func (s *S3) lifecycleRules(ctx context.Context, dir string) ([]lifecycleRule, error) {
	var found struct{ Rule []lifecycleRule }
	err := s.request(ctx, http.MethodGet, "", url.Values{"lifecycle": {""}}, &found)
	return slices.DeleteFunc(found.Rule, func(r lifecycleRule) bool { return !r.covers(dir) }), err
}

// archiveTiers returns the ids of the enabled Intelligent-Tiering configurations that apply to dir. The only purpose of
// such a configuration is to move objects to archive tiers.
func (s *S3) archiveTiers(ctx context.Context, dir string) (ids []string, err error) {
	for query := (url.Values{"intelligent-tiering": {""}}); ; {
		var page struct {
			Next           string `xml:"NextContinuationToken"`
			Configurations []struct {
				ruleScope
				ID string `xml:"Id"`
			} `xml:"IntelligentTieringConfiguration"`
		}
		err := s.request(ctx, http.MethodGet, "", query, &page)
		for _, configuration := range page.Configurations {
			if configuration.covers(dir) {
				ids = append(ids, configuration.ID)
			}
		}
		// Stop at a page without configurations: a store that does not support this request may respond with an object
		// listing.
		if err != nil || page.Next == "" || len(page.Configurations) == 0 {
			return ids, err
		}
		query.Set("continuation-token", page.Next)
	}
}

// replicas returns the destination buckets of the replication rules that apply to dir. It includes disabled rules,
// because their destinations keep the copies already made.
func (s *S3) replicas(ctx context.Context, dir string) (buckets []string, err error) {
	var found struct {
		Rule []struct {
			ruleScope
			Bucket string `xml:"Destination>Bucket"`
		}
	}
	err = s.request(ctx, http.MethodGet, "", url.Values{"replication": {""}}, &found)
	for _, rule := range found.Rule {
		if rule.selects(dir) && !slices.Contains(buckets, rule.Bucket) {
			buckets = append(buckets, rule.Bucket)
		}
	}
	return buckets, err
}

// isUnread reports whether err means that a bucket setting could not be read, as opposed to being unset or unsupported
// by the store.
func (s *S3) isUnread(err error) bool {
	reply := s.responseOf(err)
	return err != nil && (reply.status < http.StatusBadRequest || isExpired(reply.code) || reply.code == codeBadRegion ||
		kindOf(objectstore.OpList, reply.status, reply.code) != nil)
}

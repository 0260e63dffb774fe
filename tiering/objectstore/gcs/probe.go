package gcs

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/remote"
)

func (b *bucket) Probe(ctx context.Context, p objectstore.Probe) error {
	if err := b.ensureBucket(ctx, p); err != nil {
		return err
	}
	if err := b.probeChunks(ctx, p); err != nil {
		return err
	}
	if err := p.All(ctx, b.Classes.Segments.Name); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, b.Policy.AttemptTimeout)
	defer cancel()
	found, err := b.readSettings(ctx)
	for _, rule := range found.Lifecycle.Rule {
		if rule.deletesCurrent(objectstore.Below(b.Prefix)) {
			b.Warn("bucket lifecycle rule deletes objects: DATA WILL BE LOST; set retention on topics instead",
				"prefix", strings.Join(rule.Condition.MatchesPrefix, ", "))
		}
	}
	// The remaining warnings are for the bucket of tiered storage. An export does not need storage.buckets.get.
	if p.Guest {
		return nil
	}
	if err != nil {
		b.Warn("failed to read bucket settings, so harmful ones cause no warning", "needs", "storage.buckets.get")
	}
	b.WarnOfCopies(ctx, p, softDeleted(found, err))
	return nil
}

// ensureBucket checks that the bucket can be listed. It creates a missing bucket only at a non-Google endpoint, such as
// an emulator, because creating one at Google requires a project and a location.
func (b *bucket) ensureBucket(ctx context.Context, p objectstore.Probe) error {
	err := p.Await(ctx, func(ctx context.Context) error {
		_, _, err := b.pager(objectstore.Below(p.Prefix)+p.Name, "", false)(ctx, "")
		return err
	})
	if remote.ResponseOf(err).Status != http.StatusNotFound || storeurl.IsGoogle(b.endpoint) {
		return err
	}
	body := strings.NewReader(`{"name":"` + b.name + `"}`)
	return b.Retry(ctx, remote.Request{
		Operation: objectstore.OpCreateBucket, Method: http.MethodPost, URL: b.endpoint + "/storage/v1/b?project=firn",
		Header: map[string]string{"Content-Type": jsonType}, Body: body, Size: body.Size(),
		Accept: http.StatusConflict, // another node created the bucket first
	})
}

// probeChunks writes a probe object with a resumable upload, the method used for large objects. If kms_key is set, it
// checks that the object was encrypted with a KMS key. The object also shows the bucket's default storage class, which
// needs no permission to read the bucket's settings.
func (b *bucket) probeChunks(ctx context.Context, p objectstore.Probe) error {
	body := strings.NewReader(objectstore.ProbeContent)
	u := &upload{bucket: b, key: objectstore.Below(p.Prefix) + p.PartsKey(), body: body, size: body.Size()}
	if err := u.inChunks(ctx); err != nil {
		return err
	}
	var found object
	if err := b.Retry(ctx, b.metadata(u.key, &found)); err != nil {
		return err
	}
	if b.kmsKey != "" && found.KMSKeyName == "" {
		return fmt.Errorf("the store ignores kms_key; remove it from the URL: %w", objectstore.ErrMisbehaves)
	}
	return b.Classes.ProbeDefault(ctx, p, found.StorageClass, b.Warn)
}

// settings holds the lifecycle rules and the soft delete policy of a bucket.
type settings struct {
	Lifecycle        struct{ Rule []lifecycleRule }
	SoftDeletePolicy struct {
		RetentionDurationSeconds int64 `json:",string"`
	}
}

type lifecycleRule struct {
	Action    struct{ Type string }
	Condition struct {
		MatchesPrefix []string
		// These conditions can limit a rule to noncurrent generations.
		IsLive                  *bool
		NumNewerVersions        int
		DaysSinceNoncurrentTime *int
		NoncurrentTimeBefore    string
		// These conditions limit a rule to objects with a Custom-Time, which firn never sets.
		DaysSinceCustomTime *int
		CustomTimeBefore    string
	}
}

// deletesCurrent reports whether the rule may delete current objects under prefix. A rule that changes the storage
// class is harmless, because objects of all Google storage classes are immediately readable.
func (r lifecycleRule) deletesCurrent(prefix string) bool {
	c := r.Condition
	overlaps := func(other string) bool { return strings.HasPrefix(other, prefix) || strings.HasPrefix(prefix, other) }
	return r.Action.Type == "Delete" && (c.IsLive == nil || *c.IsLive) && c.NumNewerVersions == 0 &&
		c.DaysSinceNoncurrentTime == nil && c.NoncurrentTimeBefore == "" &&
		c.DaysSinceCustomTime == nil && c.CustomTimeBefore == "" &&
		(len(c.MatchesPrefix) == 0 || slices.ContainsFunc(c.MatchesPrefix, overlaps))
}

func (b *bucket) readSettings(ctx context.Context) (found settings, err error) {
	err = b.Retry(ctx, remote.Request{
		Operation: objectstore.OpList, Method: http.MethodGet, URL: b.url(), Read: remote.Decode(json.Unmarshal, &found),
	})
	return found, err
}

// softDeleted describes the objects that the soft delete policy keeps, or returns "" if soft delete is disabled. Its
// arguments are the results of readSettings.
func softDeleted(found settings, err error) string {
	const day = 24 * 60 * 60
	switch seconds := found.SoftDeletePolicy.RetentionDurationSeconds; {
	case err != nil:
		return "soft-deleted objects, which Google keeps for 7 days by default: the policy could not be read (allow " +
			"storage.buckets.get)"
	case seconds > 0:
		return fmt.Sprintf("soft-deleted objects, which the bucket keeps for %d days", (seconds+day-1)/day)
	}
	return ""
}

func (b *bucket) KeptCopies(ctx context.Context) []string {
	return []string{
		cmp.Or(softDeleted(b.readSettings(ctx)),
			"objects that were deleted under an earlier soft delete policy, if there was one"),
		"unfinished uploads, which Google discards after 7 days",
		"the destinations of cross-bucket replication, if there are any: firn cannot read its rules",
	}
}

package history

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
)

// sizedTopic has so many segments in each partition. A negative number makes the manifest unreadable.
type sizedTopic []int64

func (s sizedTopic) Image() *image.Image {
	topic := &image.Topic{ID: kafka.UUID{1}, Name: "t"}
	for _, segments := range s {
		topic.Partitions = append(topic.Partitions, &image.Partition{Tier: &image.TierState{End: segments}})
	}
	return image.Empty().WithTopic(topic)
}

func (s sizedTopic) Items(tp kafka.TopicIDPartition) (_ *image.TierState, items []command.Item, _ error) {
	if s[tp.Partition] < 0 {
		return nil, nil, errors.New("the database is closed")
	}
	for offset := range s[tp.Partition] {
		items = append(items, command.SegmentEntry{BaseOffset: offset, EndOffset: offset + 1})
	}
	return &image.TierState{End: s[tp.Partition]}, items, nil
}

func (s sizedTopic) get(query string) (int, string) {
	tier := &Tier{Image: s.Image, Manifests: manifest.New(manifest.Options{Source: s})}
	return serve(tier.Routes(), call.NewCaller(audit.Who{}, call.Rules{}, "", nil), http.MethodGet, view.PathTier+"/t?"+query)
}

func (s sizedTopic) list(t *testing.T, query string) (page view.TierObjects) {
	t.Helper()
	if status, body := s.get(query); status != http.StatusOK || json.Unmarshal([]byte(body), &page) != nil {
		t.Fatalf("%s: %d %.200s", query, status, body)
	}
	return page
}

func TestTierObjectsAreStreamedWholeOrPaged(t *testing.T) {
	topic := sizedTopic{view.MaxTierEntries, 0, view.MaxTierEntries - 1, 2}
	all := topic.list(t, "")
	if len(all.Entries) != 2*view.MaxTierEntries+1 || all.Next != "" || all.Topic != "t" {
		t.Fatalf("%d entries, and then %q", len(all.Entries), all.Next)
	}
	for _, limit := range []int{3000, view.MaxTierEntries} {
		var paged []view.TierEntry
		for from := "0:0"; from != ""; {
			page := topic.list(t, fmt.Sprint("limit=", limit, "&from=", from))
			if paged, from = append(paged, page.Entries...), page.Next; from != "" && len(page.Entries) != limit {
				t.Fatalf("a page has %d entries, not %d", len(page.Entries), limit)
			}
		}
		if !slices.Equal(paged, all.Entries) {
			t.Errorf("pages of %d have %d entries, or other ones", limit, len(paged))
		}
	}
	if page := topic.list(t, "partition=1&partition=3&partition=9&limit=2"); len(page.Entries) != 2 || page.Entries[0].Partition != 3 || page.Next != "" {
		t.Errorf("selected partitions: %+v", page)
	}
	for _, query := range []string{"limit=0", "limit=5001", "from=1", "from=-1:0", "from=0:x", "partition=x"} {
		if status, body := topic.get(query); status != http.StatusBadRequest {
			t.Errorf("%s: %d %.200s", query, status, body)
		}
	}
}

func TestAStreamOfTierObjectsIsAbortedAfterAFailure(t *testing.T) {
	defer func() {
		if got := recover(); got != http.ErrAbortHandler {
			t.Errorf("the handler ended with %v", got)
		}
	}()
	sizedTopic{view.MaxTierEntries + 1, -1}.get("")
}

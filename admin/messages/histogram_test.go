package messages

import (
	"context"
	"testing"

	"github.com/firnlog/firn/admin/search"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// The manifest has one node of 1,000 leaves of 100 segments. A segment has 10 offsets.
func TestHistogramReadsManifestsOnlyAsDeeplyAsItsSpanNeeds(t *testing.T) {
	reference := func(level int, from, to int64) command.Item {
		return command.Reference{Level: level, BaseOffset: from, EndOffset: to}
	}
	for _, c := range []struct {
		span          search.Span
		opened, items int
	}{
		{search.Span{Start: 0, End: 1_000_000}, 1, 1000},
		{search.Span{Start: 5500, End: 6500}, 3, 100},
	} {
		opened := 0
		open := func(_ context.Context, r command.Reference) (items []command.Item, _ error) {
			opened++
			for at := r.BaseOffset; at < r.EndOffset && r.Level == 2; at += 1000 {
				items = append(items, reference(1, at, at+1000))
			}
			for at := r.BaseOffset; at < r.EndOffset && r.Level == 1; at += 10 {
				items = append(items, command.SegmentEntry{BaseOffset: at, EndOffset: at + 10})
			}
			return items, nil
		}
		items, err := refine(t.Context(), []command.Item{reference(2, 0, 1_000_000)}, c.span, open)
		if err != nil || opened != c.opened || len(items) != c.items {
			t.Errorf("%v: %d items from %d objects, want %d from %d: %v", c.span, len(items), opened, c.items, c.opened, err)
		}
	}
}

func TestHistogramOfARestoredTopicIsNotEstimated(t *testing.T) {
	var topic image.Topic
	for clusters, want := range []bool{false, false, true} { // its own objects, an attached cluster's, a restore
		topic.Origins = make([]kafka.UUID, clusters)
		if hasOffsetGaps(&topic) != want {
			t.Errorf("with objects of %d clusters, want gaps=%v", clusters, want)
		}
	}
}

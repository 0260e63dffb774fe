package messages

import (
	"context"
	"errors"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/search"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// maxCountedOffsets is the size up to which a histogram without filters is counted, not estimated.
	maxCountedOffsets = 100_000
	// enoughStretches is the resolution of an estimate, and limits the manifest objects that it reads for a partition.
	enoughStretches = 64
)

// histogram counts the matches of a search by timestamp, and streams the counts so far.
func (s *service) histogram(w http.ResponseWriter, r *http.Request, c *call.Caller) error {
	read, err := s.begin(w, r, c, "messages counted")
	if err != nil {
		return err
	}
	defer read.leave()
	spans, err := read.whole(r.Context())
	if err != nil {
		return err
	}
	withoutWindow := read.query
	withoutWindow.filter.Window = records.Window{}
	mustCount := withoutWindow.filters() || hasOffsetGaps(read.topic)
	if parts := read.search.Unskipped(spans); !mustCount && search.Offsets(parts) > maxCountedOffsets {
		estimate, err := read.search.Estimate(r.Context(), parts, read.filter.Window, s.remoteStretches(read.topic.ID))
		if err != nil {
			return err
		}
		_ = read.sendHistogram(estimate, view.HistogramUpdate{Estimated: true, End: view.EndDone})
		return nil // a write error cannot be reported to the client
	}
	counts := &search.Histogram{}
	read.overdue = read.checkBudget
	read.between = func(context.Context) error {
		if read.lineIsDue() {
			if err := read.sendHistogram(counts, view.HistogramUpdate{}); err != nil {
				return err
			}
		}
		return read.checkBudget()
	}
	_, err = read.search.Each(r.Context(), spans, func(hit search.Hit) error {
		counts.Add(hit.Timestamp.UnixMilli())
		return nil
	})
	last := view.HistogramUpdate{End: view.EndDone}
	if errors.Is(err, errBudget) {
		last.End = view.EndBudget
	} else if err != nil {
		last.End, last.Error = view.EndError, err.Error()
	}
	_ = read.sendHistogram(counts, last) // a write error cannot be reported to the client
	return nil
}

// hasOffsetGaps reports whether most offsets of a topic may have no record, which an estimate would count. Compaction
// leaves such gaps, and a restore skips a million offsets or more in each partition.
func hasOffsetGaps(topic *image.Topic) bool {
	return strings.Contains(topic.Configs["cleanup.policy"], "compact") || len(topic.Origins) > 1
}

func (r *reading) sendHistogram(counts *search.Histogram, line view.HistogramUpdate) error {
	line.Start, line.StepMs, line.Counts = counts.Buckets()
	line.Untimed, line.Progress, line.Notes = int64(math.Round(counts.Untimed)), r.progress(), r.takeNotes()
	line.Where, _ = r.review()
	return r.writeLine(line)
}

func (s *service) remoteStretches(topic kafka.TopicID) search.RemoteStretches {
	return func(ctx context.Context, span search.Span) ([]search.Stretch, error) {
		id := kafka.TopicIDPartition{ID: topic, Partition: span.Partition}
		if partition, found := s.Image().PartitionByID(id); found && partition.Tier == nil {
			return nil, nil // it is not tiered, or has uploaded nothing yet
		}
		tree, err := s.Manifests.Get(ctx, id)
		if err != nil {
			return nil, err
		}
		items, err := refine(ctx, tree.Items(), span, tree.Open)
		if err != nil {
			return nil, err
		}
		return stretchesOf(items, span), nil
	}
}

// refine returns the manifest items that overlap a span. It replaces the largest reference by its items, until no
// reference is a large part of the span.
func refine(ctx context.Context, items []command.Item, span search.Span,
	open func(context.Context, command.Reference) ([]command.Item, error),
) ([]command.Item, error) {
	for opened := 0; ; opened++ {
		items = slices.DeleteFunc(slices.Clone(items), func(item command.Item) bool {
			return item.Summary().EndOffset <= span.Start || item.Summary().BaseOffset >= span.End
		})
		largest, size := -1, (span.End-span.Start)/enoughStretches
		for i, item := range items {
			if s := item.Summary(); s.Level > 0 && s.EndOffset-s.BaseOffset > size {
				largest, size = i, s.EndOffset-s.BaseOffset
			}
		}
		if largest < 0 || opened == enoughStretches {
			return items, nil
		}
		inner, err := open(ctx, items[largest].(command.Reference))
		if err != nil {
			return nil, err
		}
		items = slices.Replace(items, largest, largest+1, inner...)
	}
}

// stretchesOf converts manifest items to stretches, and cuts them to a span in proportion.
func stretchesOf(items []command.Item, span search.Span) []search.Stretch {
	stretches := make([]search.Stretch, len(items))
	for i, item := range items {
		s := item.Summary()
		if s.MinTimestamp < 0 || s.MinTimestamp > s.MaxTimestamp {
			s.MinTimestamp = s.MaxTimestamp
		}
		timeAt := func(offset int64) int64 {
			part := float64(offset-s.BaseOffset) / float64(s.EndOffset-s.BaseOffset)
			return s.MinTimestamp + int64(min(part*float64(s.MaxTimestamp-s.MinTimestamp), 1<<61))
		}
		start, end := max(s.BaseOffset, span.Start), min(s.EndOffset, span.End)
		stretches[i] = search.Stretch{Start: start, End: end, Oldest: timeAt(start), Newest: timeAt(end)}
	}
	return stretches
}

package history

import (
	"context"
	"iter"
	"time"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
)

// How long a request may read the bucket for the timestamps that transaction markers hide. After that, it shows the
// markers' timestamps. What it has read stays cached, so the next request gets further.
const (
	listNewestTimeout  = 10 * time.Second
	tallyNewestTimeout = 2 * time.Second
)

// newestTailBytes limits the total size of the segment tails that withNewest reads at a time.
const newestTailBytes = 4 << 20

// dated is a segment with the timestamp of its newest record.
type dated struct {
	command.SegmentEntry
	newest int64 // −1 if it has no record with a timestamp
	exact  bool  // if false, newest is an upper bound
}

// withNewest adds manifest.Tree.SegmentNewest to each entry.
func withNewest(ctx context.Context, tree *manifest.Tree, entries iter.Seq2[command.SegmentEntry, error],
) iter.Seq2[dated, error] {
	window := limit.Window[command.SegmentEntry]{
		Items: parallelReads, Bytes: newestTailBytes,
		Size: func(entry command.SegmentEntry) int64 {
			switch {
			case !manifest.Backdated(entry.Summary()):
				return 0
			case manifest.HasBounds(entry):
				return int64(entry.TailBytes)
			}
			return entry.DataBytes // it is scanned, and a few long scans should end before others begin
		},
	}
	return limit.Ordered(ctx, window, entries, func(ctx context.Context, entry command.SegmentEntry) (dated, error) {
		newest, err := tree.SegmentNewest(ctx, entry)
		return dated{entry, newest, err == nil}, nil
	})
}

// mayBeMisdated reports whether a transaction marker may put an item into another month than its newest record.
func mayBeMisdated(s command.Summary) bool {
	return manifest.Backdated(s) && (monthOf(s.MinTimestamp) != monthOf(s.MaxTimestamp) || manifest.SizedLikeMarkers(s))
}

// expanded is a partition's manifest items as returned by expand.
type expanded struct {
	items []command.Item
	dates map[int64]dated // of the segments that may be misdated, by base offset

	visibleStart int64
}

func dateAll(ctx context.Context, tree *manifest.Tree, items []command.Item) expanded {
	var doubtful []command.SegmentEntry
	for _, item := range items {
		if entry, isSegment := item.(command.SegmentEntry); isSegment && mayBeMisdated(entry.Summary()) {
			doubtful = append(doubtful, entry)
		}
	}
	all := expanded{items, map[int64]dated{}, tree.VisibleStart}
	for entry, err := range withNewest(ctx, tree, limit.Each(doubtful)) {
		if err == nil { // only the list of entries can fail
			all.dates[entry.BaseOffset] = entry
		}
	}
	return all
}

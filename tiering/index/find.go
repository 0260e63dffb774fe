package index

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/skip"
	"github.com/firnlog/firn/internal/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	// lookupTime and lookupRanges end a lookup early, with skip.Answer.More, so that its response neither times out nor
	// grows with the partition's history.
	lookupTime   = 5 * time.Second
	lookupRanges = 2048
	// segmentsAtOnce is the number of indexes that a Finder reads at a time. It keeps all of a store's request slots busy,
	// and bounds the memory for headers and pages.
	segmentsAtOnce = 2 * objectstore.MaxRequests
)

// Finder looks up terms in the indexes of remote segments. It is safe for concurrent use.
type Finder struct {
	bucket   segment.Getter
	unusable func(segment.Key)
	gate     *limit.Gate
}

// NewFinder returns a Finder. It calls unusable, unless that is nil, with each segment whose index is missing or
// damaged.
func NewFinder(bucket segment.Getter, unusable func(segment.Key)) *Finder {
	return &Finder{bucket: bucket, unusable: unusable, gate: limit.NewGate(segmentsAtOnce)}
}

// Lookup returns the remote offsets that the indexes rule out. indexed is the topic's firn.index: without one of the
// lookup's terms, nothing is read. The answer is valid even with an error, and then covers only the earlier segments.
func (f *Finder) Lookup(ctx context.Context, tree *manifest.Tree, indexed []string, lookup skip.Lookup) (
	answer skip.Answer, err error,
) {
	lookup.Terms = slices.DeleteFunc(slices.Clone(lookup.Terms), func(term skip.Term) bool {
		return !slices.Contains(indexed, term.Name)
	})
	from, to := max(lookup.From, tree.VisibleStart), min(lookup.To, tree.End)
	if answer.Indexed = len(lookup.Terms) > 0; !answer.Indexed || from >= to {
		return answer, nil
	}
	began := time.Now()
	segments := func(yield func(command.SegmentEntry, error) bool) {
		for entry, err := range tree.ScanSegments(ctx, from, to) {
			if err == nil && entry.BaseOffset > from && (time.Since(began) > lookupTime || len(answer.Skips) > lookupRanges) {
				answer.More, answer.Next = true, entry.BaseOffset
				return
			}
			if !yield(entry, err) {
				return
			}
		}
	}
	examine := func(ctx context.Context, entry command.SegmentEntry) (skip.List, error) {
		return f.skipsIn(ctx, tree.Key(entry), entry, lookup)
	}
	window := limit.Window[command.SegmentEntry]{Items: segmentsAtOnce}
	for skips, err := range limit.Ordered(ctx, window, segments, examine) {
		if err != nil {
			answer.More = false
			return answer, fmt.Errorf("look up the index: %w", err)
		}
		watchdog.Progress(ctx)
		for _, r := range skips {
			answer.Skips = answer.Skips.Add(max(r.From, from), min(r.To, to))
		}
	}
	return answer, nil
}

// skipsIn returns what one segment's index rules out, which is nothing if there is no usable index.
func (f *Finder) skipsIn(ctx context.Context, key segment.Key, entry command.SegmentEntry, lookup skip.Lookup) (
	skips skip.List, err error,
) {
	if manifest.HasLost(entry) { // a reader must fail at lost offsets, which may have had any key
		return nil, nil
	}
	if err := f.gate.Enter(ctx); err != nil {
		return nil, err
	}
	defer f.gate.Leave()
	header, err := ReadHeader(ctx, f.bucket, key, entry.DataBytes)
	if err == nil {
		skips, err = header.Skips(ctx, f.bucket, lookup)
	}
	if Unusable(err) && f.unusable != nil {
		f.unusable(key)
	}
	if Unusable(err) || errors.Is(err, objectstore.ErrArchived) {
		return nil, nil
	}
	return skips, err
}

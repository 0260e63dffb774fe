package index

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/query/skip"
	"github.com/firnlog/firn/internal/system/watchdog"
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
	// lookupWriters does the same for the schemas of the answer.
	lookupWriters = 1024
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

// Lookup returns the remote offsets that the indexes rule out. indexed is the topic's firn.index: if its terms cannot
// decide the lookup, nothing is read. The answer is valid even with an error, and then covers only the earlier
// segments.
func (f *Finder) Lookup(ctx context.Context, tree *manifest.Tree, indexed []string, lookup skip.Lookup) (
	answer skip.Answer, err error,
) {
	lookup.Terms, lookup.Where = nil, lookup.Condition().Within(indexed)
	from, to := max(lookup.From, tree.VisibleStart), min(lookup.To, tree.End)
	if answer.Indexed = !lookup.IsZero(); !answer.Indexed || from >= to {
		return answer, nil
	}
	answer.Used = slices.DeleteFunc(lookup.Where.Terms(), func(term string) bool { return !skip.IsField(term) })
	asksFields := len(answer.Used) > 0
	began := time.Now()
	examine := func(ctx context.Context, entry command.SegmentEntry) (skip.Answer, error) {
		if err := f.gate.Enter(ctx); err != nil {
			return skip.Answer{}, err
		}
		defer f.gate.Leave()
		if entry.BaseOffset > from && time.Since(began) > lookupTime {
			return skip.Answer{More: true, Next: entry.BaseOffset}, nil
		}
		return f.lookUpIn(ctx, tree.Key(entry), entry, lookup)
	}
	window := limit.Window[command.SegmentEntry]{Items: segmentsAtOnce}
	for one, err := range limit.Ordered(ctx, window, tree.ScanSegments(ctx, from, to), examine) {
		if err != nil {
			return answer, fmt.Errorf("look up the index: %w", err)
		}
		if one.More || len(answer.Skips) > lookupRanges || len(answer.Writers) > lookupWriters {
			answer.More, answer.Next = true, one.Next
			break
		}
		watchdog.Progress(ctx)
		if asksFields {
			answer.Add(one.Fields)
		}
		for _, r := range one.Skips {
			answer.Skips = answer.Skips.Add(max(r.From, from), min(r.To, to))
		}
	}
	return answer, nil
}

// lookUpIn returns what one segment's index rules out, which is nothing if there is no usable index. Next is the
// segment's base offset.
func (f *Finder) lookUpIn(ctx context.Context, key segment.Key, entry command.SegmentEntry, lookup skip.Lookup) (
	answer skip.Answer, err error,
) {
	answer.Next = entry.BaseOffset
	if manifest.HasLost(entry) { // a reader must fail at lost offsets
		return answer, nil
	}
	header, err := ReadHeader(ctx, f.bucket, key, entry.DataBytes)
	if err == nil {
		answer.Writers, answer.Present = header.Writers, header.Present()
		answer.Skips, err = header.Skips(ctx, f.bucket, lookup)
	}
	if Unusable(err) && f.unusable != nil {
		f.unusable(key)
	}
	if Unusable(err) || errors.Is(err, objectstore.ErrArchived) {
		err = nil
	}
	return answer, err
}

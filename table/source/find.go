package source

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/query/skip"
)

// Find makes reads also skip the offsets of the given ranges, one for each partition, that the topic's index rules out
// for a lookup. It lasts until the next Narrow. Call it after setting t.Window, and not during a read.
func (t *Topic) Find(ctx context.Context, lookup skip.Lookup, ranges []Range) (scope records.Scope, err error) {
	t.found = nil
	if lookup.IsZero() {
		return scope, nil
	}
	narrow := func(ctx context.Context, r Range) (records.Skips, error) {
		skips, err := t.skipsOf(ctx, r.Partition)
		if err != nil {
			return skips, err
		}
		err = t.withIndex(ctx, r.Partition, func(index records.Index) error {
			return skips.Narrow(ctx, index, lookup, r.From, r.To)
		})
		return skips, err
	}
	found, window := map[int32]records.Skips{}, limit.Window[Range]{Items: windowLookups}
	for skips, err := range limit.Ordered(ctx, window, limit.Each(ranges), narrow) {
		partition := ranges[len(found)].Partition
		if err != nil {
			return scope, fmt.Errorf("look up the index of partition %d: %w", partition, err)
		}
		found[partition] = skips
		scope.Add(skips.Scope)
	}
	t.found = found
	return scope, nil
}

package export

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/record"
)

const (
	// searchedOffsets is the minimum length of a range that is searched for holes: long stretches of offsets without
	// records. A restore skips at least a million offsets.
	searchedOffsets = 500_000
	// leastHole is the shortest stretch of offsets without records that is worth searching for. When a sample estimates
	// the bytes per offset, it counts at most this many offsets of each such hole.
	leastHole = 4096
)

// withoutHoles returns, for each range, the subranges that remain after cutting out long stretches of offsets without
// records. The result is approximate and is used for sampling and for sizing splits; the export still reads the whole
// range.
func withoutHoles(ctx context.Context, source Source, ranges []Range) ([][]Range, error) {
	parts := make([][]Range, len(ranges))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(glancesAtATime)
	for i, r := range ranges {
		parts[i] = []Range{r}
		if r.To-r.From < searchedOffsets {
			continue
		}
		group.Go(func() (err error) {
			if r.From, err = firstRecord(ctx, source, r); err == nil {
				parts[i], err = bisect(ctx, source, r)
			}
			return err
		})
	}
	return parts, group.Wait()
}

// bisect cuts large holes (offsets without records) out of r and returns the remaining subranges. It halves r
// recursively for as long as the midpoint falls into such a hole. r must start with a record.
func bisect(ctx context.Context, source Source, r Range) ([]Range, error) {
	if r.From == r.To {
		return nil, nil
	}
	lower, upper := r, r
	lower.To = r.From + (r.To-r.From)/2
	if upper.From = lower.To; upper.To-upper.From < leastHole {
		return []Range{r}, nil
	}
	var err error
	if upper.From, err = firstRecord(ctx, source, upper); err != nil || upper.From-lower.To < (r.To-r.From)/8 {
		return []Range{r}, err
	}
	below, err := bisect(ctx, source, lower)
	if err != nil {
		return nil, err
	}
	above, err := bisect(ctx, source, upper)
	return slices.Concat(below, above), err
}

// firstRecord returns the offset within r at which its first committed batch starts, or r.To if there is none.
func firstRecord(ctx context.Context, source Source, r Range) (int64, error) {
	first := r.To
	_, err := readPastGaps(ctx, source, Reading{Range: r, Glance: true}, func(batch record.Batch, _ Range) error {
		first = min(max(batch.BaseOffset(), r.From), r.To)
		return errEnough
	})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return first, err
}

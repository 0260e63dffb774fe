package export

import (
	"context"
	"errors"
	"fmt"

	"github.com/firnlog/firn/broker/record"
)

// Source is the log of a topic. Its methods are called concurrently.
type Source interface {
	// Objects returns, in offset order, the subranges of r whose stored size is known, with Bytes set.
	Objects(ctx context.Context, r Range) ([]Range, error)
	// Read visits the committed batches of records that overlap a range, in order. It may skip batches outside the
	// export's time window. A batch is valid until visit returns. Offsets that are deleted end the read with a *GapError.
	Read(ctx context.Context, r Reading, visit func(record.Batch) error) error
	// Ends returns the current last stable offset of each partition. Only upserts of a compacted topic need them. It fails
	// if the export runs without a broker.
	Ends(ctx context.Context) (map[int32]int64, error)
}

// Reading is a read request to a Source.
type Reading struct {
	Range
	Glance bool // only the first records are needed, so do not read ahead
}

// GapError reports deleted offsets. Everything before From was read, and the log continues at To.
type GapError struct{ Range }

func (e *GapError) Error() string { return fmt.Sprintf("%s have been deleted", e.Range) }

// readPastGaps reads a range, skipping and returning its deleted offsets. visit also gets the offsets that are still
// wanted, because a batch may extend beyond them.
func readPastGaps(ctx context.Context, source Source, r Reading, visit func(record.Batch, Range) error) (
	gaps []Range, err error,
) {
	for r.From < r.To {
		err := source.Read(ctx, r, func(batch record.Batch) error {
			wanted := r.Range
			r.From = max(r.From, batch.NextOffset()) // the same batch may be in two objects, or in an object and the log
			return visit(batch, wanted)
		})
		var gap *GapError
		if !errors.As(err, &gap) {
			return gaps, err
		}
		r.From = min(gap.To, r.To)
		gaps = append(gaps, Range{Partition: r.Partition, From: gap.From, To: r.From})
	}
	return gaps, nil
}

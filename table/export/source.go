package export

import (
	"context"
	"errors"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/table/source"
)

// The types in which an export sees its topic.
type (
	// Source is the log of the topic.
	Source = source.Log
	// Lineage tells whether the log has lost records.
	Lineage = source.Lineage
	// Range is offsets of a partition. When a plan appends rows, each range becomes one file, or one file per day or
	// other table partition.
	Range = source.Range
	// Wanted is a requested range. From is ignored once the partition has an export position.
	Wanted = source.Wanted
	// Reading is a read request to a Source.
	Reading = source.Reading
	// GapError reports deleted offsets.
	GapError = source.GapError
	// Compaction holds the topic settings that determine when tombstones are removed.
	Compaction = source.Compaction
)

// readPastGaps reads a range, skipping and returning its deleted offsets. visit also gets the offsets that are still
// wanted, because a batch may extend beyond them.
func readPastGaps(ctx context.Context, log Source, r Reading, visit func(record.Batch, Range) error) (
	gaps []Range, err error,
) {
	for r.From < r.To {
		err := log.Read(ctx, r, func(batch record.Batch) error {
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

package source

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/query/records"
)

// scanRecords limits the records that a scan collects from several batches for one visit, to about 2 MB of memory.
const scanRecords = 10_000

// ScanOffsets returns a scan of a partition's committed records, whatever their timestamps. The records have only their
// offsets. Nothing else may read the topic during a scan.
func (t *Topic) ScanOffsets(ctx context.Context, partition int32) records.Scan {
	return func(from, to int64, visit func([]*kgo.Record) error) error {
		window, narrowed := t.Window, t.found
		t.Window, t.found = records.Window{}, nil
		defer func() { t.Window, t.found = window, narrowed }()
		var it record.Iterator
		var found []*kgo.Record
		size := 0
		wanted := Reading{Range: Range{Partition: partition, From: from, To: to}}
		err := t.Read(ctx, wanted, func(batch record.Batch) error {
			if err := it.Reset(batch); err != nil {
				return err
			}
			for it.Next() {
				if it.Offset() >= from { // the same batch may be in two objects
					found, from = append(found, &kgo.Record{Offset: it.Offset()}), it.Offset()+1
				}
			}
			if err := it.Err(); err != nil {
				return err
			}
			// The caller counts each visit as a fetch, and narrows its search after a few.
			if size += len(batch); size < requestBytes && len(found) < scanRecords {
				return nil
			}
			full := found
			found, size = nil, 0
			return visit(full)
		})
		if err != nil || len(found) == 0 {
			return err
		}
		return visit(found)
	}
}

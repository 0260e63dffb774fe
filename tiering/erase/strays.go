package erase

import (
	"context"
	"errors"
	"math"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

type strayLog struct {
	erasure kafka.UUID
	path    string
}

// spare returns the storage.Purge.Spare function for an erasure. The function scans a stray log, and returns true only
// if the log is known to contain no record to erase.
func (b *brokerRole) spare(ctx context.Context, e *image.Erasure) func(storage.Leftover) (bool, error) {
	list := b.lazyList(ctx, e)
	return func(dir storage.Leftover) (_ bool, err error) {
		stray := strayLog{e.ID, dir.Path}
		if b.spared[stray] || !isRunning(e) { // a finished erasure has no key list
			return b.spared[stray], nil
		}
		t := &target{
			partition: dir.TopicPartition.Partition, heavy: b.options.Heavy, lost: true,
			covered: image.ErasedPartition{End: math.MaxInt64, Epoch: math.MaxInt32},
		}
		if dir.TopicID == e.TopicID && int(t.partition) < len(e.Partitions) {
			t.covered = e.Partitions[t.partition]
		}
		if t.list, err = list(); err != nil {
			return false, err
		}
		visit := t.visitor(stopAtMatch)
		err = b.options.Logs.ScanLeftover(dir, func(batch record.Batch) error {
			if err := ctx.Err(); err != nil {
				return err
			}
			return visit(batch)
		})
		var corrupt *storage.CorruptError
		if errors.Is(err, errMatch) || errors.As(err, &corrupt) || isDamage(err) {
			return false, nil
		}
		b.spared[stray] = err == nil
		return err == nil, err
	}
}

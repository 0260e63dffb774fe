package bulk

import (
	"context"
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/skip"
)

// TimeIndex looks up a time window, keys and headers in one partition of a snapshot. It implements records.Index.
type TimeIndex struct {
	reader    *Reader
	partition int32
}

// TimeIndex returns the time index of a partition.
func (r *Reader) TimeIndex(partition int32) TimeIndex {
	all := *r // as in ListOffsets, aborted records count and transaction markers do not
	all.readCommitted, all.controlBatches = false, false
	return TimeIndex{&all, partition}
}

// ListOffset is like Kafka's ListOffsets for a timestamp, −1 (latest) or −2 (earliest). With a query, it also returns
// the later offset ranges that the reader can skip.
func (x TimeIndex) ListOffset(ctx context.Context, timestamp int64, query *skip.Query) (int64, skip.List, error) {
	const latest = -1
	tree, err := x.reader.manifests.Get(ctx, kafka.TopicIDPartition{ID: x.reader.snapshot.TopicID, Partition: x.partition})
	if err != nil {
		return 0, nil, err
	}
	offset := tree.Start
	if timestamp == latest {
		offset = tree.End
	} else if timestamp >= 0 {
		offset, err = x.reader.OffsetForTimestamp(ctx, x.partition, timestamp)
	}
	if err != nil || query == nil {
		return offset, nil, err
	}
	lost, err := tree.Lost(ctx, tree.Start, offset)
	if err != nil {
		return 0, nil, err
	}
	for _, r := range slices.Backward(lost) { // the time window may start in lost offsets, which must fail the read
		if r.EndOffset >= offset {
			offset = max(r.BaseOffset, tree.Start)
		}
	}
	skips, err := tree.Skips(ctx, offset, *query)
	return offset, skips, err
}

// Lookup asks the indexes of the partition's segments. What it fails to look up is not ruled out, and a read of it
// reports any failure that lasts.
func (x TimeIndex) Lookup(ctx context.Context, lookup skip.Lookup) (skip.Answer, error) {
	tree, err := x.reader.manifests.Get(ctx, kafka.TopicIDPartition{ID: x.reader.snapshot.TopicID, Partition: x.partition})
	if err != nil {
		return skip.Answer{}, ctx.Err()
	}
	answer, _ := x.reader.finder.Lookup(x.reader.inFlow(ctx), tree, x.reader.snapshot.Index, lookup)
	return answer, ctx.Err()
}

// Timestamps calls visit with the timestamp of each record in the offset range [from, to), skipping transaction
// markers. It stops at the first error.
func (x TimeIndex) Timestamps(ctx context.Context, from, to int64, visit func(int64) error) error {
	var records record.Iterator
	return x.reader.FirstBatches(ctx, Range{x.partition, from, to}, func(batch record.Batch) error {
		if err := records.Reset(batch); err != nil || batch.IsControl() {
			return err
		}
		for records.Next() && records.Offset() < to {
			if records.Offset() < from {
				continue
			}
			if err := visit(records.Timestamp()); err != nil {
				return err
			}
		}
		return records.Err()
	})
}

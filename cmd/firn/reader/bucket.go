package reader

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/tiering/bulk"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Checkpoint finds a topic in the bucket's checkpoint, without contacting a broker. cluster is the value of --cluster.
// renew returns a newer snapshot.
func Checkpoint(ctx context.Context, bucket *objectstore.Store, cluster, topic string, note func(string, ...any)) (
	snapshot *bulk.Snapshot, renew func(context.Context) (*bulk.Snapshot, error), err error,
) {
	var id kafka.UUID
	if cluster != "" {
		if id, err = checkpoint.ParseClusterID(cluster); err != nil {
			return nil, nil, fmt.Errorf("--cluster: %w", err)
		}
	}
	if snapshot, err = bulk.FromBucket(ctx, bucket, id, topic); err != nil {
		return nil, nil, err
	}
	for _, damaged := range snapshot.Damaged {
		note("skipped: %s", damaged)
	}
	return snapshot, func(ctx context.Context) (*bulk.Snapshot, error) {
		return bulk.FromBucket(ctx, bucket, snapshot.ClusterID, topic)
	}, nil
}

// TimeLookups limits the partitions that are searched for a timestamp concurrently. Each search needs about as much
// memory as reading one bulk.Split.
const TimeLookups = 32

// BucketBounds returns the start and end offsets that the bucket holds for the given partitions, or for all if none are
// given. It also looks up the offset of any timestamp in offsets.
func BucketBounds(ctx context.Context, bucket *objectstore.Store, snapshot *bulk.Snapshot, offsets records.OffsetRange,
	partitions []int32,
) (map[int32]records.PartitionBounds, error) {
	chosen := slices.DeleteFunc(slices.Clone(snapshot.Partitions), func(p bulk.Partition) bool {
		return len(partitions) > 0 && !slices.Contains(partitions, p.Partition)
	})
	reader := bulk.NewReader(bulk.Options{Bucket: bucket, Snapshot: snapshot})
	lookUp := func(ctx context.Context, p bulk.Partition) (bounds records.PartitionBounds, err error) {
		bounds = records.PartitionBounds{LogStart: p.Start, End: p.End}
		if offsets.From.Kind == records.AtTimestamp {
			bounds.FromTime, err = reader.OffsetForTimestamp(ctx, p.Partition, max(offsets.From.Value, 0))
		}
		if offsets.To.Kind == records.AtTimestamp && err == nil {
			bounds.ToTime, err = reader.OffsetForTimestamp(ctx, p.Partition, max(offsets.To.Value, 0))
		}
		return bounds, err
	}
	all := map[int32]records.PartitionBounds{}
	for bounds, err := range limit.Ordered(ctx, limit.Window[bulk.Partition]{Items: TimeLookups}, limit.Each(chosen),
		lookUp) {
		partition := chosen[len(all)].Partition
		if err == nil {
			err = offsets.FindBefore1970(&bounds, ScanBucket(ctx, reader, snapshot, partition))
		}
		if err != nil {
			return nil, err
		}
		all[partition] = bounds
	}
	return all, nil
}

// ScanBucket returns a records.Scan that reads a partition of the reader's snapshot.
func ScanBucket(ctx context.Context, reader *bulk.Reader, snapshot *bulk.Snapshot, partition int32) records.Scan {
	return func(from, to int64, visit func([]*kgo.Record) error) error {
		if from >= to {
			return nil
		}
		return ReadBucket(ctx, reader, snapshot, []bulk.Range{{Partition: partition, From: from, To: to}},
			func(fetched *kgo.FetchPartition, _ int64) error { return visit(fetched.Records) })
	}
}

// partBytes limits the memory of the records that are decoded from a split at a time. Most splits need less. Four of
// them are decoded concurrently.
const partBytes = 12 << 20

// ReadBucket visits the records of ranges of the reader's snapshot in order, including transaction markers. next is the
// offset at which the partition continues. The records are valid until visit returns.
func ReadBucket(ctx context.Context, reader *bulk.Reader, snapshot *bulk.Snapshot, ranges []bulk.Range,
	visit func(fetched *kgo.FetchPartition, next int64) error,
) error {
	partitions := make(map[int32]bulk.Partition)
	for _, p := range snapshot.Partitions {
		partitions[p.Partition] = p
	}
	decompressor := kgo.DefaultDecompressor()
	// Only a split's first part is decoded ahead. The others wait for their turn.
	ahead := func(chunk *bulk.Chunk) (*split, error) {
		s := &split{
			topic: snapshot.Topic, of: partitions[chunk.Split.Partition], next: chunk.Split.From, rest: chunk.Batches,
		}
		chunk.Decoded = s.decodePart(decompressor)
		return s, s.part.Err
	}
	return bulk.Read(ctx, reader, ranges, ahead, func(at bulk.Delivered, s *split) error {
		for len(s.rest) > 0 {
			if err := visit(&s.part, s.next); err != nil {
				return err
			}
			s.decodePart(decompressor)
			if s.part.Err != nil {
				return &bulk.DamagedError{Partition: s.of.Partition, Next: s.next, Key: at.Split.Key, Err: s.part.Err}
			}
		}
		return visit(&s.part, at.Next)
	})
}

// split is the state of decoding one bulk.Chunk.
type split struct {
	topic string
	of    bulk.Partition
	part  kgo.FetchPartition // the latest records; uncompressed ones alias the chunk
	next  int64              // the offset that follows them
	rest  []record.Batch
}

// decodePart replaces s.part with the records of the next batches, and returns the memory that they take.
func (s *split) decodePart(decompressor kgo.Decompressor) (bytes int64) {
	answer := kmsg.NewFetchResponseTopicPartition()
	answer.Partition, answer.LogStartOffset = s.of.Partition, s.of.Start
	answer.HighWatermark, answer.LastStableOffset = s.of.End, s.of.End
	options := kgo.ProcessFetchPartitionOpts{
		Topic: s.topic, Partition: s.of.Partition, KeepControlRecords: true, DisableCRCValidation: true,
	}
	count := func(batch kgo.FetchBatchMetrics) { bytes += records.DecodedBytes(batch) }
	var all []*kgo.Record
	for s.part = (kgo.FetchPartition{Partition: s.of.Partition}); len(s.rest) > 0 && bytes < partBytes; {
		answer.RecordBatches, options.Offset, s.rest = s.rest[0], s.next, s.rest[1:]
		part, next := kgo.ProcessFetchPartition(options, &answer, decompressor, count)
		s.part = part
		if part.Err != nil {
			return bytes
		}
		all, s.next = append(all, part.Records...), next
	}
	s.part.Records = all
	return bytes
}

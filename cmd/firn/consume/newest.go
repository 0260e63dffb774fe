package consume

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/tiering/bulk"
)

const newestHelp = "-o -N starts at the last N records of each partition, before any filter. Offsets without " +
	"a record to\nprint do not count, such as the gap after a restore, compacted records and transaction markers.\n\n"

const (
	// parallelCounts is the number of partitions that are read at a time to find their newest records.
	parallelCounts = 16
	// countingBytes limits the read-ahead per partition while counting records in the bucket for `-o -N`, because most
	// such scans end early.
	countingBytes = 8 << 20
)

// countsBack reports whether resolving -o requires counting records back from the end of each partition.
func (c *Request) countsBack() bool {
	return c.countRecords && (c.Offsets.From.Kind == records.BeforeEnd || c.Offsets.To.Kind == records.BeforeEnd)
}

// resolve returns the offset range to read in each of the given partitions of a topic.
func (c *Request) resolve(client *cli.Session, listed records.ListedBounds, topic string, partitions []int32,
) (map[int32]records.Span, error) {
	var details kadm.TopicDetails
	if c.countsBack() && len(partitions) > 0 {
		var err error
		if details, err = records.FindTopics(client.Ctx, kadm.NewClient(client.Client), []string{topic}); err != nil {
			return nil, err
		}
	}
	resolveOne := func(ctx context.Context, partition int32) (records.Span, error) {
		bounds, err := listed.Of(ctx, topic, partition)
		if from := c.Offsets.From.Kind; c.Follow && (from == records.AtOffset || from == records.AtTimestamp) {
			bounds.End = max(bounds.End, bounds.HighWatermark) // the start may lie behind an open transaction
		}
		if err != nil || !c.countsBack() {
			return c.Offsets.Resolve(bounds), err
		}
		counted, err := c.Offsets.CountRecords(bounds, records.ScanLeader(ctx, client.Client, details[topic],
			kgo.ProcessFetchPartitionOpts{
				Topic: topic, Partition: partition, IsolationLevel: c.Isolation.Level(), KeepControlRecords: c.control,
			}))
		span := counted.Resolve(bounds)
		if err != nil && (client.Retriable(err) || ctx.Err() != nil) {
			return span, fmt.Errorf("find the newest records of %s partition %d: %w", topic, partition, err)
		}
		if err != nil { // still print the records that were counted before the failure
			span.Note = shortfall(err)
		}
		return span, nil
	}
	spans := make(map[int32]records.Span, len(partitions))
	for span, err := range limit.Ordered(client.Ctx, limit.Window[int32]{Items: parallelCounts}, limit.Each(partitions),
		resolveOne) {
		if err != nil {
			return nil, err
		}
		if c.Follow {
			span.End = math.MaxInt64
		}
		spans[partitions[len(spans)]] = span
	}
	return spans, nil
}

func shortfall(err error) string {
	return fmt.Sprintf("failed to count back further, so -o may select fewer records: %v", err)
}

// countedRange is one partition's offset range for `-o -N`, found by counting records back from the end.
type countedRange struct {
	offsets records.OffsetRange
	err     error // set if counting failed, so the range may have fewer than N records
}

// countInBucket converts -o -N to an offset range for each partition in all, by counting its records in the bucket.
func (c *Request) countInBucket(ctx context.Context, source *bucketSource, all map[int32]records.PartitionBounds,
) (map[int32]countedRange, error) {
	objects := bulk.NewReader(bulk.Options{
		Bucket: source.bucket, Snapshot: source.snapshot, MemoryBytes: countingBytes,
		ReadCommitted: c.Isolation == cli.ReadCommitted, ControlBatches: c.control,
	})
	count := func(ctx context.Context, partition int32) (counted countedRange, _ error) {
		counted.offsets, counted.err = c.Offsets.CountRecords(all[partition],
			reader.ScanBucket(ctx, objects, source.snapshot, partition))
		return counted, context.Cause(ctx)
	}
	partitions, ranges := slices.Sorted(maps.Keys(all)), make(map[int32]countedRange, len(all))
	for counted, err := range limit.Ordered(ctx, limit.Window[int32]{Items: parallelCounts}, limit.Each(partitions),
		count) {
		if err != nil {
			return nil, err
		}
		ranges[partitions[len(ranges)]] = counted
	}
	return ranges, nil
}

package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Scan reads the offsets [from, to) of one partition and passes the records to visit, in order and several at a time.
// It stops if visit returns an error. The last call of visit may include records beyond the range.
type Scan func(from, to int64, visit func([]*kgo.Record) error) error

// errFound ends a successful scan early.
var errFound = errors.New("found")

// FindBefore1970 corrects bounds.FromTime and bounds.ToTime if their timestamps are before 1970. Neither ListOffsets
// nor remote indexes support negative timestamps, so on entry such a field holds the offset of the first record from
// 1970 on. FindBefore1970 scans the records below that offset for an earlier match.
func (r OffsetRange) FindBefore1970(bounds *PartitionBounds, scan Scan) error {
	for _, side := range []struct {
		Bound
		offset *int64
	}{{r.From, &bounds.FromTime}, {r.To, &bounds.ToTime}} {
		if side.Kind != AtTimestamp || side.Value >= 0 {
			continue
		}
		err := scan(bounds.LogStart, *side.offset, func(records []*kgo.Record) error {
			for _, record := range records {
				if record.Offset < *side.offset && record.Timestamp.UnixMilli() >= side.Value {
					*side.offset = record.Offset
					return errFound
				}
			}
			return nil
		})
		if err != nil && !errors.Is(err, errFound) {
			return err
		}
	}
	return nil
}

// ListedBounds holds the ListOffsets results from which PartitionBounds are built.
type ListedBounds struct {
	LogStart, End kadm.ListedOffsets
	// The offsets looked up for the range's start and end; nil for a bound that is not a timestamp.
	FromTime, ToTime kadm.ListedOffsets

	written kadm.ListedOffsets // the high watermarks, if End has the last stable offsets
	client  *kgo.Client
	offsets OffsetRange
	missing error // why some partitions have no result
}

// Missing returns an error that explains why the offsets of some partitions could not be listed, or nil if all were
// listed.
func (l ListedBounds) Missing() error {
	return cmp.Or(l.missing, l.End.Error(), l.LogStart.Error(), l.FromTime.Error(), l.ToTime.Error())
}

// partial filters the error of a ListOffsets call. If only some partitions failed, it stores the cause in l.missing and
// returns nil, because the caller may not need those partitions.
func (l *ListedBounds) partial(err error) error {
	var several *kadm.ShardErrors
	if !errors.As(err, &several) || len(several.Errs) == 0 {
		return err
	}
	if several.AllFailed {
		return several.Errs[0].Err
	}
	l.missing = several.Errs[0].Err
	return nil
}

// timeLookUpMillis is the timeout of a ListOffsets lookup by timestamp, for which the broker may have to read from the
// object store. It equals default.api.timeout.ms of Kafka's Java client.
const timeLookUpMillis = 60_000

// ListBounds lists the offsets that are needed to resolve a range. With read_committed, a partition ends at its last
// stable offset.
func ListBounds(ctx context.Context, client *kgo.Client, offsets OffsetRange, isolation kgo.IsolationLevel,
	topics []string,
) (ListedBounds, error) {
	bounds := ListedBounds{client: client, offsets: offsets}
	admin := kadm.NewClient(client)
	var err error
	// List the end offsets first, to exclude records that arrive during the other lookups.
	listEnd := admin.ListEndOffsets
	if isolation == kgo.ReadCommitted() {
		// Listed earlier, a high watermark exceeds the last stable offset only because of an open transaction. The next
		// lookup reports a failure.
		bounds.written, _ = admin.ListEndOffsets(ctx, topics...)
		listEnd = admin.ListCommittedOffsets
	}
	bounds.End, err = listEnd(ctx, topics...)
	if err = bounds.partial(err); err != nil {
		return bounds, fmt.Errorf("list end offsets: %w", err)
	}
	bounds.LogStart, err = admin.ListStartOffsets(ctx, topics...)
	if err = bounds.partial(err); err != nil {
		return bounds, fmt.Errorf("list start offsets: %w", err)
	}
	for _, side := range []struct {
		Bound
		listed *kadm.ListedOffsets
	}{{offsets.From, &bounds.FromTime}, {offsets.To, &bounds.ToTime}} {
		if side.Kind != AtTimestamp {
			continue
		}
		admin.SetTimeoutMillis(timeLookUpMillis)
		*side.listed, err = admin.ListOffsetsAfterMilli(ctx, max(side.Value, 0), topics...)
		if err = bounds.partial(err); err != nil {
			return bounds, fmt.Errorf("list offsets by timestamp: %w", err)
		}
	}
	return bounds, nil
}

// Held adds those partitions of a topic to held in which an open transaction hides a part of the range.
func (l ListedBounds) Held(held *Held, topic string, partitions []int32) {
	offset := func(listed kadm.ListedOffsets, partition int32) int64 { return listed[topic][partition].Offset }
	for _, p := range partitions {
		bounds := PartitionBounds{
			LogStart: offset(l.LogStart, p), End: offset(l.End, p), HighWatermark: offset(l.written, p),
			FromTime: offset(l.FromTime, p), ToTime: offset(l.ToTime, p),
		}
		if bounds.End >= 0 && l.offsets.HeldBack(bounds) {
			held.Add(topic, p, bounds.End)
		}
	}
}

// Of returns the bounds of one partition. A missing result is an error, because the partition would otherwise appear
// empty.
func (l ListedBounds) Of(ctx context.Context, topic string, partition int32) (PartitionBounds, error) {
	var bounds PartitionBounds
	for _, side := range []struct {
		listed kadm.ListedOffsets
		into   *int64
	}{
		{l.LogStart, &bounds.LogStart}, {l.End, &bounds.End},
		{l.FromTime, &bounds.FromTime}, {l.ToTime, &bounds.ToTime},
	} {
		if side.listed == nil {
			continue
		}
		offset, ok := side.listed.Lookup(topic, partition)
		switch {
		case !ok:
			return bounds, fmt.Errorf("offsets of %s partition %d: %w", topic, partition,
				cmp.Or(l.missing, ErrIncompleteResponse))
		case offset.Err != nil:
			return bounds, fmt.Errorf("offsets of %s partition %d: %w", topic, partition, offset.Err)
		case offset.Offset < 0: // to kgo, a start of −1 would mean the end
			return bounds, fmt.Errorf("offsets of %s partition %d: the broker returned %d", topic, partition, offset.Offset)
		}
		*side.into = offset.Offset
	}
	if written, ok := l.written.Lookup(topic, partition); ok && written.Err == nil {
		bounds.HighWatermark = written.Offset
	}
	if err := l.offsets.FindBefore1970(&bounds, l.scan(ctx, topic, partition)); err != nil {
		return bounds, fmt.Errorf("look up a timestamp before 1970 in %s partition %d: %w", topic, partition, err)
	}
	return bounds, nil
}

// scan returns a Scan that fetches from the partition's leader with read_uncommitted.
func (l ListedBounds) scan(ctx context.Context, topic string, partition int32) Scan {
	return func(from, to int64, visit func([]*kgo.Record) error) error {
		for from < to {
			fetched, next, err := FetchOnce(ctx, l.client, topic, partition, from, kgo.ReadUncommitted())
			if err != nil {
				return err
			}
			if err := visit(fetched.Records); err != nil {
				return err
			}
			from = max(from, next)
		}
		return nil
	}
}

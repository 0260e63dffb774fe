package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Scan passes the records of [from, to) of one partition to visit, in order and several at a time, until visit returns
// an error.
type Scan func(from, to int64, visit func([]*kgo.Record) error) error

// errFound ends a scan that has found what it was for.
var errFound = errors.New("found")

// FindBefore1970 corrects the offsets of times before 1970. Neither the protocol nor the indexes in a bucket know such
// times, so both were asked for the first record of 1970 or later. The records before that one have to be read.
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

// ListedBounds are the brokers' answers that PartitionBounds are made of.
type ListedBounds struct {
	LogStart, End    kadm.ListedOffsets
	FromTime, ToTime kadm.ListedOffsets // of the range's times, where it has any

	client  *kgo.Client
	offsets OffsetRange
	missing error // why some partitions have no answer
}

// Missing is why some partitions have no offsets; nil if all have them.
func (l ListedBounds) Missing() error {
	return cmp.Or(l.missing, l.End.Error(), l.LogStart.Error(), l.FromTime.Error(), l.ToTime.Error())
}

// partial accepts answers in which only some partitions are missing: nobody may ask for these. It gives the reason if
// there are no answers at all.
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

// timeLookUpMillis is how long a broker may search its partitions for a time, which may need the object store. It is
// default.api.timeout.ms of Kafka's Java client.
const timeLookUpMillis = 60_000

// ListBounds asks the brokers for what a range is resolved with. To a reader of committed records a partition ends at
// its last stable offset.
func ListBounds(ctx context.Context, client *kgo.Client, offsets OffsetRange, isolation kgo.IsolationLevel,
	topics []string,
) (ListedBounds, error) {
	bounds := ListedBounds{client: client, offsets: offsets}
	admin := kadm.NewClient(client)
	var err error
	// The ends come first: what arrives while the others are asked for is not part of the request.
	listEnd := admin.ListEndOffsets
	if isolation == kgo.ReadCommitted() {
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

// Of gathers one partition's bounds. A partition that did not answer is an error, since leaving it out would look like
// a partition without records.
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
			return bounds, fmt.Errorf("offsets of %s partition %d: %w", topic, partition, cmp.Or(l.missing, ErrNoAnswer))
		case offset.Err != nil:
			return bounds, fmt.Errorf("offsets of %s partition %d: %w", topic, partition, offset.Err)
		case offset.Offset < 0: // to kgo, a start of −1 would mean the end
			return bounds, fmt.Errorf("offsets of %s partition %d: the broker returned %d", topic, partition, offset.Offset)
		}
		*side.into = offset.Offset
	}
	if err := l.offsets.FindBefore1970(&bounds, l.scan(ctx, topic, partition)); err != nil {
		return bounds, fmt.Errorf("look up a timestamp before 1970 in %s partition %d: %w", topic, partition, err)
	}
	return bounds, nil
}

// scan reads a partition from its leader.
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

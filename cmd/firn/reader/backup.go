package reader

import (
	"context"
	"fmt"
	"math"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/table/source"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/bulk"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Unread has the requested offsets that a read without a broker leaves out, because they are only in the continuous
// backup.
type Unread []source.Range

// FindUnread compares a snapshot with the newest restore point. bounds is the result of BucketBounds for offsets.
func FindUnread(ctx context.Context, bucket objectstore.Bucket, snapshot *bulk.Snapshot, offsets records.OffsetRange,
	bounds map[int32]records.PartitionBounds,
) (unread Unread, err error) {
	point, err := newestPoint(ctx, backup.Location{Bucket: bucket, Cluster: snapshot.ClusterID})
	if err != nil {
		return nil, fmt.Errorf("look for newer records in the backup: %w", err)
	}
	if point == nil {
		return nil, nil
	}
	for i := range snapshot.Partitions {
		partition := snapshot.Partitions[i].Partition
		uploaded, chosen := bounds[partition]
		entry := point.Entry(kafka.TopicIDPartition{ID: snapshot.TopicID, Partition: partition})
		if !chosen || entry == nil {
			continue
		}
		from, to := offsets.Beyond(uploaded, offsets.Resolve(uploaded).Start, entry.End)
		if offsets.To.Kind == records.BeforeEnd { // it was counted from the wrong end
			to = entry.End
		}
		from = max(from, entry.Start)
		if from < to {
			unread = append(unread, source.Range{Partition: partition, From: from, To: to})
		}
	}
	return unread, nil
}

// newestPoint returns the newest readable restore point, or nil if the cluster has no backup.
func newestPoint(ctx context.Context, location backup.Location) (*backup.Point, error) {
	points, err := location.ListPoints(ctx)
	if err != nil {
		return nil, err
	}
	var damage error
	for read, err := range points.Backward(ctx, math.MaxInt64) {
		if err != nil || read.Point != nil {
			return read.Point, err
		}
		damage = read.Damage
	}
	return nil, damage
}

// Offsets returns the number of unread offsets.
func (u Unread) Offsets() (count int64) {
	for _, r := range u {
		count += r.To - r.From
	}
	return count
}

// Err returns the reason for exit status 3, or nil if nothing is unread.
func (u Unread) Err(topic string) error {
	if len(u) == 0 {
		return nil
	}
	return fmt.Errorf("the backup of topic %s has %s that --no-broker cannot read, first %s: omit --no-broker, after "+
		"`firn restore` if the cluster is lost, or end before them with -o", topic,
		human.Count(int(u.Offsets()), "more offset"), u[0])
}

package restore

import (
	"context"
	"errors"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Occupants returns the given clusters that have records in the bucket, or whose checkpoint shows records that were
// still to be uploaded. It leaves out those that a finished restore has taken over.
func Occupants(ctx context.Context, bucket objectstore.Bucket, clusters []kafka.UUID) ([]kafka.UUID, error) {
	var occupants []kafka.UUID
	for _, cluster := range clusters {
		occupies, err := isOccupant(ctx, bucket, cluster)
		if _, corrupt := errors.AsType[*checkpoint.CorruptError](err); err != nil && !corrupt {
			return nil, err
		}
		if occupies || err != nil { // a corrupt claim does not prove a takeover
			occupants = append(occupants, cluster)
		}
	}
	return occupants, nil
}

func isOccupant(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (bool, error) {
	claims, err := checkpoint.Claims(ctx, bucket, cluster)
	if err != nil {
		return false, err
	}
	for _, claim := range claims {
		if newest, err := checkpoint.NewestKey(ctx, bucket, claim.Successor); err != nil || newest != "" {
			return false, err
		}
	}
	if uploaded, err := hasRecords(ctx, bucket, cluster); uploaded || err != nil {
		return uploaded, err
	}
	return checkpointShowsRecords(ctx, bucket, cluster)
}

// checkpointShowsRecords reports whether a cluster's checkpoint has a tiered topic that the cluster created and wrote
// to, or shows records in a predecessor's topic that the cluster still owns.
func checkpointShowsRecords(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (bool, error) {
	read, err := checkpoint.Read(ctx, bucket, cluster)
	if errors.Is(err, checkpoint.ErrNone) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	written := func(p checkpoint.Partition) bool { return p.Tiered && p.Watermark.Offset > p.Start }
	for i := range read.Topics {
		if topic := &read.Topics[i]; len(topic.Origins) == 0 && slices.ContainsFunc(topic.Partitions, written) {
			return true, nil
		}
	}
	topics := slices.Clone(read.Topics)
	for i := range read.Deleted {
		topics = append(topics, read.Deleted[i].Topic)
	}
	used := func(p checkpoint.Partition) bool { return p.Segments > 0 || written(p) }
	for i := range topics {
		if !slices.ContainsFunc(topics[i].Partitions, used) || len(topics[i].Origins) == 0 {
			continue
		}
		claims, err := checkpoint.Claims(ctx, bucket, topics[i].Origins[0])
		return slices.ContainsFunc(claims, func(c *checkpoint.TakenError) bool { return c.Successor == cluster }), err
	}
	return false, nil
}

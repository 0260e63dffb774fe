package owner

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// epochsOfOneHistory is half the gap that a quorum recovery leaves in leader epochs. A segment whose epoch is further
// behind than this predates a recovery, so its records need not be in this node's logs.
const epochsOfOneHistory = 500

// checkUploads detects a node that runs from a disk snapshot taken after the last checkpoint: the bucket then has
// records beyond the ends of its logs. It takes one listing per partition.
func (c *checker) checkUploads(ctx context.Context) (*StopError, error) {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(workers)
	for tp, partition := range uploadingPartitions(c.metadata.Image()) {
		end, known := c.logEnds[tp]
		if !known {
			continue
		}
		topic, _ := c.metadata.Image().TopicInfoByID(tp.ID)
		lowestEpoch := max(topic.FirstEpoch, partition.Epoch-epochsOfOneHistory)
		group.Go(func() error {
			edge := checkpoint.Edge{ClusterID: c.cluster, Partition: tp, End: partition.Tier.End}
			keys, err := checkpoint.KeysBeyond(ctx, c.bucket, edge)
			for _, key := range keys {
				if key.EndOffset > end && key.LeaderEpoch >= lowestEpoch {
					return stop(Ahead, "it has the segment %s, and the local log ends at offset %d", key, end)
				}
			}
			return err
		})
	}
	err := group.Wait()
	if found, stopped := errors.AsType[*StopError](err); stopped {
		return found, nil
	}
	return nil, err
}

// uploadingPartitions returns the tiered partitions, except those of attached and linked topics. A linked topic's log
// is truncated whenever its source's is, so it may legitimately end before its remote segments do.
func uploadingPartitions(img *image.Image) map[kafka.TopicIDPartition]*image.Partition {
	all := map[kafka.TopicIDPartition]*image.Partition{}
	for topic := range img.Topics() {
		for i, partition := range topic.Partitions {
			if partition.Tier != nil && !topic.Attached() && topic.Link == nil {
				all[kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}] = partition
			}
		}
	}
	return all
}

// logEndsOf returns the higher of the log end offset and the remote end for each of uploadingPartitions(img). It omits
// partitions for which logEnd returns false.
func logEndsOf(img *image.Image, logEnd func(kafka.TopicPartition) (int64, bool)) map[kafka.TopicIDPartition]int64 {
	ends := map[kafka.TopicIDPartition]int64{}
	for tp, partition := range uploadingPartitions(img) {
		topic, _ := img.TopicInfoByID(tp.ID)
		if end, known := logEnd(kafka.TopicPartition{Topic: topic.Name, Partition: tp.Partition}); known {
			ends[tp] = max(end, partition.Tier.End)
		}
	}
	return ends
}

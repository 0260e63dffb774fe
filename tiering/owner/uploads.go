package owner

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// epochsOfOneHistory is half the gap that a quorum recovery leaves in leader epochs. A segment whose epoch is further
// behind than this predates a recovery, so its records need not be in this node's logs.
const epochsOfOneHistory = 500

// Uploads lists the objects that the metadata knows although no manifest has them. metastore.Store implements it.
type Uploads interface {
	Reserved(tp kafka.TopicIDPartition) ([]kafka.UUID, error)
	GarbageFrom(first command.CollectedObject) iter.Seq2[command.Garbage, error]
}

// checkUploads detects nodes that run from disk snapshots taken after the last checkpoint: the bucket then has records
// beyond the ends of their logs. It takes one listing per partition.
func (c *checker) checkUploads(ctx context.Context) (*StopError, error) {
	keys, err := c.listBeyondLogs(ctx)
	if err != nil || len(keys) == 0 {
		return nil, err
	}
	if c.uploads == nil {
		return stop(Ahead, "it has the segment %s, and the local log ends at offset %d", keys[0],
			c.logEnds[keys[0].Partition]), nil
	}
	// Another broker may have uploaded the segments. It reserved their ids first, so the current metadata has them.
	if _, err := c.current(ctx); err != nil {
		return nil, err
	}
	for _, key := range keys {
		known, err := c.knows(key)
		if known && err == nil {
			continue
		}
		if err == nil { // garbage collection may have deleted and forgotten the segment since the listing
			_, err = c.bucket.Stat(ctx, key.String())
		}
		if err == nil {
			return stop(Ahead, "it has the segment %s, which the metadata lacks", key), nil
		}
		if !errors.Is(err, objectstore.ErrNotFound) {
			return nil, err
		}
	}
	return nil, nil
}

// listBeyondLogs returns the segments that end beyond c.logEnds. It removes the partitions that have none from
// c.logEnds, so that a check that has failed or was canceled does not list them again.
func (c *checker) listBeyondLogs(ctx context.Context) (beyond []segment.Key, err error) {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(workers)
	var mu sync.Mutex // guards beyond and c.logEnds
	img, ends := c.metadata.Image(), maps.Clone(c.logEnds)
	for tp, partition := range uploadingPartitions(img) {
		end, known := ends[tp]
		if !known {
			continue
		}
		group.Go(func() error {
			edge := checkpoint.Edge{ClusterID: c.cluster, Partition: tp, End: partition.Tier.End}
			keys, err := checkpoint.KeysBeyond(ctx, c.bucket, edge)
			keys = slices.DeleteFunc(keys, func(key segment.Key) bool { return key.EndOffset <= end || !isAhead(img, key) })
			mu.Lock()
			defer mu.Unlock()
			beyond = append(beyond, keys...)
			if err == nil && len(keys) == 0 {
				delete(c.logEnds, tp)
			}
			return err
		})
	}
	err = group.Wait()
	return beyond, err
}

// isAhead reports whether a segment ends beyond its partition's remote end, and is newer than the topic's last undo and
// the last quorum recovery.
func isAhead(img *image.Image, key segment.Key) bool {
	topic, _ := img.TopicInfoByID(key.Partition.ID)
	partition, found := img.PartitionByID(key.Partition)
	return found && partition.Tier != nil && key.EndOffset > partition.Tier.End &&
		key.LeaderEpoch >= max(topic.FirstEpoch, partition.Epoch-epochsOfOneHistory)
}

// knows reports whether the metadata accounts for a segment. It looks in the order in which a segment moves: from its
// reservation to the manifest, and from either to the garbage.
func (c *checker) knows(key segment.Key) (bool, error) {
	reserved, err := c.uploads.Reserved(key.Partition)
	if err != nil || slices.Contains(reserved, key.UploadID) {
		return true, err
	}
	tier, _, err := c.metadata.Items(key.Partition) // unlike the image, this is never older than the reservations
	if !isAhead(c.metadata.Image(), key) || errors.Is(err, kafka.UnknownTopicID) {
		return true, nil
	}
	if err != nil || tier == nil || key.EndOffset <= tier.End {
		return true, err
	}
	for garbage, err := range c.uploads.GarbageFrom(command.CollectedObject{Partition: key.Partition}) {
		if err != nil || garbage.Partition != key.Partition {
			return false, err
		}
		if garbage.UploadID == key.UploadID || garbage.Kind == command.ExpiredTree && key.EndOffset <= garbage.EndOffset {
			return true, nil
		}
	}
	return false, nil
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

// noLogs makes logEndsOf return the remote ends.
func noLogs(kafka.TopicPartition) (int64, bool) { return 0, true }

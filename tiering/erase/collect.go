package erase

import (
	"context"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// listTimeout is how long a key list transfer or a bucket listing may go without progress before it is canceled.
const listTimeout = 10 * time.Minute

// collect deletes every object and object version that may contain an erased record. The manifests have listed no such
// object since this stage started, so newer garbage can be ignored. It returns descriptions of the copies that it
// cannot delete.
func (c controllerRole) collect(ctx context.Context, e *image.Erasure) (unreached []string, err error) {
	if err := c.checkpoint(ctx, e.StageIndex, checkpointsNeeded); err != nil {
		return nil, err
	}
	// The grace period also leaves time for any PUT to finish that a broker started before deleting its local copy.
	inGrace := c.options.Metadata.ElapsedMs() < e.StageMs+c.options.Grace.Milliseconds()
	inBackup := c.awaitBackup(ctx, e) // start early, because the backup's objects have a grace period of their own
	if inGrace {
		return nil, waitingFor("the grace period of %s before old objects are deleted (firn.tier.gc.grace.ms)",
			c.options.Grace)
	}
	img, err := c.current(ctx)
	if err == nil {
		err = worse(worse(c.awaitGarbage(e), c.awaitDeleted(ctx, img, e)), inBackup)
	}
	if err == nil {
		err = c.deleteOrphans(ctx, e, c.lazyList(ctx, e))
	}
	if err == nil {
		err = c.deleteOrphanIndexes(ctx, e)
	}
	if err == nil {
		err = c.purge(ctx, e, e.TopicID, e.Origins, func(name string) bool {
			key, err := segment.ParseKey(name)
			return err != nil || mayHaveCovered(e, key, img.ClusterID) // the former includes all indexes
		})
	}
	for i := 0; i < len(e.Namesakes) && err == nil; i++ {
		var left []string
		left, err = c.collectNamesake(ctx, e, e.Namesakes[i])
		unreached = append(unreached, left...)
	}
	if err != nil {
		return nil, err
	}
	return append(unreached, c.limits(ctx, img, e)...), nil
}

// awaitBackup returns a waitError while backup objects from before this stage exist. Newer ones cannot contain erased
// records, because those offsets were all in remote segments by then.
func (c controllerRole) awaitBackup(ctx context.Context, e *image.Erasure) error {
	if c.options.EraseBackup == nil {
		return nil
	}
	if cause := paused(c.options.Metadata.Image(), e); cause != "" {
		return waitError(cause)
	}
	waitsFor, err := c.options.EraseBackup(ctx, e.TopicID, e.StageIndex)
	if err == nil && waitsFor != "" {
		return waitingFor("%s", waitsFor)
	}
	return err
}

func mayHaveCovered(e *image.Erasure, key segment.Key, own kafka.UUID) bool {
	partition := int(key.Partition.Partition)
	return key.Kind == segment.KindSegment && partition < len(e.Partitions) &&
		(key.BaseOffset < e.Partitions[partition].End || key.ClusterID != own)
}

// awaitGarbage returns an error, normally a waitError, until the garbage collector has deleted the remote segments that
// were already garbage when the stage started. It does not block.
func (c controllerRole) awaitGarbage(e *image.Erasure) error {
	first, found, err := c.firstGarbage(e)
	if !found {
		return err
	}
	return worse(c.awaitCollector(), c.checkPins(first.Partition, first.BaseOffset, first.EndOffset))
}

func (c controllerRole) firstGarbage(e *image.Erasure) (first command.Garbage, found bool, err error) {
	topic := command.CollectedObject{Partition: kafka.TopicIDPartition{ID: e.TopicID}}
	for g, err := range c.options.Garbage.GarbageFrom(topic) {
		if err != nil || g.Partition.ID != e.TopicID {
			return first, false, err
		}
		if g.Index <= e.StageIndex && (g.Kind == command.RemovedSegment || g.Kind == command.ExpiredTree) {
			return g, true, nil
		}
	}
	return first, false, nil
}

func (c controllerRole) awaitCollector() error {
	c.options.Tier.Collect()
	if err := c.options.Tier.Collection().Err; err != nil {
		return fmt.Errorf("garbage collection failed: %w", err)
	}
	return waitingFor("garbage collection: see `firn tier gc`")
}

// checkPins returns an error if a bulk read or an export has pinned any of the partition's offsets in [from, to).
func (c controllerRole) checkPins(tp kafka.TopicIDPartition, from, to int64) error {
	pins, err := c.options.Garbage.Pins()
	for _, pin := range pins {
		if pin.TopicID == tp.ID && slices.ContainsFunc(pin.Ranges, func(r command.PartitionRange) bool {
			return r.Partition == tp.Partition && r.From < to && from < r.To
		}) {
			return fmt.Errorf("pin %s of a bulk read or an export keeps old objects: let it finish, or stop it", pin.ID)
		}
	}
	return err
}

// awaitDeleted checks earlier topics with the same name, and the erasure's topic if it was deleted. It returns an
// error, normally a waitError, while any of them can still be undeleted or awaits garbage collection.
func (c controllerRole) awaitDeleted(ctx context.Context, img *image.Image, e *image.Erasure) error {
	markers, err := c.options.Garbage.DeletedTopics()
	for _, marker := range markers {
		isMarked := func(n image.Namesake) bool { return n.ID == marker.ID }
		if marker.ID != e.TopicID && !slices.ContainsFunc(e.Namesakes, isMarked) {
			continue
		}
		if deleted, found := img.Deleted(marker.ID); found {
			return waitError(undoable(deleted)) // Describe shows this wait as blocking the erasure
		}
		if !marker.Kept {
			return worse(c.checkpoint(ctx, marker.Index, checkpointsNeeded), c.awaitCollector())
		}
	}
	return err
}

// mayDelete returns an error unless this node may delete objects: the erasure is not paused, the node is the
// controller, and the cluster owns the bucket. Call it before deleting a topic's objects.
func (c controllerRole) mayDelete(ctx context.Context, e *image.Erasure) error {
	img, err := c.current(ctx)
	if err != nil {
		return err
	}
	if cause := paused(img, e); cause != "" {
		return waitError(cause)
	}
	if img.Controller != c.options.NodeID {
		return waitingFor("the new controller")
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return c.options.Owns(ctx)
}

// purge deletes old versions of a topic's objects.
func (c controllerRole) purge(ctx context.Context, e *image.Erasure, topic kafka.TopicID, origins []kafka.UUID,
	match func(key string) bool,
) error {
	ctx, cancel := watchdog.WithTimeout(ctx, listTimeout)
	defer cancel()
	for _, cluster := range origins {
		if err := c.mayDelete(ctx, e); err != nil {
			return err
		}
		if _, err := objectstore.Purge(ctx, c.options.Bucket, segment.TopicPrefix(cluster, topic), match); err != nil {
			return fmt.Errorf("delete old object versions: %w", err)
		}
	}
	return nil
}

// collectNamesake deletes the old object versions of an earlier topic with the same name, and describes any of its data
// that remains.
func (c controllerRole) collectNamesake(ctx context.Context, e *image.Erasure, n image.Namesake) ([]string, error) {
	img := c.options.Metadata.Image()
	if topic, found := img.TopicInfoByID(n.ID); found {
		return []string{fmt.Sprintf("topic %s, which was deleted as %s and brought back", topic.Name, e.Topic)}, nil
	}
	if err := c.awaitDeleted(ctx, img, e); err != nil {
		return nil, err
	}
	ctx, cancel := watchdog.WithTimeout(ctx, listTimeout)
	defer cancel()
	var left []string
	for _, cluster := range n.Origins {
		prefix := segment.TopicPrefix(cluster, n.ID)
		err := c.options.Bucket.List(ctx, prefix, "", func(objectstore.ObjectInfo) error {
			left = append(left, "the objects under "+prefix+" of a deleted topic that the cluster no longer manages")
			return fs.SkipAll
		})
		if err != nil {
			return nil, err
		}
	}
	return left, c.purge(ctx, e, n.ID, n.Origins, nil)
}

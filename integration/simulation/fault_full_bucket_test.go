//go:build integration

package simulation

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	product "github.com/firnlog/firn/node"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

const collectedWithoutCheckpoint = "a full bucket was freed of objects that its checkpoint names"

// fullBucket rejects all writes, while an operator repeats `firn tier gc --now --without-checkpoint`. The newest
// checkpoint may then lack only records that nobody can bring back. Other parts check holds, pins and undo.
func fullBucket(e *episode) {
	if !e.soon(func() bool { return len(e.remoteSegments(e.sharedPartitions()...)) > 0 }) || !e.maintain() {
		return
	}
	e.faults.checkpointLost.Store(true)
	defer e.faults.checkpointLost.Store(false)
	enlarge := e.breakBucket(nil, objectstoretest.Rule{When: objectstoretest.On(objectstore.OpPut), Then: objectstoretest.Refuse()})
	for range 2 + e.random.IntN(4) {
		if _, controller, err := e.runningController(); err == nil {
			e.tracef("collects garbage without a checkpoint")
			e.faults.firstWaiver.CompareAndSwap(0, time.Now().UnixNano())
			product.Inspect(controller).CollectWithoutCheckpoint()
		}
		time.Sleep(upTo(e.random, 6*time.Second))
		e.must("find the records that a restore needs", e.checkpointHas(e.keptFrom))
	}
	if e.checkpointHas(func(kafka.TopicIDPartition) int64 { return 0 }) != nil {
		e.reach(collectedWithoutCheckpoint, 1)
	}
	enlarge()
	waived := e.newestImage()
	e.persist("a checkpoint names none of the collected objects", func() error {
		saved, err := checkpoint.Read(e.ended, e.bucket, waived.ClusterID)
		if err != nil || saved.Root.Index >= waived.Index {
			return err
		}
		for _, p := range placedIn(saved.WithDeleted().Image()) {
			if p.Tier != nil && p.Tier.Segments > 0 && p.Tier.Start < tierStartIn(waived, p.id) {
				return fmt.Errorf("the newest one has %v", p)
			}
		}
		return nil
	})
}

// keptFrom returns the first offset that clients can read or bring back.
func (s *simulation) keptFrom(id kafka.TopicIDPartition) int64 {
	s.model.mu.Lock()
	defer s.model.mu.Unlock()
	return tierStartIn(s.model.newest, id)
}

func tierStartIn(img *image.Image, id kafka.TopicIDPartition) int64 {
	p, found := img.PartitionByID(id)
	if !found {
		p, found = img.DeletedPartition(id)
	}
	if !found || p.Tier == nil {
		return math.MaxInt64
	}
	return p.Tier.Start
}

// checkpointHas returns an error if the newest checkpoint names a missing object, from an offset of each partition on.
func (s *simulation) checkpointHas(from func(kafka.TopicIDPartition) int64) error {
	sleepAlone(time.Millisecond)
	saved, err := checkpoint.Read(s.ended, s.bucket, s.newestImage().ClusterID)
	if err != nil {
		return err
	}
	saved = saved.WithDeleted()
	manifests := manifest.New(manifest.Options{
		Source: saved, Bucket: s.bucket, ClusterID: saved.Root.ClusterID, CacheBytes: 1 << 20,
	})
	for _, p := range placedIn(saved.Image()) {
		if p.Tier == nil || from(p.id) >= p.Tier.End {
			continue
		}
		tree, err := manifests.Get(s.ended, p.id)
		if err != nil {
			return err
		}
		for entry, err := range tree.Segments(s.ended, max(tree.Start, from(p.id)), tree.End) {
			if err == nil {
				_, err = s.bucket.Stat(s.ended, tree.Key(entry).String())
			}
			if err != nil {
				return errors.Join(fmt.Errorf("the checkpoint has %v, which starts at %d now", p, from(p.id)), err)
			}
		}
	}
	return nil
}

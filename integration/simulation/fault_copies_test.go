//go:build integration

package simulation

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// These parts make the slips of an operator on copies of the cluster, so that the run's own clients are not affected.

const (
	wrongStoreRejected = "a wrong store was rejected"
	oldSnapshotStopped = "a cluster from old disk snapshots stopped"
	cloneStopped       = "one of two clones stopped"
)

func namesAdoption(err error) bool { return strings.Contains(err.Error(), "firn tier adopt") }

// hasLastingSegments reports whether a topic has remote segments that a copy cannot remove before its first check.
func hasLastingSegments(img *image.Image) bool {
	for topic := range img.Topics() {
		if topic.HasRemoteSegments() && !topic.Attached() && topic.Configs["remote.storage.enable"] != "false" &&
			slices.ContainsFunc(topic.Partitions, func(p *image.Partition) bool {
				return p.Tier != nil && p.Tier.VisibleStart() < p.Tier.End
			}) {
			return true
		}
	}
	return false
}

// wrongStore starts the cluster with an empty store. It must say so, and write nothing there.
func wrongStore(a *actor) {
	a.work(func(a *actor) {
		if s := a.snapshotDisks(hasLastingSegments); s != nil {
			a.expectStopped(a.startCopy("wrong", s, objectstore.NewMemory()), "bucket_wrong")
			a.reach(wrongStoreRejected, 1)
		}
	})
}

// oldSnapshot starts a second cluster from disks that have missed checkpoints, on the bucket of the real one.
func oldSnapshot(a *actor) {
	a.work(func(a *actor) {
		s := a.snapshotDisks(func(*image.Image) bool { return true })
		if s == nil {
			return
		}
		// The first checkpoint after the snapshot may have been under way.
		seen := []string{a.newestCheckpointKey(s.bucket)}
		for missed := 2 + a.random.IntN(12); len(seen) <= missed; time.Sleep(a.session) {
			if a.over() {
				return
			}
			if key := a.newestCheckpointKey(a.bucket); key > seen[len(seen)-1] {
				seen = append(seen, key)
			}
		}
		a.expectStopped(a.startCopy("old", s, a.bucket), "bucket_ahead")
		a.reach(oldSnapshotStopped, 1)
	})
}

func (a *actor) newestCheckpointKey(bucket objectstore.Bucket) string {
	key, err := checkpoint.NewestKey(context.Background(), bucket, a.newestImage().ClusterID)
	a.must("find the newest checkpoint", err)
	return key
}

func (a *actor) expectStopped(c *clusterCopy, check string) {
	a.within(startTimeout, "the copy of the cluster reports "+check, func() error {
		time.Sleep(a.session)
		if writes := c.written(); len(writes) > 0 {
			a.failf("a cluster that does not own the bucket has changed it: %v", writes)
		}
		return c.finds(check)
	})
	time.Sleep(8 * a.session)
	a.stopCopy(c)
	if writes := c.written(); len(writes) > 0 {
		a.failf("a cluster that has reported %s has changed the bucket: %v", check, writes)
	}
}

// clones starts two clusters from the same disks on one bucket. One must stop, and the other must continue.
func clones(a *actor) {
	a.work(func(a *actor) {
		s := a.snapshotDisks(func(*image.Image) bool { return true })
		if s == nil {
			return
		}
		before := a.newestCheckpointKey(s.bucket)
		both := []*clusterCopy{a.startCopy("first", s, s.bucket)}
		time.Sleep(upTo(a.random, oneOf(a.random, time.Millisecond, a.session)))
		both = append(both, a.startCopy("second", s, s.bucket))
		loser := -1
		a.within(startTimeout, "one clone reports that the bucket is ahead, and the other writes a checkpoint", func() error {
			time.Sleep(a.session)
			loser = slices.IndexFunc(both, func(c *clusterCopy) bool { return c.finds("bucket_ahead") == nil })
			if loser < 0 || a.newestCheckpointKey(s.bucket) == before {
				return errors.Join(errors.New("neither has"), both[0].finds("bucket_ahead"), both[1].finds("bucket_ahead"))
			}
			return nil
		})
		time.Sleep(4 * a.session) // all its nodes have checked
		stoppedAt := len(both[loser].written())
		time.Sleep(6 * a.session)
		if both[1-loser].finds("bucket_ahead") == nil {
			a.failf("both clones have stopped")
		}
		if writes := both[loser].written(); len(writes) > stoppedAt || slices.ContainsFunc(writes, writesCheckpoint) {
			a.failf("the clone that has lost has changed the bucket: %v, of which %d before it stopped", writes, stoppedAt)
		}
		a.stopCopy(both[0])
		a.stopCopy(both[1])
		a.reach(cloneStopped, 1)
	})
}

func writesCheckpoint(call objectstoretest.Call) bool {
	return call.Operation == objectstore.OpPut && strings.HasSuffix(call.Key, ".ckpt")
}

package restore_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/restore"
	"github.com/firnlog/firn/tiering/segment"
)

// compactedBeyondPoint returns a cluster with 640 segments, of which one in the middle was compacted beyond the restore
// point. It also returns the key of the first manifest leaf, and the keys of that segment and of its leaf.
func compactedBeyondPoint(t *testing.T) (c *cluster, firstLeaf string, compacted []string) {
	const end = 640
	c = newCluster(t)
	c.highWatermark = end + 1
	topic := c.topic("t", 1, true)
	topic.Configs["cleanup.policy"], topic.Partitions[0].Leader = "compact", 1
	c.image = c.image.WithTopic(topic)
	tp := kafka.TopicIDPartition{ID: topic.ID}
	var entries, leaves []command.Item
	for base := range int64(end) {
		entry, _ := c.upload(topic, 0, base, base+1, func(tail *segment.Tail) {
			if base == end/2 {
				tail.CompactedEnd = end + 1
			}
		})
		if base == end/2 {
			compacted = append(compacted, segment.KeyOf(old, tp, entry).String())
		}
		if entries = append(entries, entry); len(entries) == 60 {
			entries, leaves = nil, append(leaves, c.seal(topic, 0, entries...))
		}
	}
	c.commit(topic, 0, c.seal(topic, 0, leaves...))
	c.commit(topic, 0, entries...)
	c.checkpoint()
	point := &backup.Point{Entries: []backup.Entry{{Partition: tp, LeaderEpoch: 2, From: end, End: end, Stable: end}}}
	must(t, backup.Location{Bucket: c.bucket, Cluster: old}.WriteRestored(t.Context(), backup.Restored{Point: point}))
	compacted = append(compacted, segment.KeyOfItem(old, tp, leaves[end/2/60]).String())
	return c, segment.KeyOfItem(old, tp, leaves[0]).String(), compacted
}

func expectCompacted(t *testing.T, bucket objectstore.Bucket) {
	t.Helper()
	expectInexact(t, bucket, "it was compacted after the restore point")
}

func expectInexact(t *testing.T, bucket objectstore.Bucket, reason string) {
	t.Helper()
	plan, err := restore.MakePlan(t.Context(), restore.Options{
		Bucket: bucket, Cluster: old, Backup: func() (restore.Replay, error) { return nil, errors.ErrUnsupported },
	})
	must(t, err)
	if got := plan.Backup.Inexact; len(got) != 1 || got[0].Reason != reason {
		t.Errorf("inexact partitions: %+v", got)
	}
}

func TestCompactionIsFoundWithParallelRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, _ := compactedBeyondPoint(t)
		began := time.Now()
		expectCompacted(t, objectstoretest.NewFaulty(c.bucket, nil,
			objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Delay(roundTrip)}))
		if roundTrips := time.Since(began) / roundTrip; roundTrips > 30 {
			t.Errorf("%d round trips", roundTrips)
		}
	})
}

func TestCompactionIsFoundAfterAnUnreadableManifestPart(t *testing.T) {
	c, leaf, _ := compactedBeyondPoint(t)
	t.Run("archived", func(t *testing.T) { expectCompacted(t, withArchived{c.bucket, leaf}) })
	must(t, c.bucket.Delete(t.Context(), leaf))
	t.Run("missing", func(t *testing.T) { expectCompacted(t, c.bucket) })
}

func TestCompactionInAnArchivedObjectMakesTheRestoreInexact(t *testing.T) {
	c, _, compacted := compactedBeyondPoint(t)
	for _, key := range compacted {
		expectInexact(t, withArchived{c.bucket, key},
			"an archived or damaged object may hide a compaction after the restore point")
	}
}

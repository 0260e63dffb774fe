package restore_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/restore"
	"github.com/firnlog/firn/tiering/segment"
)

// withSegments checkpoints a partition with one record in each segment. The first two are in a leaf.
func withSegments(t *testing.T, count int64) (c *cluster, topic *image.Topic, keys []string, leaf string) {
	c = newCluster(t)
	topic = c.topic("events", 1, true)
	var items []command.Item
	for offset := range count {
		entry, key := c.upload(topic, 0, offset, offset+1, nil)
		items, keys = append(items, entry), append(keys, key)
	}
	reference := c.seal(topic, 0, items[:2]...)
	c.commit(topic, 0, append([]command.Item{reference}, items[2:]...)...)
	c.checkpoint()
	return c, topic, keys, segment.KeyOfItem(old, kafka.TopicIDPartition{ID: topic.ID}, reference).String()
}

func expectDamaged(t *testing.T, bucket objectstore.Bucket, progress func(int, int), keys ...string) {
	t.Helper()
	plan, err := restore.MakePlan(t.Context(), restore.Options{Bucket: bucket, Check: restore.NewChecker(progress)})
	must(t, err)
	p := plan.Topics[0].Partitions[0]
	if !slices.EqualFunc(p.Damaged, keys, strings.Contains) || p.Incomplete != (len(keys) > 0) {
		t.Errorf("incomplete: %t, damaged: %q, want %q", p.Incomplete, p.Damaged, keys)
	}
}

func TestCheckObjectsReportsEachDefectOnce(t *testing.T) {
	const checkWindow = 990 // segments for each listing
	c, _, keys, leaf := withSegments(t, checkWindow+5)
	var requests atomic.Int64
	expectDamaged(t, objectstoretest.NewFaulty(c.bucket, func(objectstoretest.Call, objectstoretest.Fault) { requests.Add(1) }), nil)
	if requests.Load() > 40 {
		t.Errorf("%d requests for an intact partition", requests.Load())
	}
	newest, beforeEdge, truncated := keys[len(keys)-1], keys[checkWindow-1], keys[checkWindow]
	must(t, c.bucket.Delete(t.Context(), keys[0], beforeEdge, newest))
	must(t, c.bucket.Put(t.Context(), truncated, strings.NewReader("cut"), 3, objectstore.PutOptions{}))
	expectDamaged(t, c.bucket, nil, newest, keys[0], beforeEdge, truncated)
	must(t, c.bucket.Delete(t.Context(), leaf))
	expectDamaged(t, c.bucket, nil, newest, leaf, beforeEdge, truncated)
}

func TestCheckObjectsReportsAPartitionThatHasLostEverything(t *testing.T) {
	c, _, keys, leaf := withSegments(t, 3)
	must(t, c.bucket.Delete(t.Context(), append(keys, leaf)...))
	expectDamaged(t, c.bucket, nil, keys[2], leaf)
}

func TestCheckObjectsIgnoresWhatANewerCheckpointNoLongerNames(t *testing.T) {
	c, topic, keys, _ := withSegments(t, 5)
	must(t, c.bucket.Delete(t.Context(), keys[0], keys[2], keys[3]))
	expectDamaged(t, c.bucket, func(int, int) { // the first has expired, and the second was rewritten
		tp := kafka.TopicIDPartition{ID: topic.ID}
		c.items[tp][1], _ = c.upload(topic, 0, 2, 3, nil)
		partition, _ := c.image.PartitionByID(tp)
		tier := *partition.Tier
		tier.Start = 1
		c.image = c.image.WithTier(tp, &tier).With(func(next *image.Image) { next.Index++ })
		c.checkpoint()
	}, keys[3])
}

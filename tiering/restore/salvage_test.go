package restore_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/restore"
)

// loseShards deletes the matching shards of the newest checkpoint.
func (c *cluster) loseShards(matches func(*checkpoint.Shard) bool) {
	root, err := checkpoint.NewestRoot(c.t.Context(), c.bucket, old)
	must(c.t, err)
	for _, name := range root.Shards() {
		data := make([]byte, name.Bytes)
		_, err := c.bucket.Get(c.t.Context(), name.Key, 0, data)
		must(c.t, err)
		object, err := checkpoint.ParseObject(data)
		must(c.t, err)
		if matches(object.Shard) {
			must(c.t, c.bucket.Delete(c.t.Context(), name.Key))
		}
	}
}

type withArchived struct {
	objectstore.Bucket
	key string
}

func (b withArchived) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	if key == b.key {
		return 0, objectstore.ErrArchived
	}
	return b.Bucket.Get(ctx, key, offset, dst)
}

func TestSalvageContinuesPastAnArchivedSegment(t *testing.T) {
	c := newCluster(t)
	topic := c.topic("t", 20, true)
	first, key := c.upload(topic, 0, 0, 10, nil)
	second, _ := c.upload(topic, 0, 10, 20, nil)
	c.checkpoint()
	c.commit(topic, 0, first, second)
	c.checkpoint()
	c.loseShards(func(s *checkpoint.Shard) bool {
		return slices.ContainsFunc(s.Partitions, func(p checkpoint.ShardPartition) bool { return p.End > 0 })
	})
	plan, err := restore.MakePlan(t.Context(), restore.Options{Bucket: withArchived{c.bucket, key}, Salvage: true})
	must(t, err)
	if p := plan.Topics[0].Partitions[0]; p.Start != 10 || p.End != 20 || len(p.Damaged) != 1 {
		t.Errorf("%+v", p)
	}
}

func TestSalvageDoesNotCompactByOlderSettings(t *testing.T) {
	c := newCluster(t)
	topic := c.topic("t", 20, true)
	topic.Configs["cleanup.policy"] = "compact"
	c.checkpoint()
	topic.Configs["firn.hold"] = "true"
	c.checkpoint()
	c.loseShards(func(s *checkpoint.Shard) bool { return len(s.Topics) > 0 })
	if configs := c.plan(restore.Options{Salvage: true}).Topics[0].Configs; configs["cleanup.policy"] != "delete" {
		t.Errorf("a topic that was held gets %v", configs)
	}
}

// The rebuilt manifest's first offset cuts the older manifest, as a log start offset would.
func TestSalvageReportsRecordsBelowAGapWhenGoingBack(t *testing.T) {
	for _, gap := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t)
			topic, first := c.topic("t", 20, true), time.Now()
			early, _ := c.upload(topic, 0, 0, 10, nil)
			c.commit(topic, 0, early)
			c.checkpoint()
			time.Sleep(time.Second)
			middle, key := c.upload(topic, 0, 10, 20, nil)
			late, _ := c.upload(topic, 0, 20, 50, nil)
			c.commit(topic, 0, middle, late)
			c.checkpoint()
			c.loseShards(func(s *checkpoint.Shard) bool {
				return slices.ContainsFunc(s.Partitions, func(p checkpoint.ShardPartition) bool { return p.End > 0 })
			})
			var start int64
			if gap {
				must(t, c.bucket.Delete(t.Context(), key))
				start = 20
			}
			p := c.plan(restore.Options{Salvage: true, At: first}).Topics[0].Partitions[0]
			if p.Start != start || p.Incomplete != gap || (len(p.Damaged) > 0) != gap {
				t.Errorf("gap %t: %+v", gap, p)
			}
		})
	}
}

func TestSalvageListsTheOffsetsOfMissingOldestSegments(t *testing.T) {
	for _, start := range []int64{0, 4, 10} {
		c := newCluster(t)
		topic := c.topic("t", 20, true)
		topic.Partitions[0].Tier.Start = start
		first, key := c.upload(topic, 0, 0, 10, nil)
		c.commit(topic, 0, first)
		c.checkpoint()
		second, _ := c.upload(topic, 0, 10, 20, nil)
		c.commit(topic, 0, second)
		c.checkpoint()
		c.loseShards(func(s *checkpoint.Shard) bool {
			return slices.ContainsFunc(s.Partitions, func(p checkpoint.ShardPartition) bool { return p.End > 0 })
		})
		must(t, c.bucket.Delete(t.Context(), key))
		var want []restore.Range
		if start < 10 {
			want = []restore.Range{{Start: start, End: 10}}
		}
		plan := c.plan(restore.Options{Salvage: true})
		if offsets, _ := plan.Loss(plan); offsets != 10-start || !slices.Equal(plan.LostRanges(&plan.Topics[0], 0), want) {
			t.Errorf("log start offset %d: lost %d offsets, %v", start, offsets, plan.LostRanges(&plan.Topics[0], 0))
		}
	}
}

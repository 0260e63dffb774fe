package checkpoint

import (
	"math/bits"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestShardCount(t *testing.T) {
	for name, c := range map[string]struct {
		current    uint32
		partitions int
		want       uint32
	}{
		"a small cluster has the lowest number": {64, 32, 64},
		"it doubles below two for a partition":  {64, 33, 128},
		"it grows in one step":                  {64, 1250, 4096},
		"it stays while half would do":          {4096, 513, 4096},
		"it shrinks when a quarter would do":    {4096, 512, 1024},
		"it has a limit":                        {64, 1_000_000, maxTopicShards},
	} {
		if got := shardCount(c.current, topicShards, c.partitions); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

// withRandomIDs is inBubble with enough ids for many shards.
func withRandomIDs(t *testing.T, body func(t *testing.T, w *world)) {
	inBubble(t, func(t *testing.T, w *world) {
		w.prepare = func(writer *Writer) { writer.options.NewID = kafka.NewUUID }
		body(t, w)
	})
}

// uploadedTopic creates a topic with one remote segment in each partition.
func (w *world) uploadedTopic(first byte, name string, partitions int) *image.Topic {
	topic := w.createTopic(first, name, partitions)
	for i := range int32(partitions) {
		w.commit(topic, i, entry(0, 10, 0))
	}
	return topic
}

func (w *world) dropTopic(topic *image.Topic) {
	w.change(func(img *image.Image) (*image.Image, image.Delta) {
		return img.WithoutTopic(topic), image.Delta{TopicsDeleted: []*image.Topic{topic}}
	})
}

// expectSpread checks the newest checkpoint. The partitions of a test always reach the upper half of the shards.
func (w *world) expectSpread(shards, partitions int) {
	w.t.Helper()
	read, highest, found := w.read(), uint32(0), 0
	for _, ref := range read.Root.shards {
		if ref.kind == shardOfTopics {
			highest = max(highest, ref.number)
		}
	}
	for _, topic := range read.Topics {
		for i, p := range topic.Partitions {
			if slices.Equal(p.Items, w.meta.items[kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}]) {
				found++
			}
		}
	}
	if got := 1 << bits.Len32(highest); got != shards || found != partitions || len(read.Damaged) > 0 {
		w.t.Fatalf("%d current partitions in %d shards, want %d in %d; damage: %v", found, got, partitions, shards, read.Damaged)
	}
}

func (w *world) shardsPut() (count int) {
	for _, key := range w.puts {
		if strings.HasSuffix(key, shardSuffix) {
			count++
		}
	}
	w.puts = nil
	return count
}

func TestShardsFollowThePartitions(t *testing.T) {
	withRandomIDs(t, func(t *testing.T, w *world) {
		small := w.uploadedTopic(1, "a", 12)
		w.createTopic(4, "empty", 1000)
		w.begin()
		w.expectSpread(64, 1012)

		medium, large := w.uploadedTopic(2, "b", 38), w.uploadedTopic(3, "c", 50)
		w.pass(w.interval)
		w.expectSpread(256, 1100)

		w.dropTopic(large)
		w.pass(w.interval)
		w.expectSpread(256, 1050)
		w.end()
		w.puts = nil
		w.begin()
		w.commit(medium, 7, entry(10, 20, 0))
		w.pass(w.interval)
		w.expectSpread(256, 1050)
		if w.shardsPut() != 1 {
			t.Error("a restart and an upload did not write exactly one shard")
		}

		w.dropTopic(medium)
		for i := range int64(kept + 1) {
			w.commit(small, 0, entry(10+10*i, 20+10*i, 0))
			w.pass(w.interval)
			w.expectSpread(64, 1012)
		}
		if left, used := len(w.keys(shardPrefix(ours))), len(named(w.writer.roots)); left != used || left > 64+2*kept {
			t.Errorf("%d shards are left, of which %d are used", left, used)
		}
	})
}

func TestAChangeOfTheShardCountSurvivesFailures(t *testing.T) {
	for name, fail := range map[string]func(w *world){
		"of a shard": func(w *world) {
			w.fail(func(call objectstoretest.Call) bool {
				return call.Operation == objectstore.OpPut && strings.HasSuffix(call.Key, "0"+shardSuffix)
			})
		},
		"of the root": func(w *world) {
			w.fail(func(call objectstoretest.Call) bool {
				return call.Operation == objectstore.OpPut && strings.HasSuffix(call.Key, rootSuffix)
			})
		},
		"of its record": func(w *world) { w.meta.propose = errBroken },
	} {
		for _, then := range []string{"retry", "restart", "shrink"} {
			t.Run(name+", "+then, func(t *testing.T) {
				withRandomIDs(t, func(t *testing.T, w *world) {
					w.uploadedTopic(1, "a", 25)
					w.begin()
					added := w.uploadedTopic(2, "b", 150)
					fail(w)
					w.pass(w.interval)
					shards, partitions := 512, 175
					switch then {
					case "restart":
						w.end()
					case "shrink":
						w.dropTopic(added)
						shards, partitions = 64, 25
					}
					w.fail(nil)
					w.meta.propose = nil
					if then == "restart" {
						w.begin()
					}
					w.pass(w.interval)
					w.expectSpread(shards, partitions)
				})
			})
		}
	}
}

func TestALostShardIsSalvagedAndRepairedAfterAChangeOfTheShardCount(t *testing.T) {
	withRandomIDs(t, func(t *testing.T, w *world) {
		topic := w.uploadedTopic(1, "a", 25)
		w.begin()
		w.uploadedTopic(2, "b", 50)
		w.pass(w.interval)
		ref := w.read().Root.refs()[shardOfTopic(topic.ID, 256)]
		must(t, w.bucket.Delete(t.Context(), ref.key(ours)))
		saved, err := Salvage(t.Context(), w.bucket, ours)
		must(t, err)
		if len(saved.Topics) != 2 || saved.Topics[0].Name != "a" || len(saved.Topics[0].Partitions) != 25 ||
			len(saved.Topics[1].Partitions) != 50 || len(saved.LostShards) == 0 {
			t.Errorf("salvaged %d topics: %v", len(saved.Topics), saved.LostShards)
		}
		w.puts = nil
		w.pass(checkInterval)
		w.expectSpread(256, 75)
		if w.shardsPut() != 1 {
			t.Error("the repair did not write exactly one shard")
		}
	})
}

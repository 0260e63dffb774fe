package checkpoint

import (
	"encoding/binary"
	"hash/crc32"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/segment"
)

// putVersion2 stores a version 2 checkpoint: one shard with a topic "old" of one partition, and one with the groups.
// It returns the keys of its objects.
func (w *world) putVersion2(groups ...Group) (keys []string) {
	w.t.Helper()
	header := func(kind shardKind, number byte) []byte { return append([]byte{byte(kind), number}, ours[:]...) }
	topic := id(0x70)
	topics := command.AppendString(append(append(header(shardOfTopics, 3), 1), topic[:]...), "old")
	topics = append(command.AppendUUIDs(command.AppendConfigs(topics, nil), nil), 1, 1)
	topics = append(command.AppendPartition(topics, kafka.TopicIDPartition{ID: topic}), 0, 0)
	root := &Root{ClusterID: ours, ID: kafka.UUID{15: 1}}
	contents := append(append(ours[:], 0), root.ID[:]...)
	contents = append(binary.AppendVarint(contents, time.Now().UnixMilli()), 0, 0, 0, 2) // no settings, two shards
	for i, data := range [][]byte{topics, (&shard{groups: groups}).appendGroups(header(shardOfGroups, 15))} {
		object := seal(segment.KindShard, versionOfLevel0, data)
		ref := shardRef{
			shardID: shardID{shardKind(data[0]), uint32(data[1])}, id: id(0x71 + byte(i)), bytes: int64(len(object)),
			checksum: crc32.Checksum(object, castagnoli), digest: digestOf(data),
		}
		put(w.t, w.bucket, ref.key(ours), object)
		contents, keys = ref.append(contents), append(keys, ref.key(ours))
	}
	put(w.t, w.bucket, root.Key(), seal(segment.KindCheckpoint, versionOfLevel0, contents))
	return append(keys, root.Key())
}

func TestAVersion2CheckpointIsContinuedAndThenDeleted(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		old := w.putVersion2(Group{Name: "g", Offsets: []Offset{{Topic: "t", Offset: 1}}})
		if read := w.read(); len(read.Topics) != 1 || read.Topics[0].Name != "old" {
			t.Fatalf("the topics are %+v", read.Topics)
		}
		topic := w.createTopic(0x20, "events", 1)
		w.meta.loading = true
		w.begin()
		read := w.read()
		if read.Root.FeatureLevel != feature.Lowest || len(read.Topics) != 1 || read.Topics[0].Name != "events" {
			t.Errorf("the first checkpoint is %+v with %+v", read.Root, read.Topics)
		}
		w.expectCommitted("g=1") // until the coordinator has loaded its partition
		w.commitOffsets(2, "g")
		w.meta.loading = false
		for i := range int64(kept + 1) {
			w.commit(topic, 0, entry(10*i, 10*i+10, 0))
			w.pass(w.interval)
		}
		w.expectCommitted("g=2")
		for _, key := range w.keys(ours.Hex()) {
			if slices.Contains(old, key) {
				t.Errorf("%s is left", key)
			}
		}
	})
}

// The shard of all groups supplies the offsets of the journals that have no shard yet, and of those only.
func TestAVersion2ShardOfGroupsStaysWhileAJournalIsAway(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		configs, offsets := map[string]string{"x": "y"}, []Offset{{Topic: "t", Offset: 1}}
		w.putVersion2(Group{Name: odd, Configs: configs, Offsets: offsets}, Group{Name: even, Offsets: offsets},
			Group{Name: "d", Configs: configs, Offsets: offsets}) // in the journal of even
		w.expectCommitted("a=1 a:x=y b=1 d=1 d:x=y")
		w.coordinate(1, 2)
		w.commitOffsets(2, even)
		w.setGroupConfig(odd, configs)
		w.begin()
		w.expectCommitted("a=1 a:x=y b=2")
		other := w.another(2, 1)
		defer other.end()
		w.followed(other)
		other.begin() // without any group
		w.pass(2 * w.interval)
		w.expectCommitted("a:x=y b=2")
		for _, ref := range w.writer.newest().shards {
			if ref.kind == shardOfGroups {
				t.Errorf("shard %d of all groups is left", ref.number)
			}
		}
	})
}

func TestAnUndoTakesTheLargestMarginWhileTheNewestCheckpointHasNoWatermarks(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.putVersion2()
		img := image.Empty().With(func(next *image.Image) { next.ClusterID = ours })
		ceilings := UndoCeilings{Bucket: w.bucket, Logger: slog.New(slog.DiscardHandler)}
		if got := ceilings.Of(t.Context(), img, lossyTopic(), nil)[1]; got != 100+MaxMargin {
			t.Errorf("the ceiling is %d, want %d", got, 100+MaxMargin)
		}
	})
}

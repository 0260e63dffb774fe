package checkpoint

import (
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/testing/golden"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/segment"
)

// sampleRoot is a root as it is written at a feature level.
func sampleRoot(level int16) *Root {
	return &Root{
		ClusterID: ours, Index: 77, ID: id(1), WrittenAt: 1_700_000_000_000, NextProducerID: 5000,
		BrokerConfigs: map[string]string{"log.retention.ms": "9"},
		SingleBrokerConfigs: map[string]map[string]string{
			"1": {"log.retention.ms": "8", "log.cleaner.threads": "2"}, "2": {"log.retention.ms": "7"},
		},
		shards: []shardRef{{
			shardID: shardID{shardOfTopics, 3}, id: id(2), bytes: 500, checksum: 0xfedcba98, digest: id(9),
		}},
		FeatureLevel: level,
	}
}

func sampleShards() []*shard {
	return []*shard{{
		shardID: shardID{shardOfTopics, 3},
		topics: []topicRecord{{topic: Topic{
			ID: id(0x20), Name: "events", Configs: map[string]string{"a": "b"}, Origins: []kafka.UUID{theirs, ours},
		}, partitions: 2}},
		partitions: []partitionRecord{
			{tp: kafka.TopicIDPartition{ID: id(0x20)}, partition: Partition{LeaderEpoch: 4}},
			{tp: kafka.TopicIDPartition{ID: id(0x20), Partition: 1}, partition: Partition{
				LeaderEpoch: 5, Tiered: true, Start: 12, End: 30, Version: 9, Segments: 2, Bytes: 2400,
				Items: []command.Item{entry(10, 20, 0), entry(20, 30, 2).WithOrigin(1)},
			}},
		},
	}, {
		shardID: shardID{shardOfGroups, 15},
		groups: []Group{{Name: "g", Configs: map[string]string{"x": "y"}, Offsets: []Offset{
			{Topic: "events", TopicID: id(0x20), Partition: 1, Offset: 25, LeaderEpoch: 2, Metadata: "m"},
			{Topic: "events", Partition: 2, Offset: 3, LeaderEpoch: -1, ExpiresAt: 1_700_000_000_001},
		}}},
	}}
}

// sampleOffsets are shards that there are from version 3 on.
func sampleOffsets() []*shard {
	return []*shard{{
		shardID: shardID{shardOfOffsets, 3}, journals: 50,
		groups: []Group{{Name: "g", Offsets: []Offset{
			{Topic: "events", TopicID: id(0x20), Partition: 1, Offset: 25, LeaderEpoch: 2, Metadata: "m"},
			{Topic: "events", Partition: 2, Offset: 3, LeaderEpoch: -1, ExpiresAt: 1_700_000_000_001},
		}}},
	}, {
		shardID: shardID{kind: shardOfGroupConfigs},
		groups:  []Group{{Name: "g", Configs: map[string]string{"x": "y"}}},
	}}
}

// TestTheFormatIsForEver keeps what was ever written readable: if it fails, the format has changed and needs a new
// version.
func TestTheFormatIsForEver(t *testing.T) {
	since3 := append(sampleShards()[:1], sampleOffsets()...)
	since3[0].topics[0].topic.ReplicationFactor = 3
	guarded := sampleRoot(0)
	guarded.shards[0].kind = shardOfAccess
	hiding := sampleShards()[:1]
	for i := range hiding[0].partitions {
		if p := &hiding[0].partitions[i].partition; p.Tiered {
			p.Undo.Hidden[0].End, p.Undo.Hidden[0].DueMs, p.Undo.CleanAfterMs = p.Start+1, 900, -1
		}
	}
	keeping := sampleShards()[:1]
	kept := &keeping[0].partitions[1].partition
	kept.Undo.Hidden[0].End, kept.Undo.ForTable, kept.Undo.TableFrom = kept.Start+2, true, kept.Start+1
	static, marked := sampleRoot(9), sampleShards()[:1]
	static.StaticConfigs = map[string]string{"log.retention.ms": "-1"}
	marked[0].partitions[1].partition.Ceiling = 1_000_030
	marked = append(marked, &shard{shardID: shardID{kind: shardOfWatermarks}, marks: []mark{{
		kafka.TopicIDPartition{ID: id(0x20), Partition: 1}, 5, Watermark{true, 40, 2_000_000, 1_700_000_000_000, 30},
	}}})
	addressed := sampleRoot(10)
	addressed.Addresses = []Address{{1, "INSIDE", "PLAINTEXT", "::1", 9092}, {2, "OUTSIDE", "SASL_SSL", "two", 9094}}
	inheriting := []*shard{{shardID: shardID{kind: shardOfInheritance}, inheritance: command.Inherit{
		Predecessors: []kafka.UUID{id(0x30)},
		Deletions:    []command.FinalDeletion{{ID: id(0x40), Name: "gone", Partitions: 2, Origins: []kafka.UUID{id(0x30), ours}}},
	}}}
	for version, want := range map[int]struct {
		root   *Root
		shards []*shard
	}{
		2: {sampleRoot(0), sampleShards()}, 3: {sampleRoot(1), since3}, 4: {guarded, []*shard{sampleAccess()}},
		5: {sampleRoot(3), hiding}, 6: {static, marked}, 7: {addressed, marked}, 8: {sampleRoot(11), inheriting},
		9: {sampleRoot(12), keeping},
	} {
		// Objects whose layout has changed since their version are only read. All others are encoded again.
		objects := goldenObjects(t, version)
		expectObjects(t, objects, want.root, want.shards)
		if version >= versionOfLevel10 {
			objects[0] = seal(segment.KindCheckpoint, version, want.root.append(nil))
		}
		for i, s := range want.shards {
			if s.kind > shardOfGroups || version >= versionOfLevel9 {
				objects[1+i] = seal(segment.KindShard, version, s.append(nil, ours))
			}
		}
		var text strings.Builder
		for _, object := range objects {
			text.WriteString(hex.EncodeToString(object) + "\n")
		}
		golden.Check(t, fmt.Sprintf("testdata/checkpoint-v%d.golden", version), text.String())
	}
}

// goldenObjects returns the root and the shards in the golden file of a format version.
func goldenObjects(t testing.TB, version int) (objects [][]byte) {
	t.Helper()
	stored, err := os.ReadFile(fmt.Sprintf("testdata/checkpoint-v%d.golden", version))
	must(t, err)
	for line := range strings.FieldsSeq(string(stored)) {
		object, err := hex.DecodeString(line)
		must(t, err)
		objects = append(objects, object)
	}
	return objects
}

// TestTheFirstVersionIsRead: it knew neither settings of single brokers nor when offsets expire.
func TestTheFirstVersionIsRead(t *testing.T) {
	root, shards := sampleRoot(0), sampleShards()
	root.SingleBrokerConfigs = nil
	groups := shards[1].groups
	groups[0].Offsets = groups[0].Offsets[:1]
	expectObjects(t, goldenObjects(t, oldestVersion), root, shards)
}

// expectObjects reads a root and the shards behind it.
func expectObjects(t *testing.T, objects [][]byte, wantRoot *Root, wantShards []*shard) {
	t.Helper()
	for i, data := range objects {
		if i == 0 {
			root, err := parseRoot(data)
			must(t, err)
			if diff := cmp.Diff(wantRoot, root, cmp.AllowUnexported(Root{}, shardRef{}, shardID{})); diff != "" {
				t.Errorf("the root reads back differently (-want +got):\n%s", diff)
			}
			continue
		}
		want := wantShards[i-1]
		got, err := parseShard(data, ours, want.shardID)
		must(t, err)
		if diff := cmp.Diff(want, got, cmp.AllowUnexported(shard{}, shardID{}, topicRecord{}, partitionRecord{},
			Checkpoint{}, mark{})); diff != "" {
			t.Errorf("shard %d reads back differently (-want +got):\n%s", i, diff)
		}
	}
}

// TestTheSpreadIsForEver: a record that moved to another shard would be in two, or in none.
func TestTheSpreadIsForEver(t *testing.T) {
	tp := kafka.TopicIDPartition{ID: id(0x20), Partition: 3}
	got := []uint32{shardOfTopic(tp.ID, topicShards).number, shardOfPartition(tp, topicShards).number}
	if diff := cmp.Diff([]uint32{53, 12}, got); diff != "" {
		t.Errorf("shards (-want +got):\n%s", diff)
	}
}

func TestADamagedCheckpointIsPassedOver(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		topic := w.createTopic(0x20, "events", 1)
		w.begin()
		w.commit(topic, 0, entry(0, 10, 0))
		w.pass(w.interval + time.Second)
		w.commit(topic, 0, entry(10, 20, 0))
		w.pass(w.interval + time.Second)
		newest := w.writer.newest()
		whole := w.bucket.Clone()
		keys := []string{newest.Key()}
		for i := range newest.shards {
			if ref := &newest.shards[i]; ref.shardID == shardOfPartition(kafka.TopicIDPartition{ID: topic.ID}, topicShards) {
				keys = append(keys, ref.key(ours))
			}
		}
		for _, key := range keys {
			good := object(t, whole, key)
			damages := [][]byte{nil, good[:len(good)-1], []byte("<html>")}
			for i := 0; i < len(good); i += 7 {
				bad := append([]byte(nil), good...)
				bad[i] ^= 0x40
				damages = append(damages, bad)
			}
			for i, bad := range damages {
				if bad == nil {
					must(t, w.bucket.Delete(t.Context(), key))
				} else {
					put(t, w.bucket, key, bad)
				}
				read := w.read()
				end := read.Topics[0].Partitions[0].End
				if missing := bad == nil && key == newest.Key(); missing && end == 10 {
					continue // nobody can know that it was there
				}
				if end != 10 || len(read.Damaged) != 1 || !strings.Contains(read.Damaged[0], key) {
					t.Errorf("%s, damage %d: end %d, damaged %v", key, i, end, read.Damaged)
				}
			}
			put(t, w.bucket, key, good)
		}
		if read := w.read(); read.Topics[0].Partitions[0].End != 20 || read.Damaged != nil {
			t.Errorf("mended: %+v", read)
		}
		for _, key := range w.keys(rootPrefix(ours)) {
			put(t, w.bucket, key, []byte("damage"))
		}
		if _, err := Read(t.Context(), w.bucket, ours); !errors.Is(err, ErrNone) || !strings.Contains(err.Error(), "is corrupt") {
			t.Errorf("all damaged: %v", err)
		}
	})
}

func TestClustersAreFoundWithoutListingTheirObjects(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		for _, key := range []string{ours.Hex() + "/a/b", ours.Hex() + "/z", theirs.Hex() + "/meta/x", "probe/1", "zz",
			strings.ToUpper(id(0xfa).Hex()) + "/x", third.Hex()} {
			put(t, w.bucket, key, []byte("x"))
		}
		got, err := Clusters(t.Context(), w.bucket)
		must(t, err)
		if diff := cmp.Diff([]kafka.UUID{ours, theirs}, got[:2]); diff != "" || len(got) > 3 {
			t.Errorf("clusters (-want +got):\n%s\n%v", diff, got)
		}
	})
}

func FuzzParse(f *testing.F) {
	for version := oldestVersion; version <= versionOfLevel12; version++ {
		for _, object := range goldenObjects(f, version) {
			f.Add(object[:len(object)-segment.TrailerSize], uint8(version))
		}
	}
	f.Fuzz(func(t *testing.T, contents []byte, version uint8) {
		if root, err := parseRoot(seal(segment.KindCheckpoint, int(version), contents[:len(contents):len(contents)])); err == nil {
			if again, err := parseRoot(seal(segment.KindCheckpoint, versionOfLevel12, root.append(nil))); err != nil {
				t.Errorf("%+v cannot be read back: %v", again, err)
			}
		}
		for _, id := range []shardID{{shardOfTopics, 3}, {shardOfGroups, 15}, {shardOfOffsets, 3}, {kind: shardOfGroupConfigs}, {shardOfAccess, 3}} {
			s, err := parseShard(seal(segment.KindShard, int(version), contents[:len(contents):len(contents)]), ours, id)
			if err == nil {
				_ = (&Checkpoint{}).join([]*shard{s})
			}
		}
	})
}

func TestSeveralCheckpointsAreReadWithOneRequestForEachShard(t *testing.T) {
	withRandomIDs(t, func(t *testing.T, w *world) {
		topic := w.uploadedTopic(1, "a", 300)
		w.begin()
		for i := range int32(kept) {
			w.commit(topic, i, entry(10, 20, 0))
			w.pass(w.interval)
		}
		var reads atomic.Int64
		counted := objectstoretest.NewFaulty(w.bucket, func(call objectstoretest.Call, _ objectstoretest.Fault) {
			if strings.HasSuffix(call.Key, shardSuffix) {
				reads.Add(1)
			}
		})
		listed, err := List(t.Context(), counted, ours)
		must(t, err)
		if len(listed) != kept || int(reads.Load()) != len(w.keys(shardPrefix(ours))) {
			t.Errorf("%d checkpoints took %d reads of %d shards", len(listed), reads.Load(), len(w.keys(shardPrefix(ours))))
		}

		var follower Follower
		_, err = follower.Newest(t.Context(), counted, ours)
		must(t, err)
		w.commit(topic, 100, entry(10, 20, 0))
		w.pass(w.interval)
		reads.Store(0)
		read, err := follower.Newest(t.Context(), counted, ours)
		must(t, err)
		if reads.Load() != 1 || read.Topics[0].Partitions[100].End != 20 || len(follower.shards) != len(read.Root.shards) {
			t.Errorf("a follower took %d reads, and keeps %d of %d shards", reads.Load(), len(follower.shards), len(read.Root.shards))
		}
	})
}

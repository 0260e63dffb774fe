package metastore

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

const deletedAt = 1_000_000

// deletedMachine has a topic of two partitions that was deleted at the elapsed time 1000, for 100 to 5000 ms.
func deletedMachine(t *testing.T) (*machine, *state.DB, command.NewTopic) {
	t.Helper()
	db := openState(t, vfs.NewMem())
	t.Cleanup(func() { closeState(t, db) })
	m, topic := newMachine(t, db), newTopic("t", 2)
	mustApply(t, m, registration(topic.Partitions[0].Replicas[0]))
	mustApply(t, m, command.CreateTopics{Topics: []command.NewTopic{topic}})
	mustApply(t, m, command.DeleteTopic{ID: topic.ID, ElapsedMs: 1000, DeletedAt: deletedAt, MinWaitMs: 100, MaxWaitMs: 5000})
	return m, db, topic
}

// lastUpload reserves an id and returns the commit of a segment with records of an age.
func lastUpload(t *testing.T, m *machine, partition int32, base, end, ageMs int64) command.CommitLastUpload {
	t.Helper()
	tp, upload := kafka.TopicIDPartition{ID: newTopic("t", 2).ID, Partition: partition}, id(fmt.Sprint("u", m.image.Index))
	mustApply(t, m, command.ReserveUploads{Partition: tp, LeaderEpoch: 1, UploadIDs: []kafka.UUID{upload}, DeadlineMs: 99_000})
	return command.CommitLastUpload{Partition: tp, Done: true, EndEpoch: 1, Entries: []command.SegmentEntry{{
		BaseOffset: base, EndOffset: end, LeaderEpoch: 1, UploadID: upload, DataBytes: 100, ObjectBytes: 110, TailBytes: 10,
		MinTimestamp: deletedAt - ageMs, MaxTimestamp: deletedAt, MaxTimestampOffset: base,
	}}}
}

func expectRejected(t *testing.T, m *machine, cmd command.Command, want kafka.Errno) {
	t.Helper()
	dump := func() []string {
		return slices.DeleteFunc(strings.Split(dumpReplicated(t, m.db), "\n"), func(line string) bool {
			return strings.HasPrefix(line, "a ") // the applied index
		})
	}
	before := dump()
	if _, err := apply(m, cmd); kafka.CodeOf(err) != want || !slices.Equal(dump(), before) {
		t.Errorf("%+v: %v, want %v and no change", cmd, err, want)
	}
}

func TestTheStateMachineDecidesBetweenUndoAndDrop(t *testing.T) {
	m, db, topic := deletedMachine(t)
	undo := func(at int64) command.UndoDeletion {
		return command.UndoDeletion{ID: topic.ID, Name: "t", Partitions: topic.Partitions, ElapsedMs: at}
	}
	expectRejected(t, m, undo(1000), kafka.PolicyViolation)
	expectRejected(t, m, command.DropDeleted{ID: topic.ID, ElapsedMs: 5999, IfDue: true}, kafka.PolicyViolation)
	first, late := lastUpload(t, m, 0, 0, 10, 20_000), lastUpload(t, m, 0, 10, 12, 0)
	expectRejected(t, m, late, kafka.CodeOf(command.ErrTierMoved))
	mustApply(t, m, first)
	expectRejected(t, m, late, kafka.CodeOf(command.ErrTierMoved))
	mustApply(t, m, lastUpload(t, m, 1, 0, 10, 0))

	expectRejected(t, m, undo(3000), kafka.UnknownTopicID)
	expectRejected(t, m, command.DropDeleted{ID: topic.ID, ElapsedMs: 2999, IfDue: true}, kafka.PolicyViolation)
	if marker, err := parseDeletedTopic(topic.ID, mustGet(t, db, topicKey(keyDeletedTopic, topic.ID))); err != nil || !marker.Kept {
		t.Errorf("before the drop, the marker is %+v, %v", marker, err)
	}
	mustApply(t, m, command.DropDeleted{ID: topic.ID, ElapsedMs: 3000, IfDue: true})
	expectRejected(t, m, undo(2999), kafka.UnknownTopicID)
	if marker, err := parseDeletedTopic(topic.ID, mustGet(t, db, topicKey(keyDeletedTopic, topic.ID))); err != nil ||
		marker.Kept || marker.Index != m.image.Index-1 {
		t.Errorf("after the drop, the marker is %+v, %v", marker, err)
	}
	expectLoaded(t, db, m.image)
	mustApply(t, m, command.TopicCollected{TopicID: topic.ID})
	for _, space := range []state.Space{state.SpaceMetadata, state.SpaceTier} {
		_ = db.Space(space).Scan(nil, func(key, _ []byte) error {
			if len(key) >= topicKeySize && kafka.UUID(key[1:topicKeySize]) == topic.ID {
				t.Errorf("key %q is left", key)
			}
			return nil
		})
	}
}

func mustGet(t *testing.T, db *state.DB, key []byte) []byte {
	t.Helper()
	value, err := db.Space(state.SpaceTier).Get(key)
	if err != nil {
		t.Fatal(err)
	}
	return value
}

func TestOffsetsThatAreSavedAfterAnUndoMoveBackToItsEnd(t *testing.T) {
	m, db, topic := deletedMachine(t)
	mustApply(t, m, lastUpload(t, m, 0, 0, 10, 20_000))
	mustApply(t, m, command.UndoDeletion{ID: topic.ID, Name: "other", Partitions: topic.Partitions, AcceptLoss: true})
	mustApply(t, m, command.SaveOffsets{
		TopicID: topic.ID, Groups: []command.SavedGroup{{Name: "g", Offsets: []command.SavedOffset{{Offset: 15}}}},
	})
	offsets, err := parseSavedOffsets(mustGet(t, db, savedOffsetsKey(topic.ID, "g")))
	if err != nil || !slices.Equal(offsets, []command.SavedOffset{{Offset: 10, LeaderEpoch: kafka.NoLeaderEpoch}}) {
		t.Errorf("the saved offsets are %+v, %v", offsets, err)
	}
}

func TestADeletedTopicKeepsItsEncoding(t *testing.T) {
	m, db, topic := deletedMachine(t)
	upload := lastUpload(t, m, 0, 0, 10, 20_000)
	upload.Unsure, upload.Aborted = true, 2
	mustApply(t, m, upload)
	for _, offsets := range [][]command.SavedOffset{{{Offset: 1}, {Partition: 1, Offset: 7, Metadata: "m"}}, {{Offset: 9}}} {
		mustApply(t, m, command.SaveOffsets{TopicID: topic.ID, Groups: []command.SavedGroup{{Name: "g", Offsets: offsets}}})
	}
	loaded, err := loadImage(db)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(slices.Collect(m.image.DeletedTopics()), slices.Collect(loaded.DeletedTopics())); diff != "" ||
		loaded.TopicCount() != 0 {
		t.Errorf("%d topics are loaded, and the deleted one differs:\n%s", loaded.TopicCount(), diff)
	}
	text := dumpReplicated(t, db)

	mustApply(t, m, command.UndoDeletion{ID: topic.ID, Name: "other", Partitions: topic.Partitions, AcceptLoss: true})
	if loaded, err = loadImage(db); err != nil {
		t.Fatal(err)
	}
	back, _ := m.image.Topic("other")
	if again, _ := loaded.Topic("other"); cmp.Diff(back, again) != "" || back.FirstEpoch != 2 || back.FormerNames[0] != "t" {
		t.Errorf("the topic is %+v, and is loaded as %+v", back, again)
	}
	offsets, err := parseSavedOffsets(mustGet(t, db, savedOffsetsKey(topic.ID, "g")))
	want := []command.SavedOffset{{Offset: 9}, {Partition: 1, LeaderEpoch: kafka.NoLeaderEpoch, Metadata: "m"}}
	if err != nil || !slices.Equal(offsets, want) {
		t.Errorf("the saved offsets are %+v, %v", offsets, err)
	}
	text += "\n" + dumpReplicated(t, db)
	path := filepath.Join("testdata", "state-deleted.golden")
	if rewriting() {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	golden, err := os.ReadFile(path)
	if diff := cmp.Diff(string(golden), text); err != nil || diff != "" {
		t.Errorf("the encoding has changed (-golden +now): %v\n%s", err, diff)
	}
}

func TestDeletedTopicsWaitAsLongAsHiddenRecords(t *testing.T) {
	deleted := &image.DeletedTopic{DeletedAt: deletedAt, MinWaitMs: 100, MaxWaitMs: 5000}
	for _, timestamp := range []int64{-1, 0, deletedAt - 20_000, deletedAt - 10, 2 * deletedAt} {
		want := settings.Undo{MinMs: 100, MaxMs: 5000}.WaitMs(deletedAt, timestamp)
		if got := max(waitFor(deleted, timestamp), deleted.MinWaitMs); got != want {
			t.Errorf("a record of %d waits %d ms, want %d", timestamp, got, want)
		}
	}
}

package command

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/kafka"
)

func deletedSamples() []Command {
	topic := kafka.TopicID{1, 2, 3}
	return []Command{
		DeleteTopic{ID: topic, ElapsedMs: 5, Keep: true, DeletedAt: 1_700_000_000_000, MinWaitMs: 900, MaxWaitMs: 9000},
		CommitLastUpload{
			Partition: kafka.TopicIDPartition{ID: topic, Partition: 4}, Start: 3, EndEpoch: 8, ElapsedMs: 6, Done: true, Aborted: 2,
			Entries: []SegmentEntry{
				{BaseOffset: 3, EndOffset: 10, UploadID: kafka.UUID{9}, DataBytes: 100, ObjectBytes: 110, TailBytes: 10},
			},
		},
		UndoDeletion{ID: topic, Name: "t", ElapsedMs: 7, AcceptLoss: true, Partitions: []NewPartition{
			{Replicas: []kafka.BrokerID{2}, Directories: []kafka.UUID{{7}}},
		}},
		DropDeleted{ID: topic, ElapsedMs: 8, IfDue: true},
		SaveOffsets{TopicID: topic, Groups: []SavedGroup{
			{Name: "done"}, {Name: "g", Offsets: []SavedOffset{{Partition: 1, Offset: 2, LeaderEpoch: 3, Metadata: "m", ExpiresAt: 4}}},
		}},
	}
}

func TestTheCommandsOfDeletedTopicsKeepTheirEncoding(t *testing.T) {
	commands := deletedSamples()
	var names []string
	var encoded [][]byte
	for _, cmd := range commands {
		names, encoded = append(names, cmd.Type().String()), append(encoded, Encode(cmd))
	}
	for i, stored := range checkGolden(t, "deleted.golden", names, encoded) {
		got, err := Decode(stored)
		if diff := cmp.Diff(commands[i], got); err != nil || diff != "" {
			t.Errorf("it reads back differently (-want +got): %v\n%s", err, diff)
		}
	}
}

func TestManySavedOffsetsAreSplit(t *testing.T) {
	large := SavedGroup{Name: "large"}
	for partition := range int32(1000) {
		large.Offsets = append(large.Offsets, SavedOffset{Partition: partition, Metadata: strings.Repeat("m", 4000)})
	}
	var names []string
	var offsets []SavedOffset
	for _, cmd := range SplitSaveOffsets(kafka.TopicID{1}, []SavedGroup{{Name: "forgotten"}, large}) {
		if size := len(Encode(cmd)); size > maxSavedBytes+5000 {
			t.Errorf("a command has %d bytes", size)
		}
		for _, group := range cmd.Groups {
			names, offsets = append(names, group.Name), append(offsets, group.Offsets...)
			if group.Name == "large" && len(group.Offsets) == 0 {
				t.Error("a command forgets the large group")
			}
		}
	}
	if !slices.Equal(offsets, large.Offsets) || !slices.Equal(slices.Compact(names), []string{"forgotten", "large"}) {
		t.Errorf("the commands have %d offsets of %v", len(offsets), names)
	}
}

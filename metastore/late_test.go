package metastore

import (
	"testing"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
)

// undoneMachine has a topic with one remote segment in partition 0, which was deleted and brought back.
func undoneMachine(t *testing.T) (*machine, command.NewTopic, command.SegmentEntry) {
	t.Helper()
	m, _, topic := deletedMachine(t)
	upload := lastUpload(t, m, 0, 0, 10, 0)
	mustApply(t, m, upload)
	mustApply(t, m, command.UndoDeletion{ID: topic.ID, Name: "t", AcceptLoss: true, Partitions: topic.Partitions})
	mustApply(t, m, command.SetFeatureLevel{Name: command.Feature, Level: feature.Lowest})
	return m, topic, upload.Entries[0]
}

func TestADeletionFromBeforeAnUndoIsRejected(t *testing.T) {
	m, topic, _ := undoneMachine(t)
	expectRejected(t, m, command.DeleteTopic{ID: topic.ID, Fence: 1}, kafka.NotController)
	undone, _ := m.image.TopicByID(topic.ID)
	mustApply(t, m, command.DeleteTopic{ID: topic.ID, Fence: undone.FirstEpoch + 1})
}

// Legal hold and a compaction that is uploading its result: the compaction does not commit.
func TestAHoldRejectsACompactionButNotAMerge(t *testing.T) {
	m, topic, old := undoneMachine(t)
	tp := kafka.TopicIDPartition{ID: topic.ID}
	partition, _ := m.image.PartitionByID(tp)
	rewritten := old
	rewritten.UploadID = id("rewritten")
	uploads := []kafka.UUID{rewritten.UploadID}
	mustApply(t, m, command.OpenTier{Partition: tp, LeaderEpoch: partition.Epoch})
	mustApply(t, m, command.ReserveUploads{
		Partition: tp, LeaderEpoch: partition.Epoch, UploadIDs: uploads, DeadlineMs: 99_000, Rewrite: true,
	})
	mustApply(t, m, command.AlterConfigs{
		Resource: command.ResourceTopic, Name: "t", Ops: []command.ConfigOp{{Name: settings.Hold, Value: new("true")}},
	})
	partition, _ = m.image.PartitionByID(tp)
	replace := command.ReplaceRange{
		Partition: tp, LeaderEpoch: partition.Epoch, Version: partition.Tier.Version, Removed: []kafka.UUID{old.UploadID},
		Added: []command.Item{rewritten}, Consumed: uploads, Compacted: true,
	}
	expectRejected(t, m, replace, kafka.PolicyViolation)
	replace.Compacted = false
	mustApply(t, m, replace)
}

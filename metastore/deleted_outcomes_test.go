package metastore

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

func TestADeletedTopicKeepsEachProducersFirstOutcomeUntilItsUndo(t *testing.T) {
	m, db, topic := deletedMachine(t)
	index := m.image.Index
	want := []image.Outcome{{ProducerID: 3, Epoch: 1}, {ProducerID: 300, Epoch: 2, Bumped: true, Committed: true}}
	for _, outcome := range []image.Outcome{want[1], want[0], {ProducerID: 3, Epoch: 1, Committed: true}} {
		mustApply(t, m, command.SaveOutcome{TopicID: topic.ID, Deletion: index, Outcome: outcome})
	}
	mustApply(t, m, command.SaveOutcome{TopicID: topic.ID, Deletion: index - 1, Outcome: image.Outcome{ProducerID: 5}})
	mustApply(t, m, lastUpload(t, m, 0, 0, 10, 0))
	if deleted, _ := m.image.Deleted(topic.ID); !slices.Equal(deleted.Outcomes, want) {
		t.Errorf("the outcomes are %+v", deleted.Outcomes)
	}
	stored := mustGet(t, db, binary.BigEndian.AppendUint64(topicKey('m', topic.ID), 300))
	if got := fmt.Sprintf("%x", stored); got != "01d804040101" {
		t.Errorf("an outcome is stored as %s", got)
	}
	expectLoaded(t, db, m.image)

	mustApply(t, m, command.UndoDeletion{ID: topic.ID, Name: "t", Partitions: topic.Partitions, AcceptLoss: true})
	mustApply(t, m, command.DeleteTopic{ID: topic.ID, ElapsedMs: 1000, DeletedAt: deletedAt, MinWaitMs: 100, MaxWaitMs: 5000})
	expectLoaded(t, db, m.image)
}

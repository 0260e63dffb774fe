package metastore

import (
	"errors"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// erasureOrder returns the nth order for topic t, which has one empty partition.
func erasureOrder(n int) command.StartErasure {
	return command.StartErasure{Erasure: image.Erasure{
		ID: kafka.UUID{1, byte(n >> 8), byte(n)}, TopicID: id("t"), OrderedAt: int64(n),
		Partitions: make([]image.ErasedPartition, 1),
	}}
}

func TestErasuresAreBoundedAndOnlyFinishedOnesAreForgotten(t *testing.T) {
	db := openState(t, vfs.NewMem())
	defer closeState(t, db)
	m, topic := newMachine(t, db), newTopic("t", 1)
	topic.Configs = map[string]string{"remote.storage.enable": "true"}
	for _, cmd := range append(FirstCommands(kafka.UUID{1}, feature.Lowest), registration(1)) {
		mustApply(t, m, cmd)
	}
	mustApply(t, m, command.CreateTopics{Topics: []command.NewTopic{topic}})
	for n := range command.MaxRunningErasures {
		mustApply(t, m, erasureOrder(n))
	}
	mustApply(t, m, erasureOrder(0)) // a retry is not a further erasure
	for n := command.MaxRunningErasures; n <= command.KeptErasures; n++ {
		if _, err := apply(m, erasureOrder(n)); !errors.Is(err, kafka.PolicyViolation) {
			t.Fatalf("order %d, above the limit: %v", n, err)
		}
		last := erasureOrder(n - 1).Erasure.ID
		for stage := range image.ErasureDone {
			mustApply(t, m, command.ReportErasure{ID: last, Stage: stage, Node: 1, ConfirmedAt: 1})
			mustApply(t, m, command.AdvanceErasure{ID: last, Stage: stage})
		}
		mustApply(t, m, erasureOrder(n))
	}
	_, found := m.image.Erasure(erasureOrder(command.MaxRunningErasures - 1).Erasure.ID)
	if found || len(m.image.Erasures) != command.KeptErasures {
		t.Errorf("%d erasures are kept, the oldest finished one among them: %t", len(m.image.Erasures), found)
	}
	if diff := cmp.Diff(m.image.Erasures, newMachine(t, db).image.Erasures, cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("the database differs from the image (-image +database):\n%s", diff)
	}
}

func TestTheErasureOfAnAttachedTopicIsRejected(t *testing.T) {
	db := openState(t, vfs.NewMem())
	defer closeState(t, db)
	m, source := newMachine(t, db), kafka.UUID{2}
	for _, cmd := range append(FirstCommands(kafka.UUID{1}, feature.Lowest), registration(1)) {
		mustApply(t, m, cmd)
	}
	mustApply(t, m, command.Attach{Cluster: source})
	mustApply(t, m, command.FollowSource{
		Cluster: source, Revision: m.image.Attachments()[0].Revision, Topics: []command.AttachedTopic{{
			ID: id("t"), Name: "t", Origins: []kafka.UUID{source}, Partitions: 1, Brokers: []kafka.BrokerID{1},
		}},
	})
	_, err := apply(m, erasureOrder(0))
	if !errors.Is(err, kafka.PolicyViolation) || !strings.Contains(err.Error(), source.Hex()) {
		t.Errorf("the order returns %v", err)
	}
}

package metastore

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
)

// The leader has acknowledged from memory, and loses power before it learns that it must wait for its disk.
func TestLeaderIsNotTrustedAloneUntilItHasAppliedTheLevelOfTheJournal(t *testing.T) {
	db := openState(t, vfs.NewMem())
	defer closeState(t, db)
	m := newMachine(t, db)
	mustApply(t, m, command.InitCluster{ClusterID: id("cluster")})
	mustApply(t, m, command.AlterVoters{First: true, Add: []command.Voter{{ID: 9, Address: "n9:9093"}}})
	mustApply(t, m, command.SetFeatureLevel{Name: feature.Name, Level: feature.Journal - 1})
	sessions := controller.NewSessions(m.image, 9, 9000, 0, kafka.NoBroker, 0)
	register := func(broker kafka.BrokerID, boot string) {
		admitted, err := controller.Admit(m.image, sessions, 0, controller.Registration{
			ID: broker, Incarnation: id(boot), Boot: id(boot), Directories: registration(broker).Directories,
			Features: []command.FeatureRange{{Name: feature.Name, Max: feature.Journal}},
			Flush:    command.FlushAlone, LeftIn: -1, UpToDate: true,
		})
		if err != nil {
			t.Fatal(err)
		}
		mustApply(t, m, admitted)
	}
	register(1, "first")
	register(2, "first")
	topic := newTopic("t", 1)
	topic.Partitions[0] = command.NewPartition{
		Replicas: []kafka.BrokerID{1, 2}, Directories: []kafka.UUID{id("d1"), id("d2")},
	}
	mustApply(t, m, command.CreateTopics{Topics: []command.NewTopic{topic}})
	mustApply(t, m, command.SetFeatureLevel{Name: feature.Name, Level: feature.Journal})
	register(1, "second")
	if p, _ := m.image.PartitionByID(kafka.TopicIDPartition{ID: topic.ID}); p.Leader != 2 {
		t.Errorf("broker %d leads, with the ISR %v", p.Leader, p.ISR)
	}
	expectLoaded(t, db, m.image)
}

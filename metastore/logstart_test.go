package metastore

import (
	"encoding/hex"
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

func TestARecordedLogStartIsFencedNeverFallsInItsEpochAndSurvivesAReload(t *testing.T) {
	db := openState(t, vfs.NewMem())
	defer closeState(t, db)
	m, tp := newMachine(t, db), kafka.TopicIDPartition{ID: kafka.TopicID{2}}
	one := []command.NewPartition{{Replicas: []kafka.BrokerID{1}, Directories: make([]kafka.UUID, 1)}}
	for _, cmd := range append(FirstCommands(kafka.UUID{1}, feature.Lowest), command.RegisterBroker{ID: 1},
		command.CreateTopics{Topics: []command.NewTopic{{ID: tp.ID, Name: "a", Partitions: one}}},
		command.RecordLogStart{Partition: tp, Start: 50}, command.RecordLogStart{Partition: tp, Start: 40},
		command.BumpLeaderEpochs{Broker: 1}) {
		mustApply(t, m, cmd)
	}
	if _, err := apply(m, command.RecordLogStart{Partition: tp, Start: 60}); !errors.Is(err, kafka.FencedLeaderEpoch) {
		t.Errorf("a former leader gets %v", err)
	}
	expect := func(want image.Deletion) {
		t.Helper()
		for _, img := range []*image.Image{m.image, newMachine(t, db).image} {
			if p, _ := img.PartitionByID(tp); p.Deleted != want {
				t.Errorf("the partition has %+v, want %+v", p.Deleted, want)
			}
		}
	}
	expect(image.Deletion{Offset: 50})
	mustApply(t, m, command.RecordLogStart{Partition: tp, LeaderEpoch: 1, Start: 30}) // after an unclean election
	expect(image.Deletion{Offset: 30, Epoch: 1})
}

func TestAPartitionWithARecordedLogStartKeepsItsEncoding(t *testing.T) {
	const want = "04000000000000000000000000000806"
	if got := encodePartition(&image.Partition{Deleted: image.Deletion{Offset: 4, Epoch: 3}}); hex.EncodeToString(got) != want {
		t.Errorf("got %x, want %s", got, want)
	}
}

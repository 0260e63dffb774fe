package base

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
)

func TestARemovedReplicaIsDeletedAlthoughItIsAssignedAgainDuringTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := disks{files: vfs.NewMem(), databases: pebblevfs.NewCrashableMem()}
		node, err := d.open(t, kafka.UUID{1})
		if err != nil {
			t.Fatal(err)
		}
		topic, directories := kafka.TopicID{2}, []kafka.UUID{node.Logs.Directories()[0].ID}
		assign := func(to kafka.BrokerID, partitionEpoch int32) command.Command {
			return command.ChangePartitions{Changes: []command.PartitionChange{{
				Partition: kafka.TopicIDPartition{ID: topic}, PartitionEpoch: partitionEpoch, Leader: kafka.NoBroker,
				Replicas: []kafka.BrokerID{to}, Directories: directories,
			}}}
		}
		node.propose(t, command.RegisterBroker{ID: 7, Directories: directories})
		node.propose(t, command.RegisterBroker{ID: 8})
		node.propose(t, command.CreateTopics{Topics: []command.NewTopic{{
			ID: topic, Name: "t", Partitions: []command.NewPartition{{Replicas: []kafka.BrokerID{7}, Directories: directories}},
		}}})
		if _, err := node.Logs.Create(kafka.TopicPartition{Topic: "t"}, topic, storage.Config{}, directories[0]); err != nil {
			t.Fatal(err)
		}
		node.propose(t, assign(8, 0))
		node.stop(t)

		var starting opened
		assignAgain := sync.OnceFunc(func() { starting.propose(t, assign(7, 1)) })
		node, err = d.open(t, kafka.UUID{1}, func(o *Options) {
			o.Opening = func(b *Base) { starting.Base = b }
			o.FS = vfs.NewFaulty(d.files, func(op vfs.Op) error {
				if starting.Base != nil && strings.HasPrefix(op.Name, "log/t-0/") {
					assignAgain()
				}
				return nil
			})
		})
		if err != nil {
			t.Fatal(err)
		}
		if p, _ := node.Meta.Image().PartitionByID(kafka.TopicIDPartition{ID: topic}); p.Replicas[0] != 7 {
			t.Fatalf("the partition is on %v", p.Replicas)
		}
		names, err := d.files.List("log")
		if err != nil || slices.ContainsFunc(names, func(name string) bool {
			return name == "t-0" || strings.HasSuffix(name, "-stray")
		}) {
			t.Errorf("the log directory has %v: %v", names, err)
		}
	})
}

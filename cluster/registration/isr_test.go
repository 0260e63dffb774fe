package registration

import (
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// A leader asks the controller for fewer in-sync replicas, and then for more. It sees both when it has the answer.
func TestALeaderAsksForOtherInSyncReplicas(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startEach(1, 2, 3)
		c.brokers(1, "1, 2, 3")
		leader := c.nodes[c.controller().id%3+1]
		other := c.nodes[leader.id%3+1]
		c.brokers(leader.id, "1, 2, 3")
		topic := kafka.UUID{9}
		must(leader.store.Propose(t.Context(), command.CreateTopics{Topics: []command.NewTopic{{
			ID: topic, Name: "t",
			Partitions: []command.NewPartition{{
				Replicas: []kafka.BrokerID{leader.id, other.id}, Directories: []kafka.UUID{leader.directory, other.directory},
			}},
		}}}))
		time.Sleep(time.Second) // the controller gives the partition its minimum
		partition, _ := leader.store.Image().Partition(kafka.TopicPartition{Topic: "t"})
		known := partition.PartitionEpoch
		link := Link{quorum: leader.store}
		member := func(n *node) command.ISRMember {
			broker, _ := leader.store.Image().Broker(n.id)
			return command.ISRMember{ID: n.id, Epoch: broker.Epoch}
		}
		change := func(since int32, isr ...command.ISRMember) error {
			results, err := link.ChangeISR(t.Context(), leader.id, member(leader).Epoch, []command.ISRChange{{
				Partition: kafka.TopicIDPartition{ID: topic}, PartitionEpoch: known + since, ISR: isr,
			}})
			return errors.Join(append(results, err)...)
		}
		expect := func(isr ...kafka.BrokerID) {
			t.Helper()
			partition, _ := leader.store.Image().Partition(kafka.TopicPartition{Topic: "t"})
			if diff := cmp.Diff(isr, partition.ISR); diff != "" {
				t.Error(diff)
			}
		}
		if err := change(0, member(leader)); err != nil {
			t.Error(err)
		}
		expect(leader.id)
		if err := change(0, member(leader), member(other)); !errors.Is(err, kafka.InvalidUpdateVersion) {
			t.Errorf("a wish for what has changed since: %v", err)
		}
		if err := change(1, member(leader), member(other)); err != nil {
			t.Error(err)
		}
		expect(leader.id, other.id)
		_, err := link.ChangeISR(t.Context(), leader.id, member(leader).Epoch-1, nil)
		if !errors.Is(err, kafka.StaleBrokerEpoch) {
			t.Errorf("an earlier process asks: %v", err)
		}
	})
}

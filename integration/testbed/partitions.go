package testbed

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// PartitionsBy returns the partitions of a topic according to one node.
func (c *Cluster) PartitionsBy(id int, topic string) []kadm.PartitionDetail {
	c.Helper()
	client := c.ClientOf(id)
	defer client.Close()
	topics := Try(kadm.NewClient(client).ListTopics(c.Ctx(), topic)).OrFail(c.T)
	c.Must(topics.Error())
	return topics[topic].Partitions.Sorted()
}

// Partition returns partition 0 of a topic.
func (c *Cluster) Partition(topic string) kadm.PartitionDetail {
	c.Helper()
	return c.PartitionsBy(c.Running()[0], topic)[0]
}

// LeaderOf returns the leader of a partition.
func (c *Cluster) LeaderOf(topic string, partition int32) int {
	c.Helper()
	topics := Try(c.Admin().ListTopics(c.Ctx(), topic)).OrFail(c.T)
	c.Must(topics.Error())
	return int(topics[topic].Partitions[partition].Leader)
}

// LeaderEpoch returns the leader epoch of a partition.
func (c *Clients) LeaderEpoch(topic string, partition int32) int32 {
	c.Helper()
	topics := Try(c.Admin().ListTopics(c.Ctx(), topic)).OrFail(c.T)
	c.Must(topics.Error())
	return topics[topic].Partitions[partition].LeaderEpoch
}

// LedBy returns the partitions of a topic that a node leads.
func (c *Cluster) LedBy(id int, topic string) (partitions []int32) {
	c.Helper()
	topics := Try(c.Admin().ListTopics(c.Ctx(), topic)).OrFail(c.T)
	c.Must(topics.Error())
	for _, partition := range topics[topic].Partitions.Sorted() {
		if int(partition.Leader) == id {
			partitions = append(partitions, partition.Partition)
		}
	}
	return partitions
}

// Elect requests a leader election for partition 0.
func (c *Cluster) Elect(how kadm.ElectLeadersHow, topic string) error {
	c.Helper()
	var wanted kadm.TopicsSet
	wanted.Add(topic, 0)
	return Try(c.Admin().ElectLeaders(c.Ctx(), how, wanted)).OrFail(c.T)[topic][0].Err
}

// AwaitISR waits until partition 0 has exactly this ISR, and a leader.
func (c *Cluster) AwaitISR(topic string, ids ...int32) {
	c.Helper()
	c.Within(time.Minute, fmt.Sprintf("%v of %s are in sync", ids, topic), func() bool {
		p := c.Partition(topic)
		return p.Leader >= 0 && slices.Equal(slices.Sorted(slices.Values(p.ISR)), ids)
	})
}

// AwaitInSync waits until all running nodes report three in-sync replicas for each partition of a topic.
func (c *Cluster) AwaitInSync(topic string) {
	c.Helper()
	c.Within(time.Minute, "all replicas of "+topic+" are in sync", func() bool {
		var first string
		for _, id := range c.Running() {
			partitions := c.PartitionsBy(id, topic)
			for _, p := range partitions {
				if p.Leader < 0 || len(p.ISR) < 3 {
					return false
				}
			}
			if said := fmt.Sprint(partitions); first == "" {
				first = said
			} else if said != first {
				return false
			}
		}
		return true
	})
}

// TryMoveReplicas starts a reassignment. Without replicas, it cancels one.
func TryMoveReplicas(broker kmsg.Requestor, topic string, partition int32, replicas ...int32) error {
	ctx, cancel := RequestContext()
	defer cancel()
	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	request.TimeoutMillis = 2000
	request.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic:      topic,
		Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: partition, Replicas: replicas}},
	}}
	response, err := request.RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	if response.ErrorCode != 0 {
		return explained(response.ErrorCode, response.ErrorMessage)
	}
	answer := response.Topics[0].Partitions[0]
	return explained(answer.ErrorCode, answer.ErrorMessage)
}

// MoveReplicas calls TryMoveReplicas on the last running node, which is usually not the controller.
func (c *Cluster) MoveReplicas(topic string, partition int32, replicas ...int32) {
	c.Helper()
	client := c.ClientOf(slices.Max(c.Running()))
	defer client.Close()
	c.Must(TryMoveReplicas(client.SeedBrokers()[0], topic, partition, replicas...))
}

// AwaitReplicas waits until a partition has exactly these replicas, all in sync, and is on no other disk.
func (c *Cluster) AwaitReplicas(topic string, partition int32, replicas ...int32) {
	c.Helper()
	c.Within(2*time.Minute, fmt.Sprintf("%s-%d is on %v", topic, partition, replicas), func() bool {
		if !slices.Equal(c.holders(topic, partition), slices.Sorted(slices.Values(replicas))) {
			return false
		}
		p := c.PartitionsBy(int(replicas[0]), topic)[partition]
		return slices.Equal(p.Replicas, replicas) && len(p.ISR) == len(replicas) && p.Leader >= 0
	})
}

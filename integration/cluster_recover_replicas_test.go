//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
)

// loseOneReplicaOf creates two partitions with two replicas each. Only one of them has a replica on the lost node 1.
func (c *cluster) loseOneReplicaOf(partition int32, settings map[string]string) {
	c.begin(2)
	c.createOn([]int{4, 2}, "t", settings)
	must(c.t, try(c.admin().UpdatePartitions(c.context(), 2, "t")).orFail(c.t).Error())
	c.moveReplicas("t", partition, 4, 1)
	c.moveReplicas("t", 1-partition, 4, 2)
	c.awaitReplicas("t", partition, 4, 1)
	c.awaitReplicas("t", 1-partition, 4, 2)
	c.stop(2, 4)
	c.loseTheVoter()
}

func TestEveryPartitionRegainsItsReplicasAfterAQuorumRecovery(t *testing.T) {
	for partition := range int32(2) {
		t.Run(fmt.Sprint(partition), func(t *testing.T) {
			withOneVoter(t, func(c *cluster) {
				c.loseOneReplicaOf(partition, map[string]string{"min.insync.replicas": "2"})
				c.begin(3, 2)
				c.sleep(10 * time.Minute)
				expectEqual(c.t, "replicas", len(c.topicT().Partitions[partition].Replicas), 2)
			})
		})
	}
}

func (c *cluster) sendSequenceTo(partition int32, producer int64, sequence int32) error {
	builder := record.NewBuilder(record.BuilderOptions{LeaderEpoch: -1, ProducerID: producer, BaseSequence: sequence})
	builder.Append(time.Now().UnixMilli(), []byte("key"), []byte("value"))
	request := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: "t", TopicID: c.topicT().ID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: builder.Build()}},
	}}}
	client := c.clientOf(int(c.topicT().Partitions[partition].Leader))
	defer client.Close()
	response := try(request.RequestWith(c.context(), client.SeedBrokers()[0])).orFail(c.t)
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

func TestARetryIsRecognisedInEveryPartitionAfterAQuorumRecovery(t *testing.T) {
	for partition := range int32(2) {
		t.Run(fmt.Sprint(partition), func(t *testing.T) {
			withOneVoter(t, func(c *cluster) {
				c.loseOneReplicaOf(partition, compacted(map[string]string{
					"min.insync.replicas": "1", "segment.ms": "10000", "remote.storage.enable": "false",
				}))
				c.sleep(20 * time.Second)
				for sequence := range int32(3) {
					must(c.t, c.sendSequenceTo(partition, 7, sequence))
				}
				c.sleep(20 * time.Second)
				must(c.t, c.sendSequenceTo(partition, 8, 0))
				c.sleep(40 * time.Second)
				c.begin(3, 2)
				c.sleep(10 * time.Second)
				c.moveReplicas("t", partition, 3, 2)
				c.awaitReplicas("t", partition, 3, 2)
				c.sleep(time.Second)
				must(c.t, c.sendSequenceTo(partition, 7, 1))
			})
		})
	}
}

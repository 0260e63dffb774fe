//go:build integration

package recovery

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/testbed"
)

// loseOneReplicaOf creates two partitions with two replicas each. Only one of them has a replica on the lost node 1.
func loseOneReplicaOf(c *testbed.Cluster, partition int32, settings map[string]string) {
	c.Begin(2)
	c.CreateOn([]int{4, 2}, "t", settings)
	c.Must(testbed.Try(c.Admin().UpdatePartitions(c.Ctx(), 2, "t")).OrFail(c.T).Error())
	c.MoveReplicas("t", partition, 4, 1)
	c.MoveReplicas("t", 1-partition, 4, 2)
	c.AwaitReplicas("t", partition, 4, 1)
	c.AwaitReplicas("t", 1-partition, 4, 2)
	c.Stop(2, 4)
	c.LoseTheVoter()
}

// Quorum recovery and replication: each partition regains its lost replicas as brokers join.
//
//suite:compat
func TestEveryPartitionRegainsItsReplicasAfterAQuorumRecovery(t *testing.T) {
	for partition := range int32(2) {
		t.Run(fmt.Sprint(partition), func(t *testing.T) {
			testbed.WithOneVoter(t, func(c *testbed.Cluster) {
				loseOneReplicaOf(c, partition, map[string]string{"min.insync.replicas": "2"})
				c.Begin(3, 2)
				c.Sleep(10 * time.Minute)
				testbed.ExpectEqual(c.T, "replicas", len(c.TopicT().Partitions[partition].Replicas), 2)
			})
		})
	}
}

func sendSequenceTo(c *testbed.Cluster, partition int32, producer int64, sequence int32) error {
	builder := record.NewBuilder(record.BuilderOptions{LeaderEpoch: -1, ProducerID: producer, BaseSequence: sequence})
	builder.Append(time.Now().UnixMilli(), []byte("key"), []byte("value"))
	request := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: "t", TopicID: c.TopicT().ID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: builder.Build()}},
	}}}
	client := c.ClientOf(int(c.TopicT().Partitions[partition].Leader))
	defer client.Close()
	response := testbed.Try(request.RequestWith(c.Ctx(), client.SeedBrokers()[0])).OrFail(c.T)
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

func TestARetryIsRecognisedInEveryPartitionAfterAQuorumRecovery(t *testing.T) {
	for partition := range int32(2) {
		t.Run(fmt.Sprint(partition), func(t *testing.T) {
			testbed.WithOneVoter(t, func(c *testbed.Cluster) {
				loseOneReplicaOf(c, partition, testbed.Compacted(map[string]string{
					"min.insync.replicas": "1", "segment.ms": "10000", "remote.storage.enable": "false",
				}))
				c.Sleep(20 * time.Second)
				for sequence := range int32(3) {
					c.Must(sendSequenceTo(c, partition, 7, sequence))
				}
				c.Sleep(20 * time.Second)
				c.Must(sendSequenceTo(c, partition, 8, 0))
				c.Sleep(40 * time.Second)
				c.Begin(3, 2)
				c.Sleep(10 * time.Second)
				c.MoveReplicas("t", partition, 3, 2)
				c.AwaitReplicas("t", partition, 3, 2)
				c.Sleep(time.Second)
				c.Must(sendSequenceTo(c, partition, 7, 1))
			})
		})
	}
}

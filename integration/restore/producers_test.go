//go:build integration

package restore

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// The replica is added before any upload, so it reads the producer state from the old cluster's segment.
func TestNewReplicaAfterARestoreRecognizesTheRetryOfASharedProducerID(t *testing.T) {
	testbed.InCluster(t, 1, 0, []string{"firn.tier.roll.ms=2000", "firn.tier.checkpoint.interval.ms=2000"}, func(c *testbed.Cluster) {
		send := func(node int) {
			b := record.NewBuilder(record.BuilderOptions{ProducerID: 0})
			b.Append(time.Now().UnixMilli(), nil, []byte("v"))
			topic, _ := c.Inspect(node).Image().TopicInfo("t")
			request := kmsg.NewPtrProduceRequest()
			request.Topics = []kmsg.ProduceRequestTopic{{
				Topic: "t", TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build()}},
			}}
			c.ExpectErrors(c.ClientOf(node).SeedBrokers()[0], request)
		}
		c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
		c.Begin(4)
		c.CreateOn([]int{4}, "t", testbed.Tiered(nil))
		c.ProduceBatches("t", 0, 0, 1)
		send(4)
		c.Sleep(20 * time.Second)
		c.Crash(machine.LoseAllUnsynced, 4)
		c.Wipe(4)
		report := c.Restore(4, firn.RestoreOptions{})
		testbed.ExpectEqual(t, "a warning about producers", report.Topics[0].MayForgetProducers, false)
		c.Begin(4, 2)
		c.MoveReplicas("t", 0, 2)
		c.AwaitReplicas("t", 0, 2)
		c.Sleep(10 * time.Second)
		send(2)
		testbed.ExpectEqual(t, "the end after a retry", c.EndOf("t", 0), 2)
	})
}

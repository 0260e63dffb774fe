//go:build integration

package recovery

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/testbed"
)

// The surviving node has no replica, and a new one follows before any upload. Both get the producers from the bucket.
func TestARecoveryForgetsNoProducerWithASharedID(t *testing.T) {
	withOneOffsetsPartition(t, func(c *testbed.Cluster) {
		producers := map[string]int64{"shared": 0, "own": 7 << 32}
		send := func(node int, name string) {
			b := record.NewBuilder(record.BuilderOptions{ProducerID: producers[name]})
			b.Append(time.Now().UnixMilli(), nil, []byte("v"))
			topic, _ := c.Inspect(node).Image().TopicInfo(name)
			request := kmsg.NewPtrProduceRequest()
			request.Topics = []kmsg.ProduceRequestTopic{{
				Topic: name, TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build()}},
			}}
			c.ExpectErrors(c.ClientOf(node).SeedBrokers()[0], request)
		}
		for name := range producers {
			c.CreateOn([]int{1}, name, testbed.Tiered(nil))
			c.ProduceBatches(name, 0, 0, 1)
			send(1, name)
		}
		c.Stop(4) // it misses the uploads
		c.Sleep(time.Minute)
		if said := strings.Join(c.LoseTheVoter().Warnings, "\n"); strings.Contains(said, "old producers") {
			c.Errorf("the report warns of forgotten producers: %q", said)
		}
		c.Begin(2)
		for _, node := range []int{4, 2} {
			for name := range producers {
				c.MoveReplicas(name, 0, int32(node))
				c.AwaitReplicas(name, 0, int32(node))
				c.Sleep(10 * time.Second)
				send(node, name)
				testbed.ExpectEqual(t, "the end of "+name, c.EndOf(name, 0), 2)
			}
		}
	})
}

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

func TestARecoveryNamesTheTopicsWhoseProducersMayBeForgotten(t *testing.T) {
	withOneOffsetsPartition(t, func(c *testbed.Cluster) {
		for name, producerID := range map[string]int64{"shared": 0, "own": 7 << 32} {
			c.CreateOn([]int{1}, name, testbed.Tiered(nil))
			c.ProduceBatches(name, 0, 0, 1)
			b := record.NewBuilder(record.BuilderOptions{ProducerID: producerID})
			b.Append(time.Now().UnixMilli(), nil, []byte("v"))
			topic, _ := c.Inspect(1).Image().TopicInfo(name)
			request := kmsg.NewPtrProduceRequest()
			request.Topics = []kmsg.ProduceRequestTopic{{
				Topic: name, TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build()}},
			}}
			c.ExpectErrors(c.Client().SeedBrokers()[0], request)
		}
		c.Sleep(time.Minute)
		c.Stop(4)
		if said := strings.Join(c.LoseTheVoter().Warnings, "\n"); !strings.Contains(said, "stop the old producers of: shared.") {
			c.Errorf("the report does not name exactly the topic with a shared producer id: %q", said)
		}
	})
}

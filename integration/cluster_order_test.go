//go:build integration

package integration

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
)

// sendSequence sends one record of an idempotent producer to a broker, and checks the error.
func (c *cluster) sendSequence(broker int, producer int64, sequence int32, want error) {
	c.t.Helper()
	builder := record.NewBuilder(record.BuilderOptions{LeaderEpoch: -1, ProducerID: producer, BaseSequence: sequence})
	builder.Append(time.Now().UnixMilli(), []byte("key"), fmt.Appendf(nil, "%d:%d", producer, sequence))
	request := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: "t", TopicID: c.topicT().ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: builder.Build()}},
	}}}
	client := c.clientOf(broker)
	defer client.Close()
	response := try(request.RequestWith(c.context(), client.SeedBrokers()[0])).orFail(c.t)
	if err := kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode); !errors.Is(err, want) {
		c.t.Fatalf("sequence %d of producer %d: %v, want %v", sequence, producer, err, want)
	}
}

func TestNoBatchOvertakesTheRejectedFirstBatchOfAProducer(t *testing.T) {
	besideController(t, nil, func(c *cluster) {
		c.createOn([]int{1, 2}, "t", map[string]string{"min.insync.replicas": "2"})
		c.stop(2)
		c.sendSequence(1, 7, 0, kerr.NotEnoughReplicas)
		c.sendSequence(1, 8, 40, kerr.NotEnoughReplicas) // one that has expired here
		c.sendSequence(1, 9, 0, kerr.NotEnoughReplicas)
		c.begin(2)
		c.awaitISR("t", 1, 2)
		for producer, first := range map[int64]int32{7: 0, 8: 40} {
			c.sendSequence(1, producer, first+1, kerr.NotEnoughReplicas)
			c.sendSequence(1, producer, first+1, kerr.NotEnoughReplicas)
			c.sendSequence(1, producer, first, nil)
			c.sendSequence(1, producer, first+1, nil)
		}
		c.sendSequence(1, 10, 5, nil)
		c.sleep(time.Minute)
		c.sendSequence(1, 9, 1, nil) // it has given up its first batch
	})
}

func TestNoBatchOvertakesAFirstBatchThatWentToTheFormerLeader(t *testing.T) {
	besideController(t, nil, func(c *cluster) {
		c.createOn([]int{1, 2}, "t", nil)
		c.sendSequence(1, 6, 0, nil)
		c.stop(1)
		c.awaitISR("t", 2)
		c.sendSequence(2, 6, 1, nil)
		c.sendSequence(2, 7, 1, kerr.NotEnoughReplicas)
		c.sendSequence(2, 7, 2, kerr.NotEnoughReplicas)
		for sequence := range int32(3) {
			c.sendSequence(2, 7, sequence, nil)
		}
		c.sendSequence(2, 8, 40, kerr.NotEnoughReplicas) // one that has expired here has nothing earlier to retry
		c.sendSequence(2, 8, 40, nil)
	})
}

//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/testbed"
)

// Followers that wait for records of other partitions take up a new one at once, and acks=all waits for no long poll.
func TestFollowersTakeUpANewTopicAtOnce(t *testing.T) {
	inReplicated(t, 1, func(c *testbed.Cluster) {
		createReplicated(c, "quiet", 3)
		for i := range 5 {
			time.Sleep(1100 * time.Millisecond) // to another moment of the long polls
			topic := fmt.Sprint("new-", i)
			createReplicated(c, topic, 1)
			c.AwaitInSync(topic)
			producer := c.ClientOf(1, kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0))
			begun := time.Now()
			c.Produce(producer, &kgo.Record{Topic: topic})
			if took := time.Since(begun); took > 100*time.Millisecond {
				t.Errorf("the first record of %s is acknowledged after %v", topic, took)
			}
		}
	})
}

//go:build integration

package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/tiering/objectstore"
)

// leaderOf is the node that leads a partition.
func (c *cluster) leaderOf(topic string, partition int32) int {
	c.t.Helper()
	topics := try(c.admin().ListTopics(c.context(), topic)).orFail(c.t)
	must(c.t, topics.Error())
	return int(topics[topic].Partitions[partition].Leader)
}

// batches sends records in batches of a few, so that segments can be rolled between them.
func (c *cluster) batches(topic string, partition int32, first, count int) []*kgo.Record {
	c.t.Helper()
	client := c.client()
	defer client.Close()
	sent := numbered(topic, partition, first, count, 100)
	for batch := range slices.Chunk(sent, 20) {
		c.produce(client, batch...)
	}
	return sent
}

// History 20: the bucket is away while B restarts. B serves what is local.
func TestTheBucketIsAwayWhileANodeRestarts(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createTopic("events", 3, tiered(map[string]string{"local.retention.ms": "-2"}))
		sent := c.batches("events", 0, 0, 600)
		leader := c.leaderOf("events", 0)
		refuse := objectstore.Refuse()
		c.breakBucket(&refuse)
		c.crash(loseSome, leader)
		begun := time.Now()
		c.begin(leader)
		if took := time.Since(begun); took > 15*time.Second {
			t.Errorf("without the bucket a node takes %v to start", took)
		}
		expectSame(t, c.readTo("events", 0, 0, int64(len(sent))), sent)
		sent = append(sent, c.batches("events", 0, 600, 100)...)
		c.breakBucket(nil)
		expectSame(t, c.readTo("events", 0, 0, int64(len(sent))), sent)
	})
}

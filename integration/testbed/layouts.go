package testbed

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// BesideController runs a scenario on the brokers 1 to 3 and the only voter, node 4, from which clients bootstrap.
func BesideController(t *testing.T, settings []string, body func(c *Cluster)) {
	t.Helper()
	InCluster(t, 1, 0, settings, func(c *Cluster) {
		c.Voters, c.Brokers = []int{4}, []string{Address(4)}
		c.Begin(1, 2, 3, 4)
		body(c)
	})
}

// BesideUndoController is BesideController with short timers for deleted topics.
func BesideUndoController(t *testing.T, body func(c *Cluster)) {
	t.Helper()
	settings := []string{
		"firn.tier.gc.grace.ms=60000", "firn.tier.checkpoint.interval.ms=5000", "firn.tier.upload.deadline.ms=20000",
	}
	BesideController(t, settings, body)
}

// HiddenFor is how long deleted records stay hidden in WithHistory. They are young, so it is the grace period.
const HiddenFor = 90 * time.Second

// WithHistory runs a scenario in which topic t has 300 records in three objects, and replicas on the nodes 1 to 3. Node
// 4 is the controller.
func WithHistory(t *testing.T, topic []string, body func(c *Cluster, sent []*kgo.Record)) {
	settings := []string{
		"firn.tier.roll.ms=2000", "firn.tier.merge.bytes=0", "firn.tier.gc.grace.ms=90000",
		"firn.tier.checkpoint.interval.ms=2000", "log.cleaner.backoff.ms=1000", "replica.selector.class=" +
			"org.apache.kafka.common.replica.RackAwareReplicaSelector",
	}
	InCluster(t, 1, 0, settings, func(c *Cluster) {
		c.Voters, c.Brokers = []int{4}, []string{Address(4)}
		c.Begin(1, 2, 3, 4)
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"remote.storage.enable": "true", "retention.ms": "-1"})
		if len(topic) > 0 {
			c.Configure(4, "t", topic...)
		}
		var sent []*kgo.Record
		for range 3 {
			sent = append(sent, c.ProduceBatches("t", 0, len(sent), 100)...)
			c.Within(20*time.Second, "the records are uploaded", func() bool { return c.TierOfT().End == int64(len(sent)) })
		}
		body(c, sent)
	})
}

// WithOneVoter runs the controller 1 and the broker 4. Hidden records are due after 5 minutes.
func WithOneVoter(t *testing.T, body func(c *Cluster)) {
	settings := []string{
		"firn.tier.checkpoint.interval.ms=2000", "firn.tier.roll.ms=2000", "firn.tier.gc.grace.ms=300000",
	}
	InCluster(t, 1, 0, settings, func(c *Cluster) {
		c.Voters, c.Brokers = []int{1}, []string{Address(1)}
		c.Begin(1, 4)
		body(c)
	})
}

// WithFastTier runs a scenario with a tiered topic t on the nodes 1 and 2 of four. Node 4 is the controller.
func WithFastTier(t *testing.T, topic map[string]string, body func(c *Cluster)) {
	BesideController(t, []string{
		"firn.tier.gc.grace.ms=300000", "firn.tier.checkpoint.interval.ms=2000", "log.cleaner.backoff.ms=1000",
	}, func(c *Cluster) {
		c.CreateOn([]int{1, 2}, "t", Tiered(topic))
		c.Configure(4, "t", "firn.remote.roll.ms=2000")
		body(c)
	})
}

// WithHangingDisks runs a scenario with three nodes whose disks can hang.
func WithHangingDisks(t *testing.T, body func(c *Cluster)) {
	t.Helper()
	withHangingDisks(t, nil, body)
}

// WithHangingDisksInRacks is like WithHangingDisks, but the nodes are in different racks, so acks=all needs no disk.
func WithHangingDisksInRacks(t *testing.T, body func(c *Cluster)) {
	t.Helper()
	withHangingDisks(t, []int{1, 2, 3}, body)
}

// SeparateRacks gives each of the nodes its own rack, from its next start on.
func (c *Cluster) SeparateRacks(ids ...int) {
	for _, id := range ids {
		c.Member(id).Settings = append(c.Member(id).Settings, "broker.rack="+HostName(id))
	}
}

func withHangingDisks(t *testing.T, inRacks []int, body func(c *Cluster)) {
	t.Helper()
	InCluster(t, 1, 3, nil, func(c *Cluster) {
		c.SeparateRacks(inRacks...)
		c.LogSyncs = time.Millisecond
		for id := 1; id <= 3; id++ {
			c.Member(id).Hung = &HungDisks{}
			defer c.Member(id).Hung.Set(false, false)
		}
		c.Begin(1, 2, 3)
		body(c)
	})
}

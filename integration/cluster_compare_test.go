//go:build integration

package integration

import (
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/testbed"
)

// copied waits until each partition that has several replicas has all of them in sync. Every broker has to say so: the
// metadata of one may be old.
func copied(c *testbed.Cluster) {
	c.Helper()
	c.Within(time.Minute, "all replicas are in sync", func() bool {
		for _, id := range c.Running() {
			if c.Members[id].Node().Addr() != "" && !copiedBy(c, id) {
				return false
			}
		}
		return true
	})
}

func copiedBy(c *testbed.Cluster, id int) bool {
	admin := kadm.NewClient(c.ClientOf(id))
	defer admin.Close()
	ctx, cancel := testbed.RequestContext()
	defer cancel()
	topics, err := admin.ListTopicsWithInternal(ctx)
	whole := err == nil
	topics.EachPartition(func(p kadm.PartitionDetail) {
		whole = whole && (len(p.Replicas) == 1 || p.Leader >= 0 && len(p.ISR) == len(p.Replicas))
	})
	return whole
}

// expectSameReplicas checks that the logs of all replicas come to be the same.
func expectSameReplicas(c *testbed.Cluster, same func(a, b []byte) bool, topics ...string) {
	c.Helper()
	for name, topic := range testbed.Try(c.Admin().ListTopicsWithInternal(c.Ctx(), topics...)).OrFail(c.T) {
		for number, partition := range topic.Partitions {
			c.Within(time.Minute, fmt.Sprintf("all replicas of %s-%d are the same", name, number), func() bool {
				first := c.LogOf(int(partition.Replicas[0]), name, number)
				for _, other := range partition.Replicas[1:] {
					if !same(first, c.LogOf(int(other), name, number)) {
						return false
					}
				}
				return true
			})
		}
	}
}

// sameLatest reports whether two logs have the same last record of each key.
func sameLatest(a, b []byte) bool { return maps.Equal(latestOf(a), latestOf(b)) }

// latestOf is the last value of each key of a log. What is deleted is not there, whether its tombstone is or not.
func latestOf(log []byte) map[string]string {
	last := map[string]string{}
	var records record.Iterator
	for rest := log; len(rest) > 0; {
		batch, next, err := record.Next(rest)
		if err != nil {
			return map[string]string{"damaged": err.Error()}
		}
		rest = next
		if batch.IsControl() || records.Reset(batch) != nil {
			continue
		}
		for records.Next() {
			if value := records.Record().Value; value == nil {
				delete(last, string(records.Record().Key))
			} else {
				last[string(records.Record().Key)] = string(value)
			}
		}
	}
	return last
}

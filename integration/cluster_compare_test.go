//go:build integration

package integration

import (
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record"
)

// copied waits until each partition that has several replicas has all of them in sync. Every broker has to say so: the
// metadata of one may be old.
func (c *cluster) copied() {
	c.t.Helper()
	c.within(time.Minute, "all replicas are in sync", func() bool {
		for _, id := range c.running() {
			if c.members[id].run.node.Addr() != "" && !c.copiedBy(id) {
				return false
			}
		}
		return true
	})
}

func (c *cluster) copiedBy(id int) bool {
	admin := kadm.NewClient(c.clientOf(id))
	defer admin.Close()
	ctx, cancel := patient()
	defer cancel()
	topics, err := admin.ListTopicsWithInternal(ctx)
	whole := err == nil
	topics.EachPartition(func(p kadm.PartitionDetail) {
		whole = whole && (len(p.Replicas) == 1 || p.Leader >= 0 && len(p.ISR) == len(p.Replicas))
	})
	return whole
}

// everything reads a partition from its start to its end, whatever is missing between.
func (c *cluster) everything(topic string, partition int32, options ...kgo.Opt) (records []*kgo.Record) {
	c.t.Helper()
	end := c.endOf(topic, partition)
	client := c.client(append([]kgo.Opt{
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}}),
		kgo.KeepControlRecords(), // they end a topic that ends with a transaction
	}, options...)...)
	defer client.Close()
	ctx := c.context()
	for position := int64(0); position < end; {
		fetches := client.PollFetches(ctx)
		must(c.t, fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) {
			position = record.Offset + 1
			records = append(records, record)
		})
	}
	return records
}

// expectSameReplicas checks that the logs of all replicas come to be the same.
func (c *cluster) expectSameReplicas(same func(a, b []byte) bool, topics ...string) {
	c.t.Helper()
	for name, topic := range try(c.admin().ListTopicsWithInternal(c.context(), topics...)).orFail(c.t) {
		for number, partition := range topic.Partitions {
			c.within(time.Minute, fmt.Sprintf("all replicas of %s-%d are the same", name, number), func() bool {
				first := c.logOf(int(partition.Replicas[0]), name, number)
				for _, other := range partition.Replicas[1:] {
					if !same(first, c.logOf(int(other), name, number)) {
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

package integration

import (
	"bytes"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record"
)

// check waits until the cluster is whole again, and compares it with all that is known.
func (s *simulation) check() {
	s.t.Helper()
	for _, w := range s.writers {
		w.wait()
	}
	s.deleteTemporary()
	s.checkMoves()
	s.copied()
	for _, w := range s.writers {
		if w.keys > 0 {
			s.checkLatest(w)
			continue
		}
		records := s.read(w.topic, w.partition, 0)
		w.ledger.check(s.t, 0, records)
		expectOnceInOrder(s.t, records, w.sent)
	}
	s.seen.check(s.t, 0, s.read(hastyTopic, 0, 0))
	s.checkPaid()
	s.eventually("the offsets of a group are known", func() bool {
		ctx, cancel := patient()
		defer cancel()
		return s.checkOffsets(ctx, s.admin())
	})
	s.expectSameReplicas(sameEnd, tieredTopic)
	s.expectSameReplicas(bytes.Equal, plainTopic, paidTopic, hastyTopic, bothTopic, eitherTopic)
	if !s.compactsInBucket() { // else each replica has dropped another part
		s.expectSameReplicas(sameLatest, compactedTopic)
	}
	s.expectSameReplicas(sameLatest, "__consumer_offsets", "__transaction_state")
	s.agree()
	s.expectGrants(s.grants)
}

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

// deleteTemporary deletes what makeTopics has left, and waits until no disk has any of it.
func (s *simulation) deleteTemporary() {
	s.t.Helper()
	admin := s.admin()
	var left []string
	for _, name := range try(admin.ListTopics(s.context())).orFail(s.t).Names() {
		if strings.HasPrefix(name, temporary) {
			left = append(left, name)
		}
	}
	try(admin.DeleteTopics(s.context(), left...)).orFail(s.t)
	var there []string
	defer func() {
		if len(there) > 0 {
			s.t.Logf("there are %v", there)
		}
	}()
	s.within(time.Minute, "deleted topics have left the disks", func() bool {
		there = nil
		for _, id := range s.running() {
			for _, name := range try(s.members[id].disks.Files.List(dataDir + "/log")).orFail(s.t) {
				if strings.HasPrefix(name, temporary) && !strings.HasSuffix(name, "-stray") { // which operators judge
					there = append(there, host(id)+" "+name)
				}
			}
		}
		return len(there) == 0
	})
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

// checkLatest checks that a compacted partition has the last value of each key.
func (s *simulation) checkLatest(w *writer) {
	s.t.Helper()
	latest, _ := values(s.everything(w.topic, w.partition))
	want, _ := values(w.sent)
	for key, value := range want {
		if latest[key] != value {
			s.t.Errorf("%s-%d: %s has %q instead of %q", w.topic, w.partition, key,
				shorten([]byte(latest[key])), shorten([]byte(value)))
		}
	}
}

// checkPaid checks that each transaction is seen as a whole, or not at all.
func (s *simulation) checkPaid() {
	s.t.Helper()
	committed, unknown := map[string]bool{}, map[string]bool{}
	for _, p := range s.payers {
		maps.Copy(committed, p.committed)
		maps.Copy(unknown, p.unknown)
	}
	var read []string
	for partition := range int32(partitionsEach) {
		for _, record := range s.everything(paidTopic, partition, kgo.FetchIsolationLevel(kgo.ReadCommitted())) {
			if !record.Attrs.IsControl() {
				read = append(read, string(record.Value))
			}
		}
	}
	s.wantWhole(read, committed, unknown)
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

// sameEnd tells whether two logs are the same, but for what one of them has dropped at its begin.
func sameEnd(a, b []byte) bool { return bytes.HasSuffix(a, b) || bytes.HasSuffix(b, a) }

// sameLatest tells whether two logs have the same last record of each key.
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

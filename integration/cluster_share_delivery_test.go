//go:build integration

package integration

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// configureWorkers makes the share group "workers" start at the earliest offset, with more names and values.
func configureWorkers(c *testbed.Cluster, settings ...string) {
	group := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers"}
	for settings = append(settings, "share.auto.offset.reset", "earliest"); len(settings) > 0; settings = settings[2:] {
		group.Configs = append(group.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: settings[0], Value: &settings[1]})
	}
	request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{group}}
	c.Must(kerr.ErrorForCode(testbed.Try(request.RequestWith(c.Ctx(), c.Client())).OrFail(c.T).Resources[0].ErrorCode))
}

// shareWorkers are franz-go share consumers of topic "t". They fail the test if a confirmed record comes again.
type shareWorkers struct {
	c    *testbed.Cluster
	stop func()

	mu              sync.Mutex
	seen, confirmed map[string]time.Time
	active          map[int]bool
}

func startWorkers(c *testbed.Cluster, count int, decide func(*kgo.Record) kgo.AckStatus) *shareWorkers {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	w := &shareWorkers{
		c: c, stop: func() { cancel(); running.Wait() },
		seen: map[string]time.Time{}, confirmed: map[string]time.Time{}, active: map[int]bool{},
	}
	for number := range count {
		failed := false
		client := c.Client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("t"), kgo.ShareMaxRecords(10),
			kgo.ShareMaxRecordsStrict(), kgo.FetchMaxWait(500*time.Millisecond),
			kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
				w.mu.Lock()
				defer w.mu.Unlock()
				failed = failed || results.Error() != nil
			}))
		running.Go(func() {
			defer client.Close()
			for ctx.Err() == nil {
				records := client.PollFetches(ctx).Records()
				w.mu.Lock()
				for _, r := range records {
					acquired := r.AcquisitionDeadline().Add(-30 * time.Second) // the client may have buffered it since
					w.seen[string(r.Value)], w.active[number] = acquired, true
					if at, found := w.confirmed[string(r.Value)]; found && acquired.After(at) {
						c.Errorf("offset %d is delivered again", r.Offset)
					}
				}
				failed = false
				w.mu.Unlock()
				time.Sleep(time.Second)
				for _, r := range records {
					r.Ack(decide(r))
				}
				err := client.FlushAcks(ctx)
				w.mu.Lock()
				for _, r := range records {
					if err == nil && !failed && decide(r) != kgo.AckRelease {
						w.confirmed[string(r.Value)] = time.Now()
					}
				}
				w.mu.Unlock()
			}
		})
	}
	return w
}

func acceptRecord(*kgo.Record) kgo.AckStatus { return kgo.AckAccept }

func (w *shareWorkers) await(records map[string]time.Time, count int) {
	w.c.Helper()
	w.c.Within(3*time.Minute, fmt.Sprint("the workers have ", count, " records"), func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return len(records) >= count
	})
}

func TestShareConsumersThroughFailOvers(t *testing.T) {
	inReplicated(t, 1, func(c *testbed.Cluster) {
		configureWorkers(c)
		coordinator := c.CoordinatorOf("workers")
		leader := c.Others(coordinator)[0]
		c.CreateOn(append(c.Others(coordinator), coordinator), "t", map[string]string{"min.insync.replicas": "2"})
		c.Produce(c.Client(), testbed.Numbered("t", 0, 0, 2000, 20)...)
		w := startWorkers(c, 3, acceptRecord)
		defer w.stop()
		for i, ids := range [][]int{{leader}, {coordinator}, {1, 2, 3}} {
			w.await(w.confirmed, 200+500*i)
			c.Crash(machine.LoseNothing, ids...)
			c.Sleep(10 * time.Second)
			c.Begin(ids...)
		}
		w.await(w.seen, 2000)
		if w.stop(); len(w.active) != 3 {
			t.Errorf("%d of 3 consumers got records", len(w.active))
		}
	})
}

func TestShareConsumersReadTheBucketAndWriteDeadLetters(t *testing.T) {
	inReplicated(t, 1, func(c *testbed.Cluster) {
		configureWorkers(c, "errors.deadletterqueue.topic.name", "dlq.t", "errors.deadletterqueue.copy.record.enable", "true")
		c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{"internal.segment.bytes": "3000"}))
		c.CreateOn([]int{2, 3}, "dlq.t", map[string]string{"errors.deadletterqueue.group.enable": "true"})
		sent, producer := testbed.Numbered("t", 0, 0, 200, 100), c.Client()
		for some := range chunks(sent, 7) {
			c.Produce(producer, some...)
		}
		eventually(c.Clients, "most records are only in the bucket", func() bool { return c.OffsetAt("t", 0, testbed.EarliestLocal) > 150 })
		w := startWorkers(c, 2, func(r *kgo.Record) kgo.AckStatus {
			return cmp.Or(map[int64]kgo.AckStatus{3: kgo.AckReject, 100: kgo.AckRelease}[r.Offset], kgo.AckAccept)
		})
		defer w.stop()
		w.await(w.confirmed, 199)
		for i, letter := range c.ReadTo("dlq.t", 0, 0, 2) {
			offset, count := []int{3, 100}[i], []string{"1", "5"}[i]
			if !testbed.SameBytes(letter.Value, sent[offset].Value) || string(letter.Headers[4].Value) != count {
				t.Errorf("letter %d has %q and %q", i, letter.Value, letter.Headers)
			}
		}
	})
}

func TestShareConsumersGetNewRecordsAtOldOffsets(t *testing.T) {
	inReplicated(t, 1, func(c *testbed.Cluster) {
		configureWorkers(c)
		c.CoordinatorOf("workers")
		c.CreateOn([]int{1, 2}, "t", map[string]string{"min.insync.replicas": "1", "unclean.leader.election.enable": "true"})
		c.Produce(c.Client(), testbed.Numbered("t", 0, 0, 10, 20)...)
		c.Stop(2)
		c.Produce(c.Client(), testbed.Numbered("t", 0, 10, 10, 20)...)
		w := startWorkers(c, 1, acceptRecord)
		defer w.stop()
		w.await(w.confirmed, 20)
		w.stop()
		c.Crash(machine.LoseNothing, 1)
		c.Begin(2)
		eventually(c.Clients, "broker 2 leads", func() bool { return c.LeaderOf("t", 0) == 2 })
		c.Produce(c.Client(), testbed.Numbered("t", 0, 20, 15, 20)...)
		next := startWorkers(c, 1, acceptRecord)
		defer next.stop()
		next.await(next.confirmed, 15)
		if next.stop(); len(next.seen) != 15 {
			t.Errorf("%d records are delivered after the unclean election, want 15", len(next.seen))
		}
	})
}

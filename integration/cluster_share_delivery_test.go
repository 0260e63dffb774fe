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
)

// configureWorkers makes the share group "workers" start at the earliest offset, with more names and values.
func (c *cluster) configureWorkers(settings ...string) {
	group := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers"}
	for settings = append(settings, "share.auto.offset.reset", "earliest"); len(settings) > 0; settings = settings[2:] {
		group.Configs = append(group.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: settings[0], Value: &settings[1]})
	}
	request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{group}}
	must(c.t, kerr.ErrorForCode(try(request.RequestWith(c.context(), c.client())).orFail(c.t).Resources[0].ErrorCode))
}

// shareWorkers are franz-go share consumers of topic "t". They fail the test if a confirmed record comes again.
type shareWorkers struct {
	c    *cluster
	stop func()

	mu              sync.Mutex
	seen, confirmed map[string]time.Time
	active          map[int]bool
}

func (c *cluster) startWorkers(count int, decide func(*kgo.Record) kgo.AckStatus) *shareWorkers {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	w := &shareWorkers{
		c: c, stop: func() { cancel(); running.Wait() },
		seen: map[string]time.Time{}, confirmed: map[string]time.Time{}, active: map[int]bool{},
	}
	for number := range count {
		failed := false
		client := c.client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("t"), kgo.ShareMaxRecords(10),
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
						c.t.Errorf("offset %d is delivered again", r.Offset)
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
	w.c.t.Helper()
	w.c.within(3*time.Minute, fmt.Sprint("the workers have ", count, " records"), func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return len(records) >= count
	})
}

func TestShareConsumersThroughFailOvers(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		c.configureWorkers()
		coordinator := c.coordinatorOf("workers")
		leader := c.others(coordinator)[0]
		c.createOn(append(c.others(coordinator), coordinator), "t", map[string]string{"min.insync.replicas": "2"})
		c.produce(c.client(), numbered("t", 0, 0, 2000, 20)...)
		w := c.startWorkers(3, acceptRecord)
		defer w.stop()
		for i, ids := range [][]int{{leader}, {coordinator}, {1, 2, 3}} {
			w.await(w.confirmed, 200+500*i)
			c.crash(loseNothing, ids...)
			c.sleep(10 * time.Second)
			c.begin(ids...)
		}
		w.await(w.seen, 2000)
		if w.stop(); len(w.active) != 3 {
			t.Errorf("%d of 3 consumers got records", len(w.active))
		}
	})
}

func TestShareConsumersReadTheBucketAndWriteDeadLetters(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		c.configureWorkers("errors.deadletterqueue.topic.name", "dlq.t", "errors.deadletterqueue.copy.record.enable", "true")
		c.createOn([]int{1}, "t", tiered(map[string]string{"internal.segment.bytes": "3000"}))
		c.createOn([]int{2, 3}, "dlq.t", map[string]string{"errors.deadletterqueue.group.enable": "true"})
		sent, producer := numbered("t", 0, 0, 200, 100), c.client()
		for some := range chunks(sent, 7) {
			c.produce(producer, some...)
		}
		c.eventually("most records are only in the bucket", func() bool { return c.offsetAt("t", 0, earliestLocal) > 150 })
		w := c.startWorkers(2, func(r *kgo.Record) kgo.AckStatus {
			return cmp.Or(map[int64]kgo.AckStatus{3: kgo.AckReject, 100: kgo.AckRelease}[r.Offset], kgo.AckAccept)
		})
		defer w.stop()
		w.await(w.confirmed, 199)
		for i, letter := range c.readTo("dlq.t", 0, 0, 2) {
			offset, count := []int{3, 100}[i], []string{"1", "5"}[i]
			if !sameBytes(letter.Value, sent[offset].Value) || string(letter.Headers[4].Value) != count {
				t.Errorf("letter %d has %q and %q", i, letter.Value, letter.Headers)
			}
		}
	})
}

func TestShareConsumersGetNewRecordsAtOldOffsets(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		c.configureWorkers()
		c.coordinatorOf("workers")
		c.createOn([]int{1, 2}, "t", map[string]string{"min.insync.replicas": "1", "unclean.leader.election.enable": "true"})
		c.produce(c.client(), numbered("t", 0, 0, 10, 20)...)
		c.stop(2)
		c.produce(c.client(), numbered("t", 0, 10, 10, 20)...)
		w := c.startWorkers(1, acceptRecord)
		defer w.stop()
		w.await(w.confirmed, 20)
		w.stop()
		c.crash(loseNothing, 1)
		c.begin(2)
		c.eventually("broker 2 leads", func() bool { return c.leaderOf("t", 0) == 2 })
		c.produce(c.client(), numbered("t", 0, 20, 15, 20)...)
		next := c.startWorkers(1, acceptRecord)
		defer next.stop()
		next.await(next.confirmed, 15)
		if next.stop(); len(next.seen) != 15 {
			t.Errorf("%d records are delivered after the unclean election, want 15", len(next.seen))
		}
	})
}

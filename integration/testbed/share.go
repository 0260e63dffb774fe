package testbed

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/wire"
)

// ConfigureWorkers makes the share group "workers" start at the earliest offset. Further settings are alternating names
// and values.
func (c *Cluster) ConfigureWorkers(settings ...string) {
	group := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers",
	}
	for settings = append(settings, "share.auto.offset.reset", "earliest"); len(settings) > 0; settings = settings[2:] {
		group.Configs = append(group.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: settings[0], Value: &settings[1]})
	}
	request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{group}}
	c.Must(kerr.ErrorForCode(Try(request.RequestWith(c.Ctx(), c.Client())).OrFail(c.T).Resources[0].ErrorCode))
}

// ShareWorkers are share consumers of topic t. They fail the test if a confirmed record is delivered again.
type ShareWorkers struct {
	c    *Cluster
	Stop func()

	mu              sync.Mutex
	Seen, Confirmed map[string]time.Time
	Active          map[int]bool
}

// StartWorkers starts share consumers that acknowledge each record as decide says.
func (c *Cluster) StartWorkers(count int, decide func(*kgo.Record) kgo.AckStatus) *ShareWorkers {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	w := &ShareWorkers{
		c: c, Stop: func() { cancel(); running.Wait() },
		Seen: map[string]time.Time{}, Confirmed: map[string]time.Time{}, Active: map[int]bool{},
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
					w.Seen[string(r.Value)], w.Active[number] = acquired, true
					if at, found := w.Confirmed[string(r.Value)]; found && acquired.After(at) {
						c.Errorf("offset %d is delivered again", r.Offset)
					}
				}
				failed = false
				w.mu.Unlock()
				<-time.After(time.Second)
				for _, r := range records {
					r.Ack(decide(r))
				}
				err := client.FlushAcks(ctx)
				w.mu.Lock()
				for _, r := range records {
					if err == nil && !failed && decide(r) != kgo.AckRelease {
						w.Confirmed[string(r.Value)] = time.Now()
					}
				}
				w.mu.Unlock()
			}
		})
	}
	return w
}

// AcceptRecord makes workers accept every record.
func AcceptRecord(*kgo.Record) kgo.AckStatus { return kgo.AckAccept }

// Await waits until records, which is Seen or Confirmed, has count entries.
func (w *ShareWorkers) Await(records map[string]time.Time, count int) {
	w.c.Helper()
	w.c.Within(3*time.Minute, fmt.Sprint("the workers have ", count, " records"), func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return len(records) >= count
	})
}

// ResetOfQueue returns a request that sets the start offset of share group q in partition 0.
func ResetOfQueue(topic string, start int64) kmsg.Request {
	request := apitest.Names{Group: "q", Topic: topic}.Request(wire.KeyAlterShareGroupOffsets)
	request.(*kmsg.AlterShareGroupOffsetsRequest).Topics[0].Partitions[0].StartOffset = start
	return request
}

// QueueOffsets returns the offsets of share group q.
func (c *Cluster) QueueOffsets() kadm.ShareOffsets {
	c.Helper()
	described := Try(c.Admin().DescribeShareGroupOffsets(c.Ctx(), "q")).OrFail(c.T)["q"]
	c.Must(described.Err)
	return described.Offsets
}

// ExpectQueueAt checks the start offset and the lag of share group q in partition 0.
func (c *Cluster) ExpectQueueAt(topic string, start, lag int64) {
	c.Helper()
	if got, found := c.QueueOffsets()[topic][0]; !found || got.StartOffset != start || got.Lag != lag {
		c.Fatalf("the group has %+v in %s, want start offset %d and lag %d", got, topic, start, lag)
	}
}

// AcceptQueued receives count records in share group q, and accepts all but the held offsets of the last poll.
func (c *Cluster) AcceptQueued(topic string, count int, held ...int64) *kgo.Client {
	c.Helper()
	member := c.Client(kgo.ShareGroup("q"), kgo.ConsumeTopics(topic), kgo.ShareMaxRecordsStrict())
	ctx, cancel := context.WithTimeout(c.Ctx(), 20*time.Second)
	defer cancel()
	got := 0
	for got < count && ctx.Err() == nil {
		for _, record := range member.PollFetches(ctx).Records() {
			got++
			if !slices.Contains(held, record.Offset) {
				record.Ack(kgo.AckAccept)
			}
		}
	}
	if got != count {
		c.Fatalf("received %d records of %s, want %d", got, topic, count)
	}
	c.Must(member.FlushAcks(ctx))
	return member
}

//go:build integration

package scale

import (
	"bytes"
	"flag"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

var fullGrid = flag.Bool("full-grid", false, "run every combination of partitions, consumers, paces and batches")

const (
	mib         = 1 << 20
	fetchMemory = 128 * mib
	noDiskCache = "firn.tier.cache.bytes=0"
)

// segments has the segments of 1 GiB that earlier tests have made up.
var segments = map[Shape]*Segment{}

// replay is a topic whose partitions each have one remote segment of the default size.
type replay struct {
	*Cluster
	topic   kafka.TopicID
	segment *Segment
	offsets []int64 // the next one of each partition
}

func runReplay(t *testing.T, partitions int, shape Shape, cache string, body func(*replay)) {
	shape.Batches = 1 << 30 / (shape.ValueBytes + 72)
	if segments[shape] == nil {
		made, err := NewSegment(t.Context(), shape)
		if err != nil {
			t.Fatal(err)
		}
		segments[shape] = made
	}
	Run(t, 1, []string{"firn.tier.fetch.memory.bytes=134217728", cache}, func(c *Cluster) {
		r := &replay{Cluster: c, segment: segments[shape], offsets: make([]int64, partitions)}
		r.topic = c.Seed("t", partitions, c.Of(r.segment))
		body(r)
	})
}

// consumer has the Java consumer's default limits and order of partitions, but does not fetch while it processes.
type consumer struct {
	*replay
	client         *kgo.Client
	partitions     []int32
	partitionBytes int32
	live           []kmsg.FetchRequestTopic // also fetched, always at the same offsets
}

// consumer returns one of every step-th partition from first to end.
func (r *replay) consumer(first, end, step int) *consumer {
	c := &consumer{replay: r, client: r.Client(), partitionBytes: mib}
	for p := first; p < end; p += step {
		c.partitions = append(c.partitions, int32(p))
	}
	return c
}

// fetch checks every byte of one response, and returns their number.
func (c *consumer) fetch() (size int) {
	request, topic := kmsg.NewPtrFetchRequest(), kmsg.FetchRequestTopic{TopicID: c.topic}
	request.ReplicaID, request.SessionEpoch = -1, -1
	request.MinBytes, request.MaxWaitMillis, request.MaxBytes = 1, 500, 50*mib
	for _, p := range c.partitions {
		wanted := kmsg.NewFetchRequestTopicPartition()
		wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = p, c.offsets[p], c.partitionBytes
		topic.Partitions = append(topic.Partitions, wanted)
	}
	request.Topics = append([]kmsg.FetchRequestTopic{topic}, c.live...)
	response, err := request.RequestWith(c.Context(), c.client.SeedBrokers()[0])
	c.Must(err)
	var unserved, served []int32
	for _, p := range response.Topics[0].Partitions {
		if p.ErrorCode != 0 {
			c.Fatalf("partition %d: %v", p.Partition, kafka.Errno(p.ErrorCode))
		}
		for batch := range slices.Chunk(p.RecordBatches, len(c.segment.batch)) {
			if !bytes.HasPrefix(batch, c.segment.headers[c.offsets[p.Partition]][:]) ||
				!bytes.Equal(batch[record.HeaderSize:], c.segment.batch[record.HeaderSize:]) {
				c.Fatalf("partition %d has wrong bytes at offset %d", p.Partition, c.offsets[p.Partition])
			}
			c.offsets[p.Partition]++
		}
		size += len(p.RecordBatches)
		if len(p.RecordBatches) == 0 {
			unserved = append(unserved, p.Partition)
		} else {
			served = append(served, p.Partition)
		}
	}
	c.partitions = slices.Concat(unserved, served)
	if size > int(request.MaxBytes) {
		c.Errorf("a response has %d bytes", size)
	}
	return size
}

// run processes records at a pace for some time, and returns the rate that it reached. Both are in MB/s.
func (c *consumer) run(pace float64, duration time.Duration) (rate float64) {
	began, total := time.Now(), 0
	for time.Since(began) < duration {
		size := c.fetch()
		total += size
		time.Sleep(time.Duration(float64(size) / pace * float64(time.Microsecond)))
	}
	return float64(total) / 1e6 / time.Since(began).Seconds()
}

// group shares all partitions and a pace between consumers. It returns their rate after the time to warm up.
func (r *replay) group(consumers int, pace float64, warmUp, duration time.Duration) (rate float64) {
	var running sync.WaitGroup
	rates := make([]float64, consumers)
	for i := range consumers {
		c := r.consumer(i, len(r.offsets), consumers)
		running.Go(func() {
			c.run(pace/float64(consumers), warmUp)
			rates[i] = c.run(pace/float64(consumers), duration)
		})
	}
	running.Wait()
	for _, one := range rates {
		rate += one
	}
	return rate
}

// checkDownloads bounds the data that was downloaded for each byte consumed. What is read ahead of the end does not
// count, but must fit into the memory. Every partition must have had records, and one request for its tail.
func (r *replay) checkDownloads(most float64) {
	r.Helper()
	usage, tail, batches := r.Store.TakeUsage(), r.segment.object.Tail, int64(0)
	for _, offset := range r.offsets {
		batches += offset
	}
	needed := float64(batches) * float64(tail.StoredBytes()) / float64(tail.BatchCount)
	data, repeated := usage.Reads(Data), usage.Reads(Repeated)
	times, consumed := 1+float64(repeated.Bytes)/needed, batches*int64(len(r.segment.batch))
	r.Logf("%d MB in %d requests, %.3f bytes for each; %d tails; %d to %d batches of a partition", consumed/1e6,
		data.Requests, times, usage.Reads(Tail).Requests, slices.Min(r.offsets), slices.Max(r.offsets))
	if unread := float64(data.Bytes) - most*needed; times > most || unread > fetchMemory {
		r.Errorf("want at most %.2f bytes for each; %.0f more are unread", most, unread)
	}
	if float64(data.Requests) > most*float64(consumed+fetchMemory)/mib {
		r.Error("there is more than one request for each MiB")
	}
	r.Equal("requests for tails", usage.Reads(Tail).Requests, len(r.offsets))
	if slices.Min(r.offsets) == 0 {
		r.Error("a partition has had no records")
	}
}

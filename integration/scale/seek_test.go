//go:build integration

package scale

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	seekBegin  = 800_000_000_000
	markerTime = 900_000_000_000
)

// seek repeats a ListOffsets request that has a timeout of a second until it is answered.
func (c *Cluster) seek(timestamp int64) (offset int64, attempts int) {
	client := c.Client()
	defer client.Close()
	request, asked := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
	request.TimeoutMillis, asked.Timestamp = 1000, timestamp
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked}}}
	for attempts = 1; attempts < 200; attempts++ {
		found := testbed.Try(request.RequestWith(c.Ctx(), client.SeedBrokers()[0])).OrFail(c.T).Topics[0].Partitions[0]
		if found.ErrorCode != int16(kafka.RequestTimedOut) {
			c.Must(kerr.ErrorForCode(found.ErrorCode))
			return found.Offset, attempts
		}
	}
	c.Fatalf("the lookup of %d does not end", timestamp)
	return 0, 0
}

func TestSeekScansASegmentWithoutBoundsOnceDespiteTimeouts(t *testing.T) {
	const batches, size = 16 << 10, 1 << 30
	segment := testbed.Try(NewSegment(t.Context(), Shape{
		FirstTimestamp: seekBegin, Batches: batches, ValueBytes: size / batches, MarkerTimestamp: markerTime,
	})).OrFail(t)
	Run(t, 1, []string{noDiskCache, "firn.tier.fetch.memory.bytes=67108864"}, func(c *Cluster) {
		c.Seed("t", 1, c.Of(segment))
		offset, attempts := c.seek(seekBegin + 10*batches)
		usage := c.Store.TakeUsage()
		c.Logf("%d attempts, %+v, repeated %+v", attempts, usage.Reads(Data), usage.Reads(Repeated))
		if offset != -1 || attempts < 5 || usage.Reads(Data).Bytes > size+size/20 {
			c.Errorf("a seek past the records finds offset %d in %d attempts, and reads %+v", offset, attempts, usage.Reads(Data))
		}
		if used := c.Metric("firn_tier_fetch_cache_bytes"); used > 64<<20 || used == 0 {
			c.Errorf("remote reads use %.0f bytes", used)
		}
		for _, want := range []int64{batches - 1, batches / 3, batches} {
			offset, _ := c.seek(seekBegin + 10*want)
			if read := c.Store.TakeUsage().Reads(Data); offset != want && want < batches || read.Bytes > 16<<20 {
				c.Errorf("after the scan, a seek to offset %d finds %d, and reads %+v", want, offset, read)
			}
		}
	})
}

//suite:compat
func TestSeekSkipsSegmentsByTheirBounds(t *testing.T) {
	const count, batches, size = 100, 100, 5 << 20
	var segments []*Segment
	for i := range int64(count) {
		segments = append(segments, testbed.Try(NewSegment(t.Context(), Shape{
			BaseOffset: i * batches, FirstTimestamp: seekBegin + 10*i*batches, Batches: batches, ValueBytes: size / batches,
			MarkerTimestamp: markerTime + i, TimeBounds: true,
		})).OrFail(t))
	}
	Run(t, 1, []string{noDiskCache}, func(c *Cluster) {
		c.Seed("t", 1, c.Of(segments...))
		for _, step := range []struct{ timestamp, offset, tails int64 }{
			{seekBegin + 10*9050, 9050, count + 1},
			{seekBegin + 10*4050, 4050, 1},
			{testbed.MaxTimestamp, count*batches - 1, 11},
			{markerTime, -1, 0},
		} {
			begun := time.Now()
			offset, _ := c.seek(step.timestamp)
			usage := c.Store.TakeUsage()
			if data, tails := usage.Reads(Data), usage.Reads(Tail); offset != step.offset || data.Bytes > size+size/100 ||
				tails.Requests > step.tails || time.Since(begun) > 2*time.Second {
				c.Errorf("%+v: offset %d after %v, data %+v, tails %+v", step, offset, time.Since(begun), data, tails)
			}
		}
	})
}

package testbed

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Read consumes a partition from an offset to its current high watermark.
func (c *Clients) Read(topic string, partition int32, from int64, options ...kgo.Opt) []*kgo.Record {
	c.Helper()
	return c.ReadTo(topic, partition, from, c.EndOf(topic, partition), options...)
}

// EndOf returns the high watermark of a partition.
func (c *Clients) EndOf(topic string, partition int32) int64 {
	c.Helper()
	end, ok := c.EndOffsets(topic).Lookup(topic, partition)
	if !ok || end.Err != nil {
		c.Fatalf("no end of %s-%d: %v", topic, partition, end.Err)
	}
	return end.Offset
}

// EndOffsets returns the high watermarks of a topic. It retries during elections.
func (c *Clients) EndOffsets(topic string) kadm.ListedOffsets {
	c.Helper()
	admin, ctx := c.Admin(), c.Ctx()
	for {
		ends, err := admin.ListEndOffsets(ctx, topic)
		elected := false // a moment ago, so that its followers have not fetched yet
		ends.Each(func(end kadm.ListedOffset) { elected = elected || errors.Is(end.Err, kerr.OffsetNotAvailable) })
		if err == nil && !elected {
			return ends
		}
		if err != nil && !errors.As(err, new(*kadm.ShardErrors)) || ctx.Err() != nil {
			c.Fatalf("the ends of %s: %v", topic, err)
		}
		<-time.After(100 * time.Millisecond)
	}
}

// ReadTo consumes the offsets [from, end) of a partition and checks that they come in order and without a gap.
func (c *Clients) ReadTo(topic string, partition int32, from, end int64, options ...kgo.Opt) []*kgo.Record {
	c.Helper()
	if from >= end {
		return nil
	}
	client := c.Client(append([]kgo.Opt{
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().At(from)}}),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()),
	}, options...)...)
	defer client.Close()
	var records []*kgo.Record
	ctx := c.Ctx()
	for next := from; next < end; {
		fetches := client.PollFetches(ctx)
		c.Must(fetches.Err())
		for _, record := range fetches.Records() {
			if record.Offset != next {
				c.Fatalf("%s-%d: offset %d was followed by %d", topic, partition, next-1, record.Offset)
			}
			records = append(records, record)
			next++
		}
	}
	return records[:end-from]
}

// Produce sends records and waits until all of them are acknowledged. It fails the test if one is not.
func (c *Clients) Produce(client *kgo.Client, records ...*kgo.Record) {
	c.Helper()
	c.Must(client.ProduceSync(c.Ctx(), records...).FirstErr())
}

// Numbered returns records with distinct values of about size bytes.
func Numbered(topic string, partition int32, first, count, size int) []*kgo.Record {
	records := make([]*kgo.Record, count)
	for i := range records {
		records[i] = &kgo.Record{
			Topic: topic, Partition: partition,
			Key:   fmt.Appendf(nil, "key %d", first+i),
			Value: fmt.Appendf(bytes.Repeat([]byte{'.'}, size), " %s-%d record %d", topic, partition, first+i),
		}
	}
	return records
}

// ExpectSame compares what was read with what was sent, including offsets and times.
func ExpectSame(t *testing.T, got, want []*kgo.Record) {
	t.Helper()
	if len(got) != len(want) {
		t.Fatalf("%d records, want %d", len(got), len(want))
	}
	for i := range want {
		if difference := differ(got[i], want[i]); difference != "" {
			t.Fatalf("record %d: %s", i, difference)
		}
	}
}

// differ describes the first difference between two records, or returns "".
func differ(got, want *kgo.Record) string {
	switch {
	case got.Offset != want.Offset:
		return fmt.Sprintf("offset %d, want %d", got.Offset, want.Offset)
	case !SameBytes(got.Key, want.Key):
		return fmt.Sprintf("key %q, want %q", Shorten(got.Key), Shorten(want.Key))
	case !SameBytes(got.Value, want.Value):
		return fmt.Sprintf("value %q, want %q", Shorten(got.Value), Shorten(want.Value))
	case got.Timestamp.UnixMilli() != want.Timestamp.UnixMilli():
		return fmt.Sprintf("timestamp %v, want %v", got.Timestamp, want.Timestamp)
	case len(got.Headers) != len(want.Headers):
		return fmt.Sprintf("%d headers, want %d", len(got.Headers), len(want.Headers))
	}
	for i, header := range want.Headers {
		if got.Headers[i].Key != header.Key || !SameBytes(got.Headers[i].Value, header.Value) {
			return fmt.Sprintf("header %d is %v, want %v", i, got.Headers[i], header)
		}
	}
	return ""
}

// SameBytes is bytes.Equal, but distinguishes null from empty.
func SameBytes(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }

// Shorten leaves out the middle of a long text.
func Shorten(text []byte) []byte {
	const most = 80
	if len(text) <= most {
		return text
	}
	return append(text[:most/2:most/2], text[len(text)-most/2:]...)
}

// ReadAll consumes a whole partition with its control records, and tolerates gaps.
func (c *Cluster) ReadAll(topic string, partition int32, options ...kgo.Opt) (records []*kgo.Record) {
	c.Helper()
	end := c.EndOf(topic, partition)
	client := c.Client(append([]kgo.Opt{
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}}),
		kgo.KeepControlRecords(), // they end a topic that ends with a transaction
	}, options...)...)
	defer client.Close()
	ctx := c.Ctx()
	for position := int64(0); position < end; {
		fetches := client.PollFetches(ctx)
		c.Must(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) {
			position = record.Offset + 1
			records = append(records, record)
		})
	}
	return records
}

// CommittedRecords returns the committed records of partition 0.
func (c *Cluster) CommittedRecords(topic string) []*kgo.Record {
	read := c.ReadAll(topic, 0, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	return slices.DeleteFunc(read, func(r *kgo.Record) bool { return r.Attrs.IsControl() })
}

// ProduceBatches produces numbered records in small batches, so that segments can roll between them.
func (c *Cluster) ProduceBatches(topic string, partition int32, first, count int) []*kgo.Record {
	c.Helper()
	client := c.Client()
	defer client.Close()
	sent := Numbered(topic, partition, first, count, 100)
	for batch := range slices.Chunk(sent, 20) {
		c.Produce(client, batch...)
	}
	return sent
}

// The timestamps that have a special meaning in ListOffsets.
const (
	Latest                = -1
	Earliest              = -2
	MaxTimestamp          = -3
	EarliestLocal         = -4
	LatestTiered          = -5
	EarliestPendingUpload = -6
)

// OffsetAt sends a ListOffsets request.
func (c *Clients) OffsetAt(topic string, partition int32, timestamp int64) int64 {
	c.Helper()
	client := c.Client()
	defer client.Close()
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID = -1
	asked, of := kmsg.NewListOffsetsRequestTopic(), kmsg.NewListOffsetsRequestTopicPartition()
	of.Partition, of.Timestamp, asked.Topic = partition, timestamp, topic
	asked.Partitions = append(asked.Partitions, of)
	request.Topics = append(request.Topics, asked)
	found := Try(request.RequestWith(c.Ctx(), client)).OrFail(c.T).Topics[0].Partitions[0]
	c.Must(kerr.ErrorForCode(found.ErrorCode))
	return found.Offset
}

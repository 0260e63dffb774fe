//go:build integration

package simulation

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/machine"
)

// rawClient sends single requests and never retries, so it sees each response that a broker gives. Like any client, it
// stays with a leader until a request fails.
type rawClient struct {
	*kgo.Client
	routes map[*history]kmsg.MetadataResponseTopicPartition
}

// rawClient returns a client that the caller closes.
func (a *actor) rawClient(options ...kgo.Opt) *rawClient {
	client := a.client(append([]kgo.Opt{kgo.RequestRetries(0)}, options...)...)
	return &rawClient{client, map[*history]kmsg.MetadataResponseTopicPartition{}}
}

func (c *rawClient) route(p *partition) (kmsg.MetadataResponseTopicPartition, error) {
	if route, known := c.routes[p.history]; known {
		return route, nil
	}
	ctx, cancel := request()
	defer cancel()
	asked := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &p.topic.name}}}
	response, err := asked.RequestWith(ctx, c)
	if err != nil {
		return kmsg.MetadataResponseTopicPartition{}, err
	}
	for _, route := range response.Topics[0].Partitions {
		if route.Partition == p.number && route.Leader >= 0 && response.Topics[0].TopicID == p.topic.id {
			c.routes[p.history] = route
			return route, nil
		}
	}
	return kmsg.MetadataResponseTopicPartition{}, fmt.Errorf("%v has no leader", p)
}

// checked returns the error of a request or its error code, and forgets the route if there is one.
func (c *rawClient) checked(p *partition, err error, code func() int16) error {
	if err == nil {
		err = kerr.ErrorForCode(code())
	}
	if err != nil {
		delete(c.routes, p.history)
	}
	return err
}

// The timestamps of ListOffsets.
const (
	latestOffset     = -1
	earliestOffset   = -2
	largestTimestamp = -3
)

// listOffset also returns the leader epoch in which the broker has responded.
func (c *rawClient) listOffset(p *partition, timestamp int64) (offset int64, epoch int32, err error) {
	route, err := c.route(p)
	if err != nil {
		return 0, 0, err
	}
	asked := kmsg.NewPtrListOffsetsRequest()
	asked.ReplicaID, asked.TimeoutMillis = -1, 1000
	asked.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: p.topic.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{
		{Partition: p.number, CurrentLeaderEpoch: route.LeaderEpoch, Timestamp: timestamp},
	}}}
	ctx, cancel := request()
	defer cancel()
	response, err := asked.RequestWith(ctx, c.Broker(int(route.Leader)))
	if err := c.checked(p, err, func() int16 { return response.Topics[0].Partitions[0].ErrorCode }); err != nil {
		return 0, 0, err
	}
	return response.Topics[0].Partitions[0].Offset, route.LeaderEpoch, nil
}

// fetched is the response to one Fetch request.
type fetched struct {
	contents
	logStart int64
	limit    int64 // the high watermark, or the last stable offset with read_committed
}

// fetch reads from the leader, or from any replica that is in sync.
func (c *rawClient) fetch(a *actor, p *partition, from int64, committedOnly, anyReplica bool) (fetched, error) {
	route, err := c.route(p)
	if err != nil {
		return fetched{}, err
	}
	got := fetched{contents: contents{start: from, committedOnly: committedOnly, asked: time.Now()}}
	asked, one, source := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition(), route.Leader
	if anyReplica && len(route.ISR) > 0 { // a follower may still have records that an unclean election has discarded
		source, got.asked = oneOf(a.random, route.ISR...), time.Time{}
	}
	one.Partition, one.CurrentLeaderEpoch, one.FetchOffset = p.number, route.LeaderEpoch, from
	one.PartitionMaxBytes = oneOf[int32](a.random, 4000, 1<<20, 1<<20)
	asked.ReplicaID, asked.SessionEpoch, asked.MaxWaitMillis, asked.MinBytes = -1, -1, 50, 1
	asked.Topics = []kmsg.FetchRequestTopic{{
		Topic: p.topic.name, TopicID: p.topic.id, Partitions: []kmsg.FetchRequestTopicPartition{one},
	}}
	options := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Offset: from, Topic: p.topic.name, Partition: p.number}
	if committedOnly {
		asked.IsolationLevel, options.IsolationLevel = 1, kgo.ReadCommitted()
	}
	ctx, cancel := request()
	defer cancel()
	response, err := asked.RequestWith(ctx, c.Broker(int(source)))
	if err := c.checked(p, err, func() int16 {
		if response.ErrorCode != 0 {
			return response.ErrorCode
		}
		return response.Topics[0].Partitions[0].ErrorCode
	}); err != nil {
		a.tracef("failed to fetch offset %d of %v from broker %d: %v", from, p, source, err)
		return got, err
	}
	raw := &response.Topics[0].Partitions[0]
	a.expectUnaltered(p, source, raw.RecordBatches)
	decoded, next := kgo.ProcessFetchPartition(options, raw, machine.Decompressor(), nil)
	a.must(fmt.Sprintf("decode %v from offset %d on broker %d", p, from, source), decoded.Err)
	got.records, got.end, got.bytes = decoded.Records, next, sharesOf(raw.RecordBatches)
	got.highWatermark = raw.HighWatermark
	got.logStart, got.limit = raw.LogStartOffset, raw.HighWatermark
	if committedOnly {
		got.limit = raw.LastStableOffset
	}
	return got, nil
}

// sharesOf divides the size of each complete batch among its offsets.
func sharesOf(batches []byte) map[int64]int64 {
	shares := map[int64]int64{}
	for batch, rest, err := record.Next(batches); err == nil; batch, rest, err = record.Next(rest) {
		count := int64(max(1, batch.Count()))
		for offset := batch.BaseOffset(); offset <= batch.LastOffset(); offset++ {
			shares[offset] = (int64(batch.Size()) + count - 1) / count
		}
	}
	return shares
}

// scan reads a partition from its log start offset until it has caught up with its leader.
func (c *rawClient) scan(a *actor, p *partition, committedOnly bool) (all contents, err error) {
	all = contents{committedOnly: committedOnly, asked: time.Now(), bytes: map[int64]int64{}}
	if all.start, _, err = c.listOffset(p, earliestOffset); err != nil {
		return all, err
	}
	all.end = all.start
	for progress := time.Now(); time.Since(progress) < 5*time.Second; {
		got, err := c.fetch(a, p, all.end, committedOnly, false)
		if err != nil {
			return all, fmt.Errorf("fetch offset %d: %w", all.end, err)
		}
		if got.end > all.end {
			progress = time.Now()
		}
		all.end, all.highWatermark, all.records = got.end, got.highWatermark, slices.Concat(all.records, got.records)
		for _, r := range got.records {
			all.bytes[r.Offset] = got.bytes[r.Offset]
		}
		if all.end >= got.limit {
			return all, nil
		}
		time.Sleep(time.Since(progress) / 2)
	}
	return all, fmt.Errorf("the leader returns nothing at offset %d", all.end)
}

// read reads a whole partition from its leader, up to a high watermark that is not older than the call.
func (a *actor) read(p *partition) contents { return a.readAll(p, false) }

// readCommitted is read with read_committed. It waits for open transactions.
func (a *actor) readCommitted(p *partition) contents { return a.readAll(p, true) }

func (a *actor) readAll(p *partition, committedOnly bool, options ...kgo.Opt) (all contents) {
	client := a.rawClient(options...)
	defer client.Close()
	what := fmt.Sprintf("%v is read to its end (read_committed: %t)", p, committedOnly)
	a.within(3*time.Minute, what, func() (err error) {
		all, err = client.scanToEnd(a, p, committedOnly)
		return err
	})
	return all
}

// scanToEnd is scan up to a high watermark that is not older than the call.
func (c *rawClient) scanToEnd(a *actor, p *partition, committedOnly bool) (all contents, err error) {
	asked := time.Now()
	end, _, err := c.listOffset(p, latestOffset)
	if err != nil {
		return all, fmt.Errorf("list the latest offset: %w", err)
	}
	if all, err = c.scan(a, p, committedOnly); err == nil && all.end < end {
		return all, fmt.Errorf("readers stop at offset %d of %d", all.end, end)
	}
	all.asked = asked
	return all, err
}

// audit compares a partition, as its current leader has it, with the ledger. No transaction may stay open.
func (a *actor) audit(p *partition) {
	p.compare(a, a.read(p))
	p.compare(a, a.readCommitted(p))
}

//go:build integration

package simulation

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
)

// leaderOnlyWriters write with acks=1, so that leaders have records that no other replica ever gets.
func leaderOnlyWriters(a *actor) {
	for range 2 {
		a.work(func(a *actor) { writeWithoutRetries(a, kgo.LeaderAck()) })
	}
}

// oneShotWriter writes with acks=all, and gives up on a record after any error. Then the offsets that a failed write
// had on a former leader go to other records.
func oneShotWriter(a *actor) {
	a.work(func(a *actor) { writeWithoutRetries(a, kgo.AllISRAcks()) })
}

func writeWithoutRetries(a *actor, acks kgo.Acks) {
	client := a.rawClient(kgo.RequiredAcks(acks), kgo.DisableIdempotentWrite())
	defer client.Close()
	for ; !a.over(); time.Sleep(upTo(a.random, 300*time.Millisecond)) {
		_ = client.produce(a, oneOf(a.random, a.sharedPartitions()...), acks == kgo.AllISRAcks()) // the ledger judges
	}
}

// produce sends one record once, and tells the ledger what the response proves.
func (c *rawClient) produce(a *actor, p *partition, acksAll bool) error {
	if _, err := c.route(p); err != nil {
		return err
	}
	r, w := p.newRecord(a, origin{once: true})
	return c.send(a, p, r, w, acksAll)
}

// send is produce for a given record. It sets the record's offset.
func (c *rawClient) send(a *actor, p *partition, r *kgo.Record, w *write, acksAll bool) error {
	route, err := c.route(p)
	if err != nil {
		return err
	}
	batch := record.NewBuilder(record.PlainProducer())
	batch.Append(w.timestamp, r.Key, r.Value)
	if r.Offset, err = c.sendBatch(a, p, route.Leader, batch.Build()); err != nil || !acksAll {
		a.tracef("wrote %v to %v on broker %d: %v", w, p, route.Leader, err)
	}
	switch {
	case err == nil && acksAll:
		p.note(a, r, "acknowledged")
	case errors.Is(err, kerr.NotEnoughReplicas):
		p.model.mu.Lock()
		defer p.model.mu.Unlock()
		w.rejected = err
		if w.highest >= 0 {
			a.failf("%v was read at offset %d of %v, and is rejected with %v", w, w.highest, p, err)
		}
	}
	return err
}

func (c *rawClient) sendBatch(a *actor, p *partition, leader int32, batch record.Batch) (offset int64, err error) {
	asked := kmsg.ProduceRequest{TimeoutMillis: int32(a.session.Milliseconds()), Topics: []kmsg.ProduceRequestTopic{{
		Topic: p.topic.name, TopicID: p.topic.id,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.number, Records: batch}},
	}}}
	ctx, cancel := request()
	defer cancel()
	response, err := asked.RequestWith(ctx, c.Broker(int(leader)))
	if err = c.checked(p, err, func() int16 { return response.Topics[0].Partitions[0].ErrorCode }); err != nil {
		return 0, err
	}
	return response.Topics[0].Partitions[0].BaseOffset, nil
}

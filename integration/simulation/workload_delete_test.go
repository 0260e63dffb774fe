//go:build integration

package simulation

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// deleteRecords moves log start offsets, also into the middle of a batch and up to the high watermark.
func deleteRecords(a *actor) {
	a.work(func(a *actor) {
		client := a.rawClient()
		defer client.Close()
		all := a.sharedPartitions()
		victims := []*partition{oneOf(a.random, all...), oneOf(a.random, all...)}
		for ; !a.over(); time.Sleep(upTo(a.random, 5*a.session)) {
			client.deleteSome(a, oneOf(a.random, victims...))
		}
	})
}

func (c *rawClient) deleteSome(a *actor, p *partition) {
	if end, _, err := c.listOffset(p, latestOffset); err == nil && end > 0 {
		c.deleteBelow(a, p, max(0, end-a.random.Int64N(oneOf[int64](a.random, 1, 20, 100))))
	}
}

func (c *rawClient) deleteBelow(a *actor, p *partition, offset int64) {
	asked := kmsg.DeleteRecordsRequest{TimeoutMillis: int32(a.session.Milliseconds()), Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: p.topic.name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: p.number, Offset: offset}},
	}}}
	ctx, cancel := request()
	defer cancel()
	p.allowDeletion(offset)
	begun := time.Now()
	response, err := asked.RequestWith(ctx, c.Broker(int(c.routes[p.history].Leader)))
	if err = c.checked(p, err, func() int16 { return response.Topics[0].Partitions[0].ErrorCode }); err == nil {
		p.noteDeletion(offset, begun)
	}
	a.tracef("deleted the records of %v below %d: %v", p, offset, err)
}

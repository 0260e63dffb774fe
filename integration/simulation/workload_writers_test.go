//go:build integration

package simulation

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// writers has an idempotent producer for most shared partitions. Each of its records is stored once, and in order.
func writers(a *actor) {
	a.on(preparing, func(a *actor) {
		for i, p := range a.sharedPartitions() {
			if i == 0 || a.random.IntN(6) > 0 {
				a.work(func(a *actor) { writeInOrder(a, p) })
			}
		}
	})
}

// producer returns a client whose batches fit into the smallest segments.
func (a *actor) producer(options ...kgo.Opt) *kgo.Client {
	codec := oneOf(a.random, kgo.NoCompression(), kgo.NoCompression(), kgo.NoCompression(), kgo.NoCompression(),
		kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression())
	return a.client(append([]kgo.Opt{
		kgo.ProducerBatchMaxBytes(1500), kgo.ProducerLinger(time.Millisecond), kgo.ProduceRequestTimeout(2 * a.session),
		kgo.ProducerBatchCompression(codec), kgo.UnknownTopicRetries(-1),
	}, options...)...)
}

// idle pauses a client: mostly for less than a limit, and sometimes for several sessions.
func (a *actor) idle(limit time.Duration) {
	if a.random.IntN(40) == 0 {
		limit = 10 * a.session
	}
	time.Sleep(upTo(a.random, limit))
}

// writeInOrder starts a new producer if a restore gives its topic a new id.
func writeInOrder(a *actor, p *partition) {
	for life := 0; !a.over(); life++ {
		writeUntilRecreated(a, p, fmt.Sprint(a.path, ".", life))
	}
}

func writeUntilRecreated(a *actor, p *partition, producer string) {
	id := p.topic.id
	recreated := func() bool { return p.topic.id != id }
	client := a.producer()
	defer client.Close()
	for !a.over() && identify(client) != nil {
		time.Sleep(a.session)
	}
	const backlog = 200 // records
	for sequence := 0; !a.over() && !recreated(); a.idle(800 * time.Millisecond) {
		for range 1 + a.random.IntN(8) {
			if client.BufferedProduceRecords() > backlog {
				break
			}
			sequence++
			record, _ := p.newRecord(a, origin{once: true, producer: producer, sequence: sequence})
			client.Produce(context.Background(), record, func(record *kgo.Record, err error) {
				if err != nil && recreated() {
					return
				}
				a.must(fmt.Sprint("produce to ", p), err)
				p.note(a, record, "acknowledged")
			})
		}
	}
	if !recreated() {
		a.must("flush", client.Flush(context.Background()))
	}
}

package simulation

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// writers has an idempotent producer for each partition of a topic.
func writers(a *actor) {
	a.on(preparing, func(a *actor) {
		t := a.createTopic("events", 2, 3, "min.insync.replicas=2", "internal.segment.bytes=20000", "remote.storage.enable=false")
		for _, p := range t.partitions {
			client := a.client(kgo.ProducerBatchMaxBytes(3000), kgo.ProducerLinger(time.Millisecond),
				kgo.ProduceRequestTimeout(2*a.session))
			a.must("get a producer id", identify(client))
			a.work(func(a *actor) { write(a, client, p) })
		}
	})
}

func write(a *actor, client *kgo.Client, p *partition) {
	defer client.Close()
	for sent := int64(0); !a.over(); time.Sleep(upTo(a.random, 800*time.Millisecond)) {
		for range 1 + a.random.IntN(12) {
			number := sent
			sent++
			value := fmt.Appendf(nil, "%v record %d%s", p, number, strings.Repeat(".", a.random.IntN(300)))
			record := &kgo.Record{Topic: p.topic.name, Partition: p.number, Value: value}
			client.Produce(context.Background(), record, func(record *kgo.Record, err error) {
				a.must(fmt.Sprint("produce to ", p), err)
				if record.Offset != number {
					a.failf("record %d of %v has offset %d", number, p, record.Offset)
				}
				p.note(a, record, "acknowledged")
			})
		}
	}
	a.must("flush", client.Flush(context.Background()))
}

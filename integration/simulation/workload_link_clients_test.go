//go:build integration

package simulation

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// client runs a client until the cut-over.
func (m *migration) client(a *actor, run func(a *actor)) {
	child := a.child()
	m.clients.Go(func() { run(child) })
}

func (m *migration) stopping(a *actor) bool { return a.over() || m.moving.Load() }

func (m *migration) startClients(a *actor) {
	for _, p := range m.originals() {
		m.startProducer(a, p)
	}
	m.client(a, func(a *actor) {
		t := newTransactor("mover", m.originals)
		t.lossy = m.lossy
		t.runUntil(a, m.stopping, atSource)
	})
	m.client(a, m.readCopies)
	if m.job != nil {
		m.client(a, func(a *actor) { m.job.run(a, m) })
	}
	if m.keep || a.random.IntN(2) == 0 {
		m.client(a, m.deleteAtSource)
	}
	m.client(a, func(a *actor) { m.late.consume(a, m, time.Now().Add(faultsTimeout)) })
	a.work(func(a *actor) {
		defer close(m.earlyMoved)
		m.early.consume(a, m, time.Now().Add(upTo(a.random, 25*a.session)))
		<-m.created
		if m.copyOf(m.originals()[0]) != nil && !m.lossy && !m.forced {
			m.early.move(a, m)
		}
	})
}

func (m *migration) deleteAtSource(a *actor) {
	client := a.rawClient(atSource)
	defer client.Close()
	for ; !m.stopping(a); time.Sleep(time.Second) {
		p := m.originals()[0]
		copied, found := m.image().Partition(kafka.TopicPartition{Topic: linkedLog})
		switch {
		case a.random.IntN(5) > 0:
		case !m.keep:
			client.deleteSome(a, p)
		case found && copied.Tier != nil: // the ledger is not told, because the copy must keep these records
			p = &partition{p.topic, p.number, m.model.newHistory(p.name.Topic, kafka.TopicIDPartition{})}
			if _, err := client.route(p); err == nil {
				client.deleteBelow(a, p, copied.Tier.End)
			}
		}
	}
}

// movingProducer is an idempotent producer that keeps its id and sequence through the cut-over.
type movingProducer struct {
	options  record.BuilderOptions // of the last batch
	since    time.Time             // when it got its id
	sequence int                   // of the last record
	records  []*kgo.Record         // of the last batch
	batch    record.Batch
	pending  bool  // the last batch is not acknowledged
	offset   int64 // of the last batch that was
}

func (m *migration) startProducer(a *actor, p *partition) {
	producer := &movingProducer{}
	m.producers = append(m.producers, producer)
	m.client(a, func(a *actor) {
		client := a.rawClient(atSource)
		defer client.Close()
		for ; !m.stopping(a); time.Sleep(upTo(a.random, 800*time.Millisecond)) {
			_ = producer.send(a, client, p, m.lossy) // it is retried
		}
	})
}

// resume repeats the last batch in the cluster, as if its response was lost, and continues.
func (w *movingProducer) resume(a *actor, p *partition, mayHaveGap bool) {
	client := a.rawClient()
	defer client.Close()
	w.pending = w.batch != nil
	for sent := 0; sent < 3 || !a.over(); sent++ {
		a.insist(fmt.Sprint("the source's producer continues in ", p), func(context.Context) error {
			return w.send(a, client, p, mayHaveGap)
		})
		time.Sleep(upTo(a.random, 2*time.Second))
	}
}

func (w *movingProducer) prepare(a *actor, client *rawClient, p *partition) error {
	if w.batch == nil {
		ctx, cancel := request()
		defer cancel()
		response, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, client)
		if err := client.checked(p, err, func() int16 { return response.ErrorCode }); err != nil {
			return err
		}
		w.options, w.records, w.since = record.PlainProducer(), nil, time.Now()
		w.options.ProducerID, w.options.ProducerEpoch, w.options.BaseSequence = response.ProducerID, response.ProducerEpoch, 0
	}
	w.options.BaseSequence += int32(len(w.records))
	builder := record.NewBuilder(w.options)
	w.records = make([]*kgo.Record, 1+a.random.IntN(4))
	for i := range w.records {
		w.sequence++
		r, _ := p.newRecord(a, origin{once: true, producer: fmt.Sprint("mover ", w.options.ProducerID), sequence: w.sequence})
		builder.Append(r.Timestamp.UnixMilli(), r.Key, r.Value)
		w.records[i] = r
	}
	w.batch, w.pending = builder.Build(), true
	return nil
}

// send sends the pending batch, or a new one.
func (w *movingProducer) send(a *actor, client *rawClient, p *partition, mayHaveGap bool) error {
	route, err := client.route(p)
	if err == nil && !w.pending {
		err = w.prepare(a, client, p)
	}
	if err != nil {
		return err
	}
	offset, err := client.sendBatch(a, p, route.Leader, w.batch)
	switch {
	case err == nil:
		w.pending, w.offset = false, offset
		for i, r := range w.records {
			r.Offset = offset + int64(i)
			p.note(a, r, "acknowledged")
		}
	case errors.Is(err, kerr.OutOfOrderSequenceNumber):
		p.model.mu.Lock()
		deleted := w.offset < p.removable
		p.model.mu.Unlock()
		if !a.excuse("link-sequence-gap", mayHaveGap) && !a.excuse("forgotten-producer", deleted) {
			a.suspectUnless("lost-producer-state", func() bool { return p.lost(anyOffset, w.since) },
				"%v rejects %v: %v", p, w.batch, err)
		}
		w.batch, w.pending = nil, false
	}
	return err
}

// movingGroup commits offsets of the first linked partition at the source, and then in the cluster.
type movingGroup struct {
	name    string
	offset  int64     // of its last commit
	movedAt time.Time // before its commit in the cluster; zero without one
}

func (g *movingGroup) commit(a *actor, offset int64, options ...kgo.Opt) {
	admin := a.admin(options...)
	defer admin.Close()
	var offsets kadm.Offsets
	offsets.AddOffset(linkedLog, 0, offset, -1)
	a.insist(g.name+" commits", func(ctx context.Context) error { return admin.CommitAllOffsets(ctx, g.name, offsets) })
	a.tracef("%s has committed offset %d", g.name, offset)
}

func withoutTopicIDs() kgo.Opt { return kgo.MaxVersions(kversion.V3_5_0()) }

func (g *movingGroup) fetch(a *actor, options ...kgo.Opt) (offset int64) {
	client := a.client(append(options, withoutTopicIDs())...)
	defer client.Close()
	a.insist(g.name+" fetches its offset", func(ctx context.Context) (err error) {
		offset, err = fetchNamed(ctx, client, g.name, linkedLog, true)
		return err
	})
	return offset
}

// fetchCurrent asks again if a replaced coordinator may have returned an outdated offset, as the guarantees allow.
func (g *movingGroup) fetchCurrent(a *actor) (offset int64) {
	for range 20 {
		asked := time.Now()
		if offset = g.fetch(a); offset >= g.offset {
			break
		}
		a.sampleReplicas()
		if !a.hadStaleLeader(offsetsTopic, asked) {
			break
		}
		a.tracef("%s gets offset %d while a replaced coordinator is active", g.name, offset)
	}
	return offset
}

// fetchNamed names partition 0 of a topic, as a consumer does. A request for all topics omits one that the coordinator
// cannot know.
func fetchNamed(ctx context.Context, client kmsg.Requestor, group, topic string, stable bool) (int64, error) {
	asked := kmsg.OffsetFetchRequest{
		Group: group, RequireStable: stable, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}},
	}
	response, err := asked.RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return 0, err
	}
	fetched := response.Topics[0].Partitions[0]
	return fetched.Offset, kerr.ErrorForCode(fetched.ErrorCode)
}

func (g *movingGroup) consume(a *actor, m *migration, until time.Time) {
	for p, last := m.originals()[0], false; !last; {
		time.Sleep(upTo(a.random, 3*time.Second))
		last = m.stopping(a) || time.Now().After(until)
		m.model.mu.Lock()
		g.offset = p.end()
		m.model.mu.Unlock()
		g.commit(a, g.offset, atSource)
	}
}

//go:build integration

package simulation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	sourceHost    = "source"
	sourceAddress = sourceHost + ":9092"

	linkedPrefix = "linked-"
	linkedLog    = linkedPrefix + "log"
	linkedTable  = linkedPrefix + "table" // compacted
)

var atSource = kgo.SeedBrokers(sourceAddress)

func (m *migration) startSource(a *actor) {
	settings := []string{
		"listeners=PLAINTEXT://" + sourceAddress, "firn.http.listener=source:9644", "firn.data.dir=" + machine.DataDir,
		"firn.log.dirs.reserve.bytes=65536", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		"transaction.abort.timed.out.transaction.cleanup.interval.ms=1000", "log.cleaner.backoff.ms=2000",
		"log.cleaner.dedupe.buffer.size=1048576", "log.retention.check.interval.ms=5000",
	}
	if m.lossy {
		settings = append(settings, "firn.log.flush.policy=os")
	}
	config, err := firn.LoadConfig(firn.Sources{Set: settings})
	a.must("load the configuration of the source", err)
	a.network.PowerOn(sourceHost)
	process, err := firn.Start(a.ended, config, firn.Dependencies{
		Logger: slog.New(slog.NewTextHandler(restoredLog{a.trace}, nil)).With("host", sourceHost),
		FS:     m.disks.Files, PebbleFS: m.disks.Metadata(), Network: a.network.Host(sourceHost),
	})
	a.must("start the source", err)
	m.source.Store(process)
}

func (m *migration) stopSource() {
	if process := m.source.Swap(nil); process != nil {
		_ = process.Stop(context.Background()) // it may have crashed
	}
}

// prepareSource starts the source and creates its topics.
func (m *migration) prepareSource(a *actor) {
	a.network.Delay(sourceHost, clientHost, lan)
	distance := oneOf(a.random, lan, 5*time.Millisecond, 40*time.Millisecond)
	for id := range 2 * len(a.nodes()) { // brokers may join
		a.network.Delay(sourceHost, fmt.Sprint("n", id+1), distance)
	}
	m.startSource(a)
	m.createAtSource(a, linkedLog)
	if m.lossy { // the log cleaner of the copy could remove a value for a later one that the source then loses
		return
	}
	tombstones := oneOf(a.random, time.Minute, 24*time.Hour) // links promise nothing for less
	if m.keep || a.has("erasure") {                          // the topic cannot be copied again
		tombstones = 24 * time.Hour
	}
	p := m.createAtSource(a, linkedTable, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01",
		setting("delete.retention.ms", tombstones.Milliseconds()))
	p.compacted, p.tombstones = time.Now().Add(faultsTimeout), tombstones
	m.job = &statefulJob{movingGroup: movingGroup{name: jobGroup}, changelog: m.createAtSource(a, linkedChangelog)}
}

func (m *migration) createAtSource(a *actor, name string, settings ...string) *partition {
	admin := a.admin(atSource)
	defer admin.Close()
	t, err := a.tryCreateTopic(admin, name, 1, 1, append(settings, "retention.ms=-1", "internal.segment.bytes=3000"))
	a.must("create "+name+" at the source", err)
	return m.track(t, 0)
}

// track gives a partition of the source a ledger that the model does not follow, so no fault of the cluster excuses a
// difference from it.
func (m *migration) track(t *topic, number int32) *partition {
	m.model.mu.Lock()
	defer m.model.mu.Unlock()
	p := &partition{t, number, m.model.newHistory("the source's "+t.name, kafka.TopicIDPartition{Partition: number})}
	m.tracked = append(m.tracked, p)
	return p
}

// originals returns the partitions of the source.
func (m *migration) originals() []*partition {
	m.model.mu.Lock()
	defer m.model.mu.Unlock()
	return slices.Clone(m.tracked)
}

func (m *migration) addPartition(a *actor) {
	admin := a.admin(atSource)
	defer admin.Close()
	a.insist("the source adds a partition", func(ctx context.Context) error {
		added, err := admin.UpdatePartitions(ctx, 2, linkedLog)
		return errors.Join(err, unless(added.Error(), kerr.InvalidPartitions))
	})
	m.startProducer(a, m.track(m.originals()[0].topic, 1))
}

// strikeSource crashes the source, or cuts it off from some nodes.
func (m *migration) strikeSource(a *actor) {
	if a.random.IntN(2) == 0 {
		defer m.cutSource(a, slices.DeleteFunc(a.nodes(), func(*node) bool { return a.random.IntN(3) == 0 }))()
		time.Sleep(upTo(a.random, oneOf(a.random, 3*time.Second, 3*time.Second, 20*time.Second)))
		return
	}
	loss := oneOf(a.random, machine.LoseNothing, machine.LoseSome, machine.LoseAllUnsynced)
	if m.lossy && m.moving.Load() {
		loss = machine.LoseNothing // the last commits of the groups must stay
	}
	a.tracef("the source crashes: %v", loss)
	a.network.Kill(sourceHost)
	if m.lossy && loss != machine.LoseNothing {
		m.permitTruncation()
	}
	m.disks = m.disks.Clone(loss, a.random)
	m.stopSource()
	time.Sleep(upTo(a.random, 3*time.Second))
	m.startSource(a)
}

func (m *migration) cutSource(a *actor, nodes []*node) (heal func()) {
	a.tracef("the source is cut off from %v", nodes)
	count := func(by int) {
		for _, n := range nodes {
			a.countCut(sourceHost, n.host(), by)
			a.countCut(n.host(), sourceHost, by)
		}
	}
	count(1)
	return func() { count(-1) }
}

// permitTruncation lets the source and its copies lose records until the promotion.
func (m *migration) permitTruncation() {
	m.model.mu.Lock()
	defer m.model.mu.Unlock()
	if m.truncation == nil {
		m.truncation = &loss{epoch: math.MaxInt32}
	}
	for _, p := range m.tracked {
		p.losses = append(p.losses, &loss{})
		for _, h := range m.model.historiesOf(p.topic.name) {
			h.losses = append(h.losses, m.truncation)
		}
	}
}

//go:build integration

package simulation

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// classicGroup has two members come and go in a group of the classic protocol.
func classicGroup(a *actor) { readInGroup(a) }

// consumerGroup does the same with the consumer protocol (KIP-848).
func consumerGroup(a *actor) {
	a.set("group.consumer.min.session.timeout.ms=1000", "group.consumer.session.timeout.ms=6000",
		"group.consumer.min.heartbeat.interval.ms=100", "group.consumer.heartbeat.interval.ms=1000")
	readInGroup(a, kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer()))
}

// readInGroup checks that a member never starts below an offset that was committed before it got the partition, and
// that the group skips no record.
func readInGroup(a *actor, options ...kgo.Opt) {
	g := &readerGroup{
		name: a.name, options: options, commitsEpochs: a.random.IntN(2) == 0, committed: map[*partition]groupCommit{},
		consumed: map[int32]*consumption{}, lastSent: map[int32]time.Time{},
	}
	a.on(preparing, func(a *actor) { g.topic = oneOf(a.random, a.sharedTopics()...).name })
	for range 2 {
		a.work(func(a *actor) {
			for !a.over() {
				g.join(a)
			}
		})
	}
	a.on(checking, func(a *actor) {
		for _, p := range a.sharedPartitions() {
			if c := g.consumed[p.number]; p.topic.name == g.topic && c != nil {
				c.expectNoSkip(a, p, a.readCommitted(p))
			}
		}
	})
}

type readerGroup struct {
	name, topic   string
	options       []kgo.Opt
	commitsEpochs bool

	mu        sync.Mutex // guards the fields below, and the maps of the members
	committed map[*partition]groupCommit
	consumed  map[int32]*consumption // by all members together
	lastSent  map[int32]time.Time    // of the record that has last moved the position
}

type groupCommit struct {
	offset int64
	sent   time.Time // the record before the offset was committed at some time after this
	asked  time.Time
}

// groupMember commits by itself, since the client would hold a mutex while it waits.
type groupMember struct {
	*readerGroup
	a     *actor
	owned map[int32]*ownership
}

type ownership struct {
	partition *partition
	since     time.Time
	from      groupCommit
	next      int64     // 0 until a record was read
	sent      time.Time // of the last record that was read
	epoch     int32     // of that record
}

func (g *readerGroup) join(a *actor) {
	m := &groupMember{readerGroup: g, a: a, owned: map[int32]*ownership{}}
	client := a.client(append([]kgo.Opt{
		kgo.ConsumerGroup(g.name), kgo.ConsumeTopics(g.topic), kgo.DisableAutoCommit(), kgo.Rack("rack-1"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchMaxWait(a.session),
		kgo.SessionTimeout(6 * time.Second), kgo.RebalanceTimeout(3 * time.Second), kgo.HeartbeatInterval(time.Second),
		kgo.OnPartitionsAssigned(m.assigned), kgo.OnPartitionsRevoked(m.revoked), kgo.OnPartitionsLost(m.revoked),
	}, g.options...)...)
	defer client.Close()
	for leave := time.Now().Add(upTo(a.random, 20*time.Second)); time.Now().Before(leave) && !a.since(healing); {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		client.PollFetches(ctx).EachRecord(m.take)
		cancel()
		m.commit(client)
		time.Sleep(upTo(a.random, 500*time.Millisecond))
	}
}

func (m *groupMember) assigned(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
	now := time.Now()
	m.a.sampleReplicas()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range m.a.sharedPartitions() {
		if slices.Contains(topics[p.topic.name], p.number) {
			m.owned[p.number] = &ownership{partition: p, since: now, from: m.committed[p]}
		}
	}
}

func (m *groupMember) revoked(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, number := range topics[m.topic] {
		delete(m.owned, number)
	}
}

func (m *groupMember) take(record *kgo.Record) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.consume(record)
	o := m.owned[record.Partition]
	if o == nil {
		return // it was revoked a moment ago
	}
	if o.next == 0 && record.Offset < o.from.offset && !m.a.hadStaleLeader(offsetsTopic, o.since) &&
		!m.a.hadStaleLeader(m.topic, o.since) {
		m.suspectStart(o, record.Offset)
	}
	o.next, o.sent, o.epoch = record.Offset+1, record.Timestamp, -1
	if m.commitsEpochs {
		o.epoch = record.LeaderEpoch
	}
	o.partition.note(m.a, record, "read")
}

// consume needs mu. The client may have moved past markers at any time since it got the previous record.
func (g *readerGroup) consume(record *kgo.Record) {
	c := g.consumed[record.Partition]
	if c == nil {
		c = newConsumption()
		g.consumed[record.Partition] = c
	}
	c.advance(record.Offset+1, g.lastSent[record.Partition], record)
	if c.position() == record.Offset+1 {
		g.lastSent[record.Partition] = record.Timestamp
	}
}

// suspectStart fails the run soon, unless the commit or the record before it was allowed to be lost. A member may commit
// an offset after the loss of that record. The offset is then out of range, and the next member resets it. So
// does a member that gets the partition while the offset is hidden, and an undo then lets it start lower.
func (m *groupMember) suspectStart(o *ownership, start int64) {
	p, from, since := o.partition, o.from, o.since
	m.a.suspectUnless("group-reset", func() bool {
		return p.model.lostState(offsetsTopic, m.name, from.asked) || p.lost(anyOffset, from.sent) ||
			p.cameBack(from.offset, since)
	}, "%s has committed offset %d of %v, and starts at %d", m.name, from.offset, p, start)
}

// commit commits what was read, in the generation that was current before.
func (m *groupMember) commit(client *kgo.Client) {
	asked, topic := kmsg.NewPtrOffsetCommitRequest(), kmsg.OffsetCommitRequestTopic{Topic: m.topic}
	asked.Group = m.name
	asked.MemberID, asked.Generation = client.GroupMetadata()
	var partitions []*partition
	var sent []time.Time
	m.mu.Lock()
	for _, number := range slices.Sorted(maps.Keys(m.owned)) {
		if o := m.owned[number]; o.next > 0 {
			partitions, sent, topic.TopicID = append(partitions, o.partition), append(sent, o.sent), o.partition.topic.id
			topic.Partitions = append(topic.Partitions,
				kmsg.OffsetCommitRequestTopicPartition{Partition: number, Offset: o.next, LeaderEpoch: o.epoch})
		}
	}
	m.mu.Unlock()
	asked.Topics = append(asked.Topics, topic)
	if len(partitions) == 0 || asked.Generation < 0 {
		return
	}
	ctx, cancel := request()
	defer cancel()
	begun := time.Now()
	response, err := asked.RequestWith(ctx, client)
	m.mu.Lock()
	defer m.mu.Unlock()
	for i, p := range partitions {
		if err == nil && response.Topics[0].Partitions[i].ErrorCode == 0 {
			m.a.tracef("committed offset %d of %v", topic.Partitions[i].Offset, p)
			m.committed[p] = groupCommit{topic.Partitions[i].Offset, sent[i], begun}
		}
	}
}

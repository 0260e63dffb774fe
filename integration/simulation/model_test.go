//go:build integration

package simulation

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	broker "github.com/firnlog/firn/node"
)

// model says what each partition must contain. Clients report what they wrote and read (ledger_test.go), and the
// metadata shows what the settings (removal_test.go) and the faults (loss_test.go) allow to be missing. lost_test.go
// has the offsets that those faults have taken.
type model struct {
	// variations are the topic settings that features draw. They are registered while configuring.
	variations  []variation
	changed     chan struct{} // has room for one: there is a newer image
	exemptions  []Exemption
	ofLossSeeds []Exemption       // those among them that a strict seed must not need
	excused     []atomic.Int64    // how often each of them has applied
	refuse      func(what string) // fails the run at a loss; nil unless the seed is strict

	mu            sync.Mutex // guards the fields below, and all histories, writes and transactions
	newest        *image.Image
	applied       []appliedImage // since the start or the last disaster
	observed      map[*node]*observedNode
	topics        []*topic // all that workloads have had, whether published or not
	histories     []*history
	historyByID   map[kafka.TopicIDPartition]*history
	ahead, behind time.Duration // the largest errors of any clock so far
	doubts        []doubt
	erasures      []*erasure
	shortened     map[kafka.BrokerID]bool // the brokers on which an only replica was allowed to lose unflushed records
}

// observedNode is the last known state of a node's process.
type observedNode struct {
	process  *process
	node     *firn.Node
	image    *image.Image
	replicas []broker.Replica
}

// history is what is known about one partition, also of an internal or a deleted topic.
type history struct {
	model *model
	id    kafka.TopicIDPartition
	name  kafka.TopicPartition

	spec       *image.Partition // in the newest image that has it
	epochSince time.Time
	lastStale  time.Time // when a replaced leader was last seen to lead

	created      time.Time // when it was first seen
	alwaysInSync []kafka.BrokerID

	ledger
	removal
	lossHistory
}

// historyOf needs mu.
func (m *model) historyOf(topic string, id kafka.TopicIDPartition) *history {
	h := m.historyByID[id]
	if h == nil {
		h = m.newHistory(topic, id)
		m.historyByID[id], m.histories = h, append(m.histories, h)
	}
	return h
}

func (m *model) newHistory(topic string, id kafka.TopicIDPartition) *history {
	return &history{
		model: m, id: id, name: kafka.TopicPartition{Topic: topic, Partition: id.Partition}, spec: &image.Partition{},
		ledger: newLedger(),
		lossHistory: lossHistory{
			damaged: map[kafka.BrokerID]*damage{}, flushed: map[kafka.BrokerID]int64{},
			corrupt: map[kafka.BrokerID]bool{}, intact: map[kafka.BrokerID]int64{},
		},
	}
}

// historiesOf returns the partitions of all topics that have had a name. It needs mu.
func (m *model) historiesOf(topic string) []*history {
	return slices.DeleteFunc(slices.Clone(m.histories), func(h *history) bool { return h.name.Topic != topic })
}

// followCluster keeps the model up to date with the metadata and the replicas of all nodes.
func followCluster(a *actor) {
	m := &a.model
	m.changed, m.newest = make(chan struct{}, 1), image.Empty()
	m.observed, m.historyByID = map[*node]*observedNode{}, map[kafka.TopicIDPartition]*history{}
	m.shortened = map[kafka.BrokerID]bool{}
	if a.strict {
		m.refuse = func(what string) { a.failf("the seed is strict, but %s", what) }
	}
	a.equip = append(a.equip, func(n *node, _ *firn.Dependencies) {
		_, p := n.current()
		a.behind.Go(func() {
			<-p.started
			if p.err != nil {
				return
			}
			seen := &observedNode{process: p, node: p.node}
			broker.Inspect(p.node).Watch(func(img *image.Image, _ image.Delta) { m.apply(n, seen, img) })
		})
	})
	a.behind.Go(func() {
		for !a.since(dismantling) {
			interval := 500 * time.Millisecond
			if a.defaultTimers && a.quiet() {
				interval = quietCheckInterval
			}
			select {
			case <-m.changed:
			case <-time.After(interval):
			}
			a.sampleReplicas()
			a.measureLosses()
			a.reportDoubts(doubtTimeout)
		}
	})
	a.on(dismantling, func(a *actor) { a.reportDoubts(0) })
}

// apply takes an image that a node has applied. The node waits meanwhile.
func (m *model) apply(n *node, seen *observedNode, img *image.Image) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if seen.process.crashed.Load() {
		return
	}
	seen.image, m.observed[n] = img, seen
	if img.Index <= m.newest.Index {
		return
	}
	m.newest, m.applied = img, append(m.applied, appliedImage{img, time.Now()})
	m.followErasures(img)
	for topic := range img.Topics() {
		for number, spec := range topic.Partitions {
			h := m.historyOf(topic.Name, kafka.TopicIDPartition{ID: topic.ID, Partition: int32(number)})
			before := h.spec
			h.spec = spec
			if spec.Epoch != before.Epoch {
				h.epochSince = time.Now()
			}
			h.linked = topic.Linked()
			h.followISR()
			h.followCeiling()
			h.followSettings(topic.Configs, before)
			h.followUndo(before)
			h.followLeadership(before)
			h.followComeback()
		}
	}
	select {
	case m.changed <- struct{}{}:
	default:
	}
}

func (h *history) followISR() {
	if h.created.IsZero() {
		h.created = time.Now()
		if h.spec.Epoch == 0 {
			h.alwaysInSync = slices.Clone(h.spec.ISR)
		}
	}
	h.alwaysInSync = slices.DeleteFunc(h.alwaysInSync, func(id kafka.BrokerID) bool {
		return !slices.Contains(h.spec.ISR, id)
	})
}

// sampleReplicas updates the model with the state of all replicas.
func (a *actor) sampleReplicas() {
	m := &a.model
	m.mu.Lock()
	observed := maps.Clone(m.observed)
	m.mu.Unlock()
	nodes, fresh, begun := a.nodes(), map[*node][]broker.Replica{}, time.Now()
	for _, n := range nodes { // without mu, since a node may call apply while it holds a lock
		if seen := observed[n]; seen != nil && n.serving() == seen.node {
			fresh[n] = broker.Inspect(seen.node).Replicas()
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	samples := map[*history]map[kafka.BrokerID]broker.Replica{}
	stopping := map[*history][]kafka.LeaderEpoch{}
	for _, n := range nodes {
		m.ahead = max(m.ahead, time.Duration(n.mostAhead.Load()))
		m.behind = max(m.behind, time.Duration(n.mostBehind.Load()))
		if replicas, ok := fresh[n]; ok {
			observed[n].replicas = replicas
		}
		if seen := observed[n]; seen == nil || n.serving() != seen.node {
			if _, p := n.current(); seen != nil && p == seen.process {
				m.noteStopping(n, seen, stopping)
			}
			continue
		}
		for _, r := range observed[n].replicas {
			h := m.historyOf(r.Topic, r.ID)
			if samples[h] == nil {
				samples[h] = map[kafka.BrokerID]broker.Replica{}
			}
			samples[h][kafka.BrokerID(n.id)] = r
		}
	}
	for _, h := range m.histories {
		h.sampleLeadership(samples[h], stopping[h])
		h.sampleProgress(samples[h], begun)
		h.sampleRemoval(a, samples[h])
	}
}

// noteStopping covers a node that is shutting down, and cannot be inspected. It acts on its last metadata meanwhile.
// The epochs in which it leads are added to led. It needs mu.
func (m *model) noteStopping(n *node, seen *observedNode, led map[*history][]kafka.LeaderEpoch) {
	for _, r := range seen.replicas {
		h := m.historyOf(r.Topic, r.ID)
		if own, found := seen.image.PartitionByID(r.ID); found && own.Leader == n.brokerID() {
			led[h] = append(led[h], own.Epoch)
			h.seeLimits(limitsOf(r.Config))
		}
	}
}

// excuse returns applies, and counts it under a row of Exemptions. Call it last in a condition, so that it counts only
// what would otherwise fail. It takes no lock.
func (m *model) excuse(exemption string, applies bool) bool {
	if !applies {
		return false
	}
	at := slices.IndexFunc(m.exemptions, func(e Exemption) bool { return e.Name == exemption })
	if m.refuse != nil && slices.Contains(m.ofLossSeeds, m.exemptions[at]) {
		m.refuse("it needs the exemption " + exemption)
	}
	m.excused[at].Add(1)
	return true
}

func (s *simulation) excuse(exemption string, applies bool) bool {
	return s.model.excuse(exemption, applies)
}

// doubt is a contradiction that only a permitted loss explains. The model may learn of that loss a moment later.
type doubt struct {
	by      *actor
	at      time.Time
	excused func() bool
	message string
}

const doubtTimeout = time.Second

// suspect fails the run soon, unless an exemption applies by then. It needs mu.
func (m *model) suspect(a *actor, exemption string, applies func() bool, format string, args ...any) {
	excused := func() bool { return m.excuse(exemption, applies()) }
	if excused() {
		return
	}
	if a.since(checking) {
		a.failf(format, args...)
	}
	if m.doubts = append(m.doubts, doubt{a, time.Now(), excused, fmt.Sprintf(format, args...)}); len(m.doubts) == 1 {
		a.tracef("suspects: %s", m.doubts[0].message)
	}
}

func (s *simulation) reportDoubts(age time.Duration) {
	m := &s.model
	m.mu.Lock()
	defer m.mu.Unlock()
	m.doubts = slices.DeleteFunc(m.doubts, func(d doubt) bool { return d.excused() })
	if len(m.doubts) > 0 && time.Since(m.doubts[0].at) >= age {
		m.doubts[0].by.failf("%s", m.doubts[0].message)
	}
}

// suspectUnless is suspect for a caller that does not hold mu. applies is called with it.
func (a *actor) suspectUnless(exemption string, applies func() bool, format string, args ...any) {
	a.model.mu.Lock()
	defer a.model.mu.Unlock()
	a.model.suspect(a, exemption, applies, format, args...)
}

// suspectGroup fails the run soon, unless a group's coordinator was allowed to lose what was committed at a time.
func (a *actor) suspectGroup(group string, at time.Time, format string, args ...any) {
	a.suspectUnless("lost-group-state", func() bool { return a.model.lostState(offsetsTopic, group, at) }, format, args...)
}

// hadStaleLeader reports whether a replaced leader of a partition of a topic has still acted as one since a time. Call
// sampleReplicas at that time.
func (s *simulation) hadStaleLeader(topic string, since time.Time) bool {
	s.model.mu.Lock()
	defer s.model.mu.Unlock()
	exemption := "replaced-leader"
	if topic == offsetsTopic {
		exemption = "replaced-coordinator"
	}
	return slices.ContainsFunc(s.model.historiesOf(topic), func(h *history) bool {
		return s.excuse(exemption, !h.lastStale.Before(since))
	})
}

//go:build integration

package simulation

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	product "github.com/firnlog/firn/node"
)

// conditionKind is a way in which the cluster's surroundings are not in order.
type conditionKind string

const (
	nodeDown     conditionKind = "down" // from a stop or a crash until the node serves again
	nodePaused   conditionKind = "paused"
	diskHung     conditionKind = "disk hung"
	diskSlow     conditionKind = "disk slow"
	diskFull     conditionKind = "disk full"
	diskFailed   conditionKind = "disk failed" // or its data is lost, until the replicas are repaired
	lineCut      conditionKind = "line cut"    // from node to peer; nil stands for the clients
	lineLossy    conditionKind = "packet loss"
	portBlocked  conditionKind = "port blocked" // other nodes cannot connect to its broker listener
	misdirected  conditionKind = "addresses swapped"
	bucketAway   conditionKind = "bucket failing" // for node, or with nil for all
	bucketSlow   conditionKind = "bucket slow"    // always together with bucketAway
	clockStepped conditionKind = "clock stepped"
)

func (k conditionKind) isOfDisk() bool {
	return k == diskHung || k == diskSlow || k == diskFull || k == diskFailed
}

// condition is a fault as checkers see it.
type condition struct {
	kind         conditionKind
	node, peer   *node
	since, until time.Time // until is zero while it lasts
}

func (c condition) String() string {
	text := string(c.kind)
	for _, n := range []*node{c.node, c.peer} {
		if n != nil {
			text += " " + n.host()
		} else if c.kind == lineCut {
			text += " " + clientHost
		}
	}
	return text
}

// faultHistory records what the faults have done.
type faultHistory struct {
	mu         sync.Mutex // guards the fields below
	conditions []condition
	changed    chan struct{} // closed and replaced when a condition begins or ends
	skew       time.Duration
	image      *image.Image
	// awaited has the replicas that were in sync, eligible or witnesses when another one crashed last.
	awaited map[crashedReplica][]kafka.BrokerID
}

type crashedReplica struct {
	partition kafka.TopicPartition
	broker    kafka.BrokerID
}

// afflict records that a condition begins.
func (s *simulation) afflict(kind conditionKind, n, peer *node) (end func()) {
	h, begun := &s.past, condition{kind: kind, node: n, peer: peer, since: time.Now()}
	s.trace.event("faults", fmt.Sprint("begin: ", begun))
	h.mu.Lock()
	defer h.mu.Unlock()
	at := len(h.conditions)
	h.conditions = append(h.conditions, begun)
	h.signal()
	return func() {
		s.trace.event("faults", fmt.Sprint("end: ", begun))
		h.mu.Lock()
		defer h.mu.Unlock()
		h.conditions[at].until = time.Now()
		h.signal()
	}
}

func (h *faultHistory) signal() {
	close(h.changed)
	h.changed = make(chan struct{})
}

// nextChange returns a channel that is closed when the next condition begins or ends.
func (h *faultHistory) nextChange() <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.changed
}

// conditions returns all conditions so far, in the order in which they began.
func (s *simulation) conditions() []condition {
	s.past.mu.Lock()
	defer s.past.mu.Unlock()
	return slices.Clone(s.past.conditions)
}

// conditionsSince returns the conditions that have been in force at any time since a given one.
func (s *simulation) conditionsSince(from time.Time) []condition {
	return slices.DeleteFunc(s.conditions(), func(c condition) bool { return !c.until.IsZero() && c.until.Before(from) })
}

// calmSince returns when the last condition ended, and false while one lasts.
func (s *simulation) calmSince() (time.Time, bool) { return s.calmExceptFor(nil) }

// calmExceptFor is like calmSince, but ignores the failed disk of one node.
func (s *simulation) calmExceptFor(n *node) (time.Time, bool) {
	since := s.trace.begun
	for _, c := range s.conditions() {
		switch {
		case c.kind == diskFailed && c.node == n:
		case c.until.IsZero():
			return time.Time{}, false
		case c.until.After(since):
			since = c.until
		}
	}
	return since, true
}

// lastCalm returns the start of the latest interval of a length without any condition. It may precede the run.
func (s *simulation) lastCalm(length time.Duration) time.Time {
	from, until := time.Now().Add(-length), time.Now()
	for _, c := range slices.Backward(s.conditions()) {
		if c.since.Before(until) && (c.until.IsZero() || c.until.After(from)) {
			from, until = c.since.Add(-length), c.since
		}
	}
	return from
}

// clockSkew returns the largest amount by which a clock has been wrong so far.
func (s *simulation) clockSkew() time.Duration {
	s.past.mu.Lock()
	defer s.past.mu.Unlock()
	return s.past.skew
}

// newestImage returns the most recent metadata that a serving node has, or had at an earlier call.
func (s *simulation) newestImage() *image.Image {
	var images []*image.Image
	for _, n := range s.nodes() {
		if serving := n.serving(); serving != nil {
			images = append(images, product.Inspect(serving).Image())
		}
	}
	h := &s.past
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, img := range images {
		if h.image == nil || img.Index >= h.image.Index || img.ClusterID != h.image.ClusterID {
			h.image = img
		}
	}
	return h.image
}

// placement is a partition as the metadata has it.
type placement struct {
	*image.Partition
	name  kafka.TopicPartition
	topic *image.Topic
}

// placements returns all partitions by the newest metadata, internal ones included.
func (s *simulation) placements() (all []placement) {
	img := s.newestImage()
	if img == nil {
		return nil
	}
	for t := range img.Topics() {
		for i, p := range t.Partitions {
			all = append(all, placement{p, kafka.TopicPartition{Topic: t.Name, Partition: int32(i)}, t})
		}
	}
	return all
}

func (n *node) brokerID() kafka.BrokerID { return kafka.BrokerID(n.id) }

func (s *simulation) nodeOf(id kafka.BrokerID) *node { return s.nodes()[id-1] }

func (s *simulation) noteCrash(nodes []*node) {
	all := s.placements()
	h := &s.past
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.awaited == nil {
		h.awaited = map[crashedReplica][]kafka.BrokerID{}
	}
	for _, p := range all {
		for _, n := range nodes {
			key := crashedReplica{p.name, n.brokerID()}
			if p.Leader != kafka.NoBroker && !p.CountsOn(n.brokerID()) {
				continue
			}
			if p.Leader != kafka.NoBroker {
				delete(h.awaited, key)
			}
			h.awaited[key] = slices.Concat(h.awaited[key], p.ISR, p.Eligible, p.Witnesses)
		}
	}
}

// mayWaitFor reports whether the guarantees allow a partition to have no leader while a node is away: the node is in
// sync or eligible, or was so when another replica crashed, or its removal was not confirmed then. expectConfirmedISR
// checks that removals do not stay unconfirmed.
func (s *simulation) mayWaitFor(n *node, name kafka.TopicPartition) bool {
	p, exists := s.newestImage().Partition(name)
	if !exists || p.CountsOn(n.brokerID()) {
		return true
	}
	s.past.mu.Lock()
	defer s.past.mu.Unlock()
	return slices.ContainsFunc(p.Replicas, func(other kafka.BrokerID) bool {
		return other != n.brokerID() && slices.Contains(s.past.awaited[crashedReplica{name, other}], n.brokerID())
	})
}

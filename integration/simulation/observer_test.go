//go:build integration

package simulation

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	product "github.com/firnlog/firn/node"
)

// observer shows the inside of the running nodes to the checkers of invariants: each change of a partition in the
// metadata, and samples of all replicas. It calls them from one goroutine, so their state needs no lock.
type observer struct {
	// Checkers add to these lists while configuring.
	onChange []func(change)
	onSample []func(*sample)
	onReset  []func() // the metadata was restored or recovered, so what was seen before no longer counts

	wake    chan struct{} // has room for one: a partition has changed
	highest uint64        // index of the newest image so far
	handled int           // of resets

	mu        sync.Mutex // guards the fields below
	queue     []change
	resets    int
	compacted map[kafka.TopicID]bool // topics that have been compacted at some time
	deleted   map[string]bool        // the ids of the topics that have been deleted at some time
	limits    map[kafka.TopicID]undoLimits
}

// change is the state of a partition after one node has applied a command, or loaded an image.
type change struct {
	placed
	by    *node
	index uint64
	at    time.Time
	// The fields below are those of the same image.
	elapsedMs int64
	held      bool
	limit     undoLimit
	loaded    bool // the image may be later than the command that changed the partition
}

// placed is a partition as an image describes it.
type placed struct {
	*image.Partition
	id    kafka.TopicIDPartition
	topic string
}

func (p placed) name() kafka.TopicPartition {
	return kafka.TopicPartition{Topic: p.topic, Partition: p.id.Partition}
}

func (p placed) String() string {
	text := fmt.Sprintf("%v (leader %d, epoch %d, replicas %v, ISR %v, eligible %v", p.name(), p.Leader, p.Epoch,
		p.Replicas, p.ISR, p.Eligible)
	if len(p.Witnesses) > 0 {
		text += fmt.Sprintf(", witnesses %v, restarted %v", p.Witnesses, p.Restarted)
	}
	if p.Tier != nil {
		text += fmt.Sprintf(", remote [%d, %d)", p.Tier.Start, p.Tier.End)
	}
	return text + ")"
}

// placedIn returns all partitions of an image, ordered by topic name and number.
func placedIn(img *image.Image) (all []placed) {
	for topic := range img.Topics() {
		for number, p := range topic.Partitions {
			all = append(all, placed{p, kafka.TopicIDPartition{ID: topic.ID, Partition: int32(number)}, topic.Name})
		}
	}
	return all
}

// sample is the cluster at one instant.
type sample struct {
	image      *image.Image // the newest that a serving node has
	partitions []sampled
}

// sampled is a partition with those of its replicas that have a usable log on a serving node.
type sampled struct {
	placed
	replicas []seenReplica
}

type seenReplica struct {
	product.Replica
	on      *node
	process *firn.Node
}

func (r seenReplica) broker() kafka.BrokerID { return r.on.brokerID() }

func (r seenReplica) String() string {
	return fmt.Sprintf("%v (epoch %d, log start %d, local log [%d, %d), high watermark %d)", r.on, r.LeaderEpoch,
		r.LogStart, r.LocalStart, r.End, r.HighWatermark)
}

// leader returns the replica that leads in the partition's current epoch.
func (p sampled) leader() (seenReplica, bool) {
	at := slices.IndexFunc(p.replicas, func(r seenReplica) bool {
		return r.broker() == p.Leader && r.Leader == p.Leader && r.LeaderEpoch == p.Epoch
	})
	if at < 0 {
		return seenReplica{}, false
	}
	return p.replicas[at], true
}

// observe is the part that the checkers of invariants need.
func observe(a *actor) {
	o := &a.observer
	o.wake, o.compacted = make(chan struct{}, 1), map[kafka.TopicID]bool{}
	o.deleted, o.limits = map[string]bool{}, map[kafka.TopicID]undoLimits{}
	a.onStart = append(a.onStart, func(n *node, started *firn.Node) {
		_, p := n.current()
		product.Inspect(started).Watch(func(img *image.Image, delta image.Delta) {
			if p != nil && !p.crashed.Load() { // what a crashed process still applies does not count
				o.note(n, img, delta)
			}
		})
	})
	a.behind.Go(func() { o.run(a.simulation) })
}

func (o *observer) note(n *node, img *image.Image, delta image.Delta) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if delta.Reset || len(delta.TopicsCreated) > 0 || len(delta.ConfigsChanged) > 0 {
		for topic := range img.TopicInfos() {
			if topic.Internal || strings.Contains(topic.Configs["cleanup.policy"], "compact") || topic.Name == linkedTable {
				o.compacted[topic.ID] = true
			}
			o.limits[topic.ID] = o.limits[topic.ID].with(undoLimitOf(topic), img.Index)
		}
	}
	for deleted := range img.DeletedTopics() {
		o.deleted[deleted.Topic.ID.String()] = true
	}
	var changed []placed
	if delta.Reset {
		changed = placedIn(img)
	}
	for _, id := range slices.Concat(delta.PartitionsChanged, delta.TierChanged) {
		if p, found := img.PartitionByID(id); found {
			topic, _ := img.TopicInfoByID(id.ID)
			changed = append(changed, placed{p, id, topic.Name})
		}
	}
	for _, p := range changed {
		topic, _ := img.TopicInfoByID(p.id.ID)
		o.queue = append(o.queue, change{
			p, n, img.Index, time.Now(), img.ElapsedMs, settings.IsHeld(topic.Configs), undoLimitOf(topic), delta.Reset,
		})
	}
	if len(delta.PartitionsChanged) > 0 {
		select {
		case o.wake <- struct{}{}:
		default: // the next sample covers both changes
		}
	}
}

// forget is for a restore or a quorum recovery, after which the metadata may go back. Call it while no node runs.
func (o *observer) forget() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.queue = nil
	o.resets++
}

func (o *observer) wasCompacted(topic kafka.TopicID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.compacted[topic]
}

func (o *observer) wasDeleted(topicID string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.deleted[topicID]
}

func (o *observer) undoLimitsOf(topic kafka.TopicID) undoLimits {
	o.mu.Lock()
	defer o.mu.Unlock()
	return maps.Clone(o.limits[topic])
}

// run takes samples soon after each change of a partition, when most happens, and then at growing intervals.
func (o *observer) run(s *simulation) {
	const soonest = 300 * time.Microsecond
	<-s.begun[preparing]
	for wait := soonest; !s.since(dismantling); {
		select {
		case <-o.wake:
			wait = soonest
		case <-time.After(wait):
			wait *= 4
			if !s.quiet() {
				wait = min(wait, s.session/8)
			}
			wait = min(wait, 2*s.session)
		}
		sleepAlone(soonest)
		o.step(s)
	}
}

// sleepAlone sleeps until an odd instant, at which no other goroutine wakes up. Everything that the caller reads before
// it blocks again is then consistent, also without the overlay.
func sleepAlone(about time.Duration) {
	const odd = 337 * time.Nanosecond
	time.Sleep(time.Until(time.Now().Add(about).Truncate(time.Microsecond).Add(odd)))
}

func (o *observer) step(s *simulation) {
	o.mu.Lock()
	changes, resets := o.queue, o.resets
	o.queue = nil
	o.mu.Unlock()
	if resets != o.handled {
		o.highest, o.handled = 0, resets
		for _, forget := range o.onReset {
			forget()
		}
	}
	for _, c := range changes {
		o.highest = max(o.highest, c.index)
		for _, check := range o.onChange {
			check(c)
		}
	}
	if now := s.sample(); now != nil && now.image.Index >= o.highest { // otherwise the nodes with newer metadata are down
		o.highest = now.image.Index
		for _, check := range o.onSample {
			check(now)
		}
	}
}

// sample returns nil if no node serves.
func (s *simulation) sample() *sample {
	result := &sample{}
	for _, n := range s.nodes() {
		if process := n.serving(); process != nil {
			if img := product.Inspect(process).Image(); result.image == nil || img.Index > result.image.Index {
				result.image = img
			}
		}
	}
	if result.image == nil {
		return nil
	}
	nodes := s.nodes()
	for _, p := range placedIn(result.image) {
		one := sampled{placed: p, replicas: make([]seenReplica, 0, len(p.Replicas))}
		for _, id := range p.Replicas {
			n := nodes[id-1]
			if process := n.serving(); process != nil {
				if r, found := product.Inspect(process).Replica(p.id); found && r.Err == nil {
					one.replicas = append(one.replicas, seenReplica{r, n, process})
				}
			}
		}
		result.partitions = append(result.partitions, one)
	}
	return result
}

// eachSample registers a check of each sample under the name of the caller's part.
func (a *actor) eachSample(check func(a *actor, s *sample)) {
	child := a.child()
	a.observer.onSample = append(a.observer.onSample, func(s *sample) { check(child, s) })
}

// eachChange does the same for each change of a partition.
func (a *actor) eachChange(check func(a *actor, c change)) {
	child := a.child()
	a.observer.onChange = append(a.observer.onChange, func(c change) { check(child, c) })
}

// perPartition is what a checker remembers of each partition. It is emptied when the metadata is restored or recovered.
type perPartition[T any] map[kafka.TopicIDPartition]*T

func remember[T any](a *actor) perPartition[T] {
	h := perPartition[T]{}
	a.observer.onReset = append(a.observer.onReset, func() { clear(h) })
	return h
}

func (h perPartition[T]) of(p placed) *T {
	if h[p.id] == nil {
		h[p.id] = new(T)
	}
	return h[p.id]
}

package classic

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/internal/kafka"
)

// rebalance starts a rebalance. If the group is already in PreparingRebalance, it only checks whether the join phase
// can end.
func (g *Group) rebalance(now time.Time, step *machine.Step, why machine.Rebalance) {
	if g.state == PreparingRebalance {
		g.maybeCompleteJoin(now, step)
		return
	}
	g.prepare(now, step, why)
}

// prepare starts a rebalance. Members learn from their heartbeats that they must rejoin. An empty group first waits for
// the initial rebalance delay.
func (g *Group) prepare(now time.Time, step *machine.Step, why machine.Rebalance) {
	if step.Rebalance == nil {
		step.Rebalance = &why
	}
	if g.state == CompletingRebalance {
		g.propagate(now, kafka.RebalanceInProgress, step)
	}
	g.expectSync(time.Time{})
	g.writing = false
	g.initial = g.state == Empty
	g.enter(PreparingRebalance, now)
	switch {
	case g.initial:
		g.delay, g.prolong = g.settings.InitialRebalanceDelay, false
		g.extension = max(g.rebalanceTimeout()-g.delay, 0)
		if g.delay <= 0 {
			g.completeJoin(now, step)
			return
		}
		g.joinDeadline = now.Add(g.delay)
	case g.allJoined() || len(g.members) == 0:
		g.completeJoin(now, step)
		return
	default:
		g.joinDeadline = now.Add(g.rebalanceTimeout())
	}
	g.arm(g.joinDeadline)
}

// expireJoin ends the join phase at its deadline, or extends the initial delay if more members have joined.
func (g *Group) expireJoin(now time.Time, step *machine.Step) {
	if !g.initial || !g.prolong || g.extension <= 0 {
		g.completeJoin(now, step)
		return
	}
	before := g.delay
	g.delay, g.prolong = min(g.settings.InitialRebalanceDelay, g.extension), false
	g.extension = max(g.extension-before, 0)
	g.joinDeadline = now.Add(g.delay)
	g.arm(g.joinDeadline)
}

// maybeCompleteJoin ends the join phase if all members have joined, except during the initial delay.
func (g *Group) maybeCompleteJoin(now time.Time, step *machine.Step) {
	if g.state == PreparingRebalance && !g.initial && g.allJoined() {
		g.completeJoin(now, step)
	}
}

// completeJoin starts the next generation. It removes the members that have not rejoined, except static ones, which
// stay until their sessions expire.
func (g *Group) completeJoin(now time.Time, step *machine.Step) {
	g.joinDeadline = time.Time{}
	for _, m := range slices.Clone(g.members) {
		if m.join == 0 && m.instanceID == nil {
			g.remove(m, step)
		}
	}
	if len(g.members) > 0 && !g.electLeader() { // only absent static members remain; wait for their sessions to expire
		g.joinDeadline = now.Add(max(g.rebalanceTimeout(), time.Second)) // the minimum avoids a busy loop
		g.arm(g.joinDeadline)
		return
	}
	g.initial = false
	g.generation++
	if len(g.members) == 0 {
		g.protocol = nil
		g.topics = g.subscription()
		g.enter(Empty, now)
		g.write(step, nil, nil) // if this fails, the old record's members time out after the next load
		return
	}
	chosen := g.choose()
	g.protocol = &chosen
	g.topics = g.subscription()
	g.enter(CompletingRebalance, now)
	for _, m := range g.members {
		g.respondToJoin(m, g.joined(m), step)
		m.isNew, m.unsynced = false, true
		g.expect(m, now.Add(m.sessionTimeout))
	}
	g.expectSync(now.Add(g.rebalanceTimeout()))
}

// electLeader makes sure that the leader is a member that has rejoined. It returns false if no member has.
func (g *Group) electLeader() bool {
	if m, found := g.byID[g.leader]; found && m.join != 0 {
		return true
	}
	for _, m := range g.members {
		if m.join != 0 {
			g.leader = m.id
			return true
		}
	}
	return false
}

// choose selects the group's protocol. Each member votes for its most preferred protocol among those that all members
// support. The protocol with the most votes wins, and a tie goes to the protocol that received a vote first.
func (g *Group) choose() string {
	cast := votes{}
	var order []string
	for _, m := range g.members {
		for _, p := range m.protocols {
			if g.support[p.name] == len(g.members) {
				cast[p.name]++
				if cast[p.name] == 1 {
					order = append(order, p.name)
				}
				break
			}
		}
	}
	var chosen string
	for _, name := range order {
		if cast[name] > cast[chosen] {
			chosen = name
		}
	}
	return chosen
}

// subscription returns the topics that the consumers subscribe to, or nil if unknown. It parses their metadata as
// version 0, which is a prefix of all later versions.
func (g *Group) subscription() topicSet {
	if g.protocolType != consumerProtocol || len(g.members) > 0 && g.protocol == nil {
		return nil
	}
	topics := topicSet{}
	for _, m := range g.members {
		list, ok := subscribedTopics(m.metadata(g.protocol))
		if !ok {
			return nil
		}
		for _, topic := range list {
			topics[topic] = struct{}{}
		}
	}
	return topics
}

// subscribedTopics returns the topics in a consumer's subscription metadata, or false if it is malformed. It parses
// only the version 0 fields, with which all versions begin.
func subscribedTopics(metadata []byte) ([]string, bool) {
	if len(metadata) < 2 || metadata[0]&0x80 != 0 {
		return nil, false
	}
	oldest := append([]byte{0, 0}, metadata[2:]...)
	var subscription kmsg.ConsumerMemberMetadata
	err := subscription.ReadFrom(oldest)
	return subscription.Topics, err == nil
}

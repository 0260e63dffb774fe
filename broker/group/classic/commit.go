package classic

import (
	"time"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/internal/kafka"
)

// CheckCommit validates the sender of an offset commit. It accepts a commit without a generation if the group is empty,
// and a transactional commit that names no member, as old clients send. Any other commit must come from a member of the
// current generation. A member's non-transactional commit is rejected in CompletingRebalance, and otherwise renews its
// session.
func (g *Group) CheckCommit(now time.Time, by machine.Committer) (machine.PartitionCheck, error) {
	if by.Generation < 0 && g.state == Empty {
		return nil, nil
	}
	if by.Generation < 0 && by.MemberID == "" && by.InstanceID == nil {
		if by.Transactional {
			return nil, nil
		}
		return nil, kafka.UnknownMemberID
	}
	m, err := g.member(by.MemberID, by.InstanceID)
	switch {
	case err != nil:
		return nil, err
	case by.Generation != g.generation:
		return nil, kafka.IllegalGeneration
	case by.Transactional:
		return nil, nil
	case g.state == CompletingRebalance:
		return nil, kafka.RebalanceInProgress // the member has no assignment in this generation yet
	}
	g.touch(now, m)
	return nil, nil
}

// CheckFetch allows any client to fetch offsets.
func (g *Group) CheckFetch(*string, int32) error { return nil }

// Expiry returns the rules by which the group's offsets expire. No offset expires during a rebalance, or while the
// members' subscriptions are unknown. A stable group of consumers keeps the offsets of its subscribed topics. In an
// empty group, retention counts from when it became empty.
func (g *Group) Expiry() machine.Expiry {
	switch {
	case g.protocolType == "": // the group only stores offsets, and has never had a member
		return machine.Expiry{}
	case g.state == Empty && g.stateSince == unknownTime:
		return machine.Expiry{}
	case g.state == Empty:
		return machine.Expiry{Since: time.UnixMilli(g.stateSince)}
	case g.state == Stable && g.topics != nil:
		return machine.Expiry{Keep: g.subscribed()}
	}
	return machine.Expiry{Never: true}
}

// Summary describes the group.
func (g *Group) Summary() machine.Summary {
	return machine.Summary{
		Type: machine.Classic, State: string(g.state), ProtocolType: g.protocolType,
		Members: len(g.members), Empty: g.state == Empty, Subscribed: g.subscribed(),
	}
}

// subscribed returns a function that reports whether the group subscribes to a topic. It matches no topic if the
// protocol type is not "consumer", and otherwise all topics if the subscriptions are unknown.
func (g *Group) subscribed() func(topic string) bool {
	if g.protocolType != consumerProtocol {
		return func(string) bool { return false }
	}
	topics := g.topics
	if topics == nil {
		return func(string) bool { return true }
	}
	return func(topic string) bool {
		_, found := topics[topic]
		return found
	}
}

// Tombstones returns the tombstone that deletes the group's record.
func (g *Group) Tombstones() []coordinator.Record { return []coordinator.Record{{Key: g.key()}} }

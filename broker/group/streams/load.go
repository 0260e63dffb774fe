package streams

import (
	"fmt"
	"time"

	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/broker/group/streams/topology"
)

// Replay applies a record of the group. A member's StreamsMember must precede its StreamsCurrentMember.
func (g *Group) Replay(key records.Key, value []byte) error {
	var err error
	switch key.Kind {
	case records.StreamsMetadata:
		err = g.metadata.Parse(value)
	case records.StreamsTopology:
		g.topology, err = topology.Parse(value)
	case records.StreamsMember:
		m := newMember(key.Member)
		err = m.metadata.Parse(value)
		g.index(nil, m)
	case records.StreamsTarget:
		err = g.assignment.Parse(value)
	case records.StreamsTargetMember:
		var v records.StreamsTargetMemberValue
		err = v.Parse(value)
		g.target[key.Member] = parseTasks(v.Tasks)
	case records.StreamsCurrentMember:
		err = g.replayCurrent(key.Member, value)
	}
	if err != nil {
		return fmt.Errorf("read the records of group %q: %w", g.id, err)
	}
	return nil
}

func (g *Group) replayCurrent(memberID string, value []byte) error {
	var v records.StreamsCurrentMemberValue
	if err := v.Parse(value); err != nil {
		return err
	}
	if before, ok := g.members[memberID]; ok { // otherwise a damaged log has lost the member, which will rejoin
		g.index(before, before.with(func(next *member) {
			next.epoch, next.previousEpoch, next.state = v.Epoch, v.PreviousEpoch, memberState(v.State)
			next.assigned, next.revoking = parseTasks(v.Assigned), parseTasks(v.PendingRevocation)
		}))
	}
	return nil
}

// Loaded ends the replay, and starts a new session for each member.
func (g *Group) Loaded(now time.Time) {
	if g.topology == nil { // a damaged log has lost the topology, so the members must rejoin and send it again
		g.topology = &topology.Topology{}
		for _, m := range g.members {
			g.index(m, nil)
		}
	}
	for _, m := range g.members {
		g.expectHeartbeat(m, now)
		g.expectRevocation(m, now)
	}
}

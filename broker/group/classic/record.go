package classic

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/invariant"
)

// valueVersion is the version of GroupMetadataValue that Kafka 4.4 writes.
const valueVersion = 3

// Load builds a group from its record. All sessions restart, because the times of the last heartbeats are unknown.
func Load(id string, settings Settings, record *kmsg.GroupMetadataValue, now time.Time) *Group {
	g := New(id, settings, now)
	g.protocolType, g.protocol = record.ProtocolType, record.Protocol
	g.generation, g.stateSince = record.Generation, record.CurrentStateTimestamp
	for i := range record.Members {
		m := loadMember(&record.Members[i], record.Protocol)
		g.add(m)
		g.state = Stable
		g.expect(m, now.Add(m.sessionTimeout))
	}
	if record.Leader != nil {
		g.leader = *record.Leader
	}
	g.topics = g.subscription()
	var nobodyWaits machine.Step
	switch {
	case len(g.members) > settings.MaxSize: // the limit was lowered; the last members to rejoin are rejected
		g.prepare(now, &nobodyWaits, machine.Rebalance{Cause: "the group exceeds its maximum size"})
	case len(g.members) > 0 && record.Leader == nil:
		g.prepare(now, &nobodyWaits, machine.Rebalance{Cause: "the group was stored during a rebalance"})
	}
	return g
}

func loadMember(record *kmsg.GroupMetadataValueMember, chosen *string) *member {
	m := &member{
		id: record.MemberID, instanceID: record.InstanceID, assignment: record.Assignment,
		client:           machine.Client{ID: record.ClientID, Host: record.ClientHost},
		sessionTimeout:   milliseconds(record.SessionTimeoutMillis),
		rebalanceTimeout: milliseconds(record.RebalanceTimeoutMillis),
	}
	if record.RebalanceTimeoutMillis <= 0 {
		m.rebalanceTimeout = m.sessionTimeout
	}
	if chosen != nil { // the record has metadata only for the chosen protocol
		m.protocols = []protocol{{name: *chosen, metadata: record.Subscription}}
	}
	return m
}

// write adds the group's record to step, with the given assignments or, if they are nil, the members' current ones.
// durable, if not nil, is called with the outcome of the write.
func (g *Group) write(step *machine.Step, assignments map[string][]byte,
	durable func(now time.Time, err error) machine.Step,
) {
	invariant.Check(len(step.Records) == 0, "group %s writes two records in one step", g.id)
	value := g.record(assignments)
	step.Records = []coordinator.Record{coordinator.NewRecord(g.key(), &value)}
	step.Durable = durable
}

func (g *Group) key() []byte {
	return records.Key{Kind: records.GroupMetadata, Group: g.id}.Encode()
}

func (g *Group) record(assignments map[string][]byte) kmsg.GroupMetadataValue {
	record := kmsg.NewGroupMetadataValue()
	record.Version = valueVersion
	record.ProtocolType, record.Protocol = g.protocolType, g.protocol
	record.Generation, record.CurrentStateTimestamp = g.generation, g.stateSince
	if g.leader != "" {
		record.Leader = &g.leader
	}
	record.Members = make([]kmsg.GroupMetadataValueMember, len(g.members))
	for i, m := range g.members {
		assignment := m.assignment
		if assignments != nil {
			assignment = assignments[m.id]
		}
		record.Members[i] = kmsg.GroupMetadataValueMember{
			MemberID: m.id, InstanceID: m.instanceID, ClientID: m.client.ID, ClientHost: m.client.Host,
			RebalanceTimeoutMillis: int32(m.rebalanceTimeout.Milliseconds()),
			SessionTimeoutMillis:   int32(m.sessionTimeout.Milliseconds()),
			Subscription:           m.metadata(g.protocol), Assignment: assignment,
		}
	}
	return record
}

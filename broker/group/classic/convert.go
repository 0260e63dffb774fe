package classic

import (
	"time"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
)

// Consumer describes a member for the conversion of its group to the consumer protocol.
type Consumer struct {
	ID               string
	InstanceID       *string
	Client           machine.Client
	SessionTimeout   time.Duration
	RebalanceTimeout time.Duration
	Protocols        []records.ClassicProtocol
	Subscription     []byte // the member's metadata for the chosen protocol or, failing that, for its first protocol
	Assignment       []byte
}

// Consumers returns the members. It returns false if there are members and the protocol type is not "consumer".
func (g *Group) Consumers() ([]Consumer, bool) {
	if len(g.members) > 0 && g.protocolType != consumerProtocol {
		return nil, false
	}
	consumers := make([]Consumer, len(g.members))
	for i, m := range g.members {
		consumers[i] = Consumer{
			ID: m.id, InstanceID: m.instanceID, Client: m.client,
			SessionTimeout: m.sessionTimeout, RebalanceTimeout: m.rebalanceTimeout,
			Subscription: m.metadata(g.protocol), Assignment: m.assignment,
		}
		for _, p := range m.protocols {
			consumers[i].Protocols = append(consumers[i].Protocols, records.ClassicProtocol{
				Name: p.name, Metadata: p.metadata,
			})
		}
		if consumers[i].Subscription == nil && len(m.protocols) > 0 {
			consumers[i].Subscription = m.protocols[0].metadata
		}
	}
	return consumers, true
}

// Abandon fails all pending JoinGroup and SyncGroup requests with REBALANCE_IN_PROGRESS, because another state machine
// is taking over the group.
func (g *Group) Abandon() []machine.Reply {
	var step machine.Step
	for _, m := range g.members {
		g.respondToJoin(m, joinError(kafka.RebalanceInProgress, m.id), &step)
		g.respondToSync(m, syncError(kafka.RebalanceInProgress), &step)
	}
	return step.Replies
}

// Rebalance starts a rebalance after a downgrade from the consumer protocol.
func (g *Group) Rebalance(now time.Time) machine.Step {
	var step machine.Step
	g.rebalance(now, &step, machine.Rebalance{Cause: "the last member that used the consumer protocol left"})
	return step
}

// Record returns the record that stores the group's current state. During a rebalance it names no leader, so that Load
// starts the rebalance again.
func (g *Group) Record() coordinator.Record {
	value := g.record(nil)
	if g.state != Stable && g.protocol != nil {
		value.Leader = nil
	}
	return coordinator.NewRecord(g.key(), &value)
}

package group

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/classic"
	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/streams"
	"github.com/firnlog/firn/internal/kafka"
)

// maxProtocols limits the protocols (assignors) in a JoinGroup request, because matching them takes quadratic time.
// Real clients offer up to five.
const maxProtocols = 100

// Join serves JoinGroup. The response is usually delayed until the resulting rebalance ends. A member without an id
// creates the group if necessary. An empty consumer (KIP-848) or streams group is replaced with a classic group, while
// a non-empty consumer group admits the classic member.
func (c *Coordinator) Join(request *kmsg.JoinGroupRequest, client machine.Client) *PendingResponse {
	reject := func(err error) kmsg.Response {
		response := kmsg.NewPtrJoinGroupResponse()
		response.ErrorCode, response.MemberID = int16(errorCode(err)), request.MemberID
		return response
	}
	if request.Group == "" {
		return coordinator.Resolved(reject(kafka.InvalidGroupID))
	}
	if len(request.Protocols) > maxProtocols {
		return coordinator.Resolved(reject(kafka.InvalidRequest))
	}
	return c.serve(request.Group, reject, func(t turn) (machine.Step, error) {
		if t.slot.isShare() {
			return machine.Step{}, kafka.InconsistentGroupProtocol
		}
		if err := t.admit(request, client.Principal, request.MemberID == ""); err != nil {
			return machine.Step{}, err
		}
		// Account for the client id, which becomes part of a new member's id.
		t.slot.footprint.changed += int64(len(client.ID))
		join := classic.Join{Waiter: t.waiter, Request: request, Client: client, NewID: kafka.NewUUID().String()}
		switch group := t.slot.group.(type) {
		case *classic.Group:
			return group.Join(t.now, join), nil
		case *consumer.Group:
			if !group.Summary().Empty {
				return group.Join(t.now, join)
			}
		case *streams.Group:
			if !group.Summary().Empty {
				return machine.Step{}, kafka.InconsistentGroupProtocol
			}
		}
		if request.MemberID != "" {
			return machine.Step{}, kafka.UnknownMemberID
		}
		return t.joinFirst(join, reject), nil
	})
}

// joinFirst creates a classic group for its first member, replacing any empty consumer or streams group.
func (t turn) joinFirst(join classic.Join, reject rejection) machine.Step {
	group := classic.New(t.slot.id, t.coordinator.options.Config.Classic, t.now)
	step := group.Join(t.now, join)
	step.Successor = group
	if t.slot.group == nil {
		return step
	}
	step.Records = append(t.slot.group.Tombstones(), step.Records...)
	if len(step.Replies) == 0 {
		step.Durable = func(_ time.Time, err error) machine.Step {
			if err == nil {
				return machine.Step{}
			}
			return t.reply(reject(err)) // the group could not be stored, so fail the waiting join
		}
	}
	return step
}

// classicOrNone returns the request's group as either a classic or a consumer group; the other result is nil. If the
// group is missing or has another type, it returns a temporary empty classic group, which rejects the request with the
// right error.
func (t turn) classicOrNone() (*classic.Group, *consumer.Group) {
	switch group := t.slot.group.(type) {
	case *classic.Group:
		return group, nil
	case *consumer.Group:
		return nil, group
	}
	return classic.New(t.slot.id, t.coordinator.options.Config.Classic, t.now), nil
}

// protocolNamedFrom is the first SyncGroup version that must name the protocol (KIP-559).
const protocolNamedFrom = 5

// Sync serves SyncGroup, which returns a classic member's assignment.
func (c *Coordinator) Sync(request *kmsg.SyncGroupRequest) *PendingResponse {
	reject := func(err error) kmsg.Response {
		response := kmsg.NewPtrSyncGroupResponse()
		response.ErrorCode = int16(errorCode(err))
		return response
	}
	if request.Version >= protocolNamedFrom && (request.ProtocolType == nil || request.Protocol == nil) {
		return coordinator.Resolved(reject(kafka.InconsistentGroupProtocol))
	}
	if request.Group == "" {
		return coordinator.Resolved(reject(kafka.InvalidGroupID))
	}
	return c.serve(request.Group, reject, func(t turn) (machine.Step, error) {
		if err := t.admit(request, "", false); err != nil {
			return machine.Step{}, err
		}
		group, consumers := t.classicOrNone()
		if consumers != nil {
			return consumers.Sync(t.now, t.waiter, request)
		}
		return group.Sync(t.waiter, request), nil
	})
}

// Heartbeat serves the Heartbeat API, which members use in the classic protocol.
func (c *Coordinator) Heartbeat(request *kmsg.HeartbeatRequest) *PendingResponse {
	reject := func(err error) kmsg.Response {
		response := kmsg.NewPtrHeartbeatResponse()
		// Report success while the coordinator is loading: the member's session survives the load.
		if code := errorCode(err); code != kafka.CoordinatorLoadInProgress {
			response.ErrorCode = int16(code)
		}
		return response
	}
	if request.Group == "" {
		return coordinator.Resolved(reject(kafka.InvalidGroupID))
	}
	return c.serve(request.Group, reject, func(t turn) (machine.Step, error) {
		group, consumers := t.classicOrNone()
		if consumers != nil {
			return consumers.HeartbeatClassic(t.now, t.waiter, request)
		}
		return t.reply(kmsg.NewPtrHeartbeatResponse()), group.Heartbeat(t.now, request)
	})
}

// Leave serves LeaveGroup, from a member or an admin client.
func (c *Coordinator) Leave(request *kmsg.LeaveGroupRequest) *PendingResponse {
	reject := func(err error) kmsg.Response {
		response := kmsg.NewPtrLeaveGroupResponse()
		response.ErrorCode = int16(errorCode(err))
		return response
	}
	if request.Group == "" {
		return coordinator.Resolved(reject(kafka.InvalidGroupID))
	}
	return c.serve(request.Group, reject, func(t turn) (machine.Step, error) {
		group, consumers := t.classicOrNone()
		if consumers != nil {
			return consumers.LeaveClassic(t.now, t.waiter, request), nil
		}
		step := group.Leave(t.now, t.waiter, request)
		step.AfterEarlier = true
		return step, nil
	})
}

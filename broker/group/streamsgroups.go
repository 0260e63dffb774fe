package group

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/membership"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/broker/group/streams"
	"github.com/firnlog/firn/internal/kafka"
)

func streamsProtocol() protocol {
	return protocol{
		machine.Streams, records.StreamsMetadata, records.StreamsMember,
		[]records.Kind{
			records.StreamsTopology, records.StreamsTarget, records.StreamsTargetMember, records.StreamsCurrentMember,
		},
		func(c *Coordinator, id string) replayable { return c.newStreamsGroup(id) },
	}
}

func (c *Coordinator) newStreamsGroup(id string) *streams.Group {
	return streams.New(id, streams.Cluster{Topics: c.options.Cluster.Topics, Settings: c.options.StreamsSettings})
}

// StreamsHeartbeat serves StreamsGroupHeartbeat. The response is a *streams.Response. The first member creates the
// group, or converts an empty classic group, which keeps its offsets.
func (c *Coordinator) StreamsHeartbeat(request *kmsg.StreamsGroupHeartbeatRequest, client machine.Client,
) *PendingResponse {
	reject := func(err error) kmsg.Response {
		response := streams.NewResponse()
		response.ErrorCode, response.ErrorMessage = int16(errorCode(err)), problem(err)
		return response
	}
	h, err := streams.ParseHeartbeat(request, client)
	if err != nil {
		return coordinator.Resolved(reject(err))
	}
	joining := c.joining(request.Group, request.MemberEpoch, sourceTopics(request))
	return c.serveHeartbeat(request.Group, joining, reject, func(t turn) (machine.Step, error) {
		if err := t.admit(request, client.Principal, request.MemberEpoch == membership.JoinEpoch); err != nil {
			return machine.Step{}, err
		}
		if existing, ok := t.slot.group.(*streams.Group); ok {
			return existing.Heartbeat(t.now, t.waiter, h)
		}
		if request.MemberEpoch != membership.JoinEpoch {
			return machine.Step{}, t.unknownMember(noStreamsGroup(request.Group))
		}
		var tombstones []coordinator.Record
		if old := t.slot.group; old != nil {
			if summary := old.Summary(); summary.Type != machine.Classic || !summary.Empty {
				return machine.Step{}, fmt.Errorf("group %q is a %s group, and only an empty classic group can become a "+
					"streams group: %w", request.Group, summary.Type, kafka.GroupIDNotFound)
			}
			tombstones = old.Tombstones()
		}
		group := c.newStreamsGroup(request.Group)
		step, err := group.Heartbeat(t.now, t.waiter, h)
		step.Records, step.Successor = slices.Concat(tombstones, step.Records), group
		return step, err
	})
}

func noStreamsGroup(id string) error {
	return fmt.Errorf("there is no streams group %q: %w", id, kafka.GroupIDNotFound)
}

// StreamsDescribe responds with a StreamsGroupDescribeResponse for one group.
func (c *Coordinator) StreamsDescribe(id string, withStatus bool) *PendingResponse {
	respond := func(group kmsg.StreamsGroupDescribeResponseGroup) kmsg.Response {
		return &kmsg.StreamsGroupDescribeResponse{Groups: []kmsg.StreamsGroupDescribeResponseGroup{group}}
	}
	reject := func(err error) kmsg.Response {
		described := kmsg.NewStreamsGroupDescribeResponseGroup()
		described.Group, described.ErrorCode, described.ErrorMessage = id, int16(errorCode(err)), problem(err)
		return respond(described)
	}
	if id == "" {
		return coordinator.Resolved(reject(kafka.InvalidGroupID))
	}
	return c.serve(id, reject, func(t turn) (machine.Step, error) {
		group, ok := t.slot.group.(*streams.Group)
		if !ok {
			return machine.Step{}, noStreamsGroup(id)
		}
		return t.reply(respond(group.Describe(withStatus))), nil
	})
}

package group

import (
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/membership"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/broker/group/share"
	"github.com/firnlog/firn/internal/kafka"
)

func shareProtocol() protocol {
	return protocol{
		machine.Share, records.ShareMetadata, records.ShareMember,
		[]records.Kind{records.ShareTargetMember, records.ShareCurrentMember, records.ShareState},
		func(c *Coordinator, id string) replayable { return c.newShareGroup(id) },
	}
}

func (c *Coordinator) newShareGroup(id string) *share.Group {
	cluster := consumer.Cluster{Topics: c.options.Cluster.Topics, Intervals: c.options.ShareIntervals}
	return share.New(id, c.options.Config.Share, cluster)
}

// isShare reports whether the group is a share group. No other protocol can take over its name, even if it is empty.
func (s *slot) isShare() bool {
	_, ok := s.group.(*share.Group)
	return ok
}

// shareGroup returns the share group that the request is for. With create, it returns a new one if the name is unused.
func (t turn) shareGroup(create bool) (*share.Group, error) {
	switch group, ok := t.slot.group.(*share.Group); {
	case ok:
		return group, nil
	case t.slot.group != nil:
		return nil, fmt.Errorf("group %q is not a share group: %w", t.slot.id, kafka.GroupIDNotFound)
	case !create:
		return nil, fmt.Errorf("share group %q does not exist: %w", t.slot.id, kafka.GroupIDNotFound)
	}
	return t.coordinator.newShareGroup(t.slot.id), nil
}

// serveShare is like serve, but for share groups, whose events append their own records. The response is delayed until
// all the group's appended records are committed, including records of earlier requests, because it may reflect them.
func (c *Coordinator) serveShare(id string, reject rejection, event func(turn) (kmsg.Response, error),
) *PendingResponse {
	if id == "" {
		return coordinator.Resolved(reject(kafka.InvalidGroupID))
	}
	return c.serve(id, reject, func(t turn) (machine.Step, error) {
		response, err := event(t)
		if err != nil || t.slot.inFlight == 0 {
			return t.reply(response), err
		}
		t.replyAfter(t.slot, t.slot.awaited, t.owe(t.reply(response).Replies))
		return machine.Step{}, nil
	})
}

// appendSteps appends the records of each step and applies the step, stopping at the first failure. It is for steps
// that have no replies.
func (r *registry) appendSteps(s *slot, steps ...machine.Step) error {
	for _, step := range steps {
		if len(step.Records) > 0 {
			end, err := r.append(s, nil, step.Records...)
			if err != nil {
				if step.Durable != nil {
					step.Durable(time.Now(), err) // rolls back the step's in-memory changes
				}
				return err
			}
			r.await(s, end, func(error) {})
		}
		r.applied(s, step)
	}
	return nil
}

// stateEpoch returns the epoch for new share partition states. It comes from the journal's end offset, so it is not
// reused even after the group was deleted.
func (r *registry) stateEpoch() int32 { return int32(r.shard.End()%math.MaxInt32) + 1 }

// ShareHeartbeat serves ShareGroupHeartbeat. The first member creates the group.
func (c *Coordinator) ShareHeartbeat(request *kmsg.ShareGroupHeartbeatRequest, client machine.Client) *PendingResponse {
	reject := func(err error) kmsg.Response {
		return &kmsg.ShareGroupHeartbeatResponse{ErrorCode: int16(errorCode(err)), ErrorMessage: problem(err)}
	}
	if err := share.CheckHeartbeat(request); err != nil {
		return coordinator.Resolved(reject(err))
	}
	return c.serveShare(request.GroupID, reject, func(t turn) (kmsg.Response, error) {
		if err := t.admit(request, client.Principal, request.MemberEpoch == membership.JoinEpoch); err != nil {
			return nil, err
		}
		group, err := t.shareGroup(request.MemberEpoch == membership.JoinEpoch)
		if err != nil && t.slot.group == nil {
			err = t.unknownMember(err)
		}
		if err != nil {
			return nil, err
		}
		step, response, err := group.Heartbeat(t.now, request, client)
		if err != nil {
			return nil, err
		}
		step.Successor = group
		if err := t.appendSteps(t.slot, step); err != nil {
			return nil, err
		}
		return response, t.appendSteps(t.slot, group.Store(group.Uninitialized(t.stateEpoch()))...)
	})
}

// ShareDescribe describes a share group. The response is a ShareGroupDescribeResponse with that group.
func (c *Coordinator) ShareDescribe(id string) *PendingResponse {
	respond := func(group ...kmsg.ShareGroupDescribeResponseGroup) kmsg.Response {
		return &kmsg.ShareGroupDescribeResponse{Groups: group}
	}
	reject := func(err error) kmsg.Response {
		return respond(kmsg.ShareGroupDescribeResponseGroup{
			GroupID: id, ErrorCode: int16(errorCode(err)), ErrorMessage: problem(err),
		})
	}
	return c.serveShare(id, reject, func(t turn) (kmsg.Response, error) {
		group, err := t.shareGroup(false)
		if err != nil {
			return nil, err
		}
		return respond(group.Describe()), nil
	})
}

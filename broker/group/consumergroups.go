package group

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/classic"
	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/internal/kafka"
)

// ConsumerHeartbeat serves ConsumerGroupHeartbeat (KIP-848), with which members join, leave, subscribe and reconcile
// their assignments. The first member creates the group, or converts a classic group if the settings allow it.
func (c *Coordinator) ConsumerHeartbeat(request *kmsg.ConsumerGroupHeartbeatRequest, client machine.Client,
) *PendingResponse {
	reject := func(err error) kmsg.Response {
		response := kmsg.NewPtrConsumerGroupHeartbeatResponse()
		response.ErrorCode, response.ErrorMessage = int16(errorCode(err)), problem(err)
		return response
	}
	settings := c.options.Config.Consumer
	if err := consumer.CheckHeartbeat(request, settings.Assignors); err != nil {
		return coordinator.Resolved(reject(err))
	}
	joining := c.joining(request.Group, request.MemberEpoch, request.SubscribedTopicNames)
	return c.serveHeartbeat(request.Group, joining, reject, func(t turn) (machine.Step, error) {
		if err := t.admit(request, client.Principal, request.MemberEpoch == 0); err != nil {
			return machine.Step{}, err
		}
		h := consumer.Heartbeat{Waiter: t.waiter, Request: request, Client: client, NewID: kafka.NewUUID().String()}
		if existing, ok := t.slot.group.(*consumer.Group); ok {
			return existing.Heartbeat(t.now, h)
		}
		from, isClassic := t.slot.group.(*classic.Group)
		if t.slot.group != nil && !isClassic {
			return machine.Step{}, noConsumerGroup(request.Group)
		}
		if request.MemberEpoch != 0 {
			return machine.Step{}, t.unknownMember(noConsumerGroup(request.Group))
		}
		group := consumer.New(request.Group, settings, c.options.Cluster)
		if isClassic {
			return consumer.Upgrade(t.now, from, group, h)
		}
		step, err := group.Heartbeat(t.now, h)
		step.Successor = group
		return step, err
	})
}

func noConsumerGroup(id string) error {
	return fmt.Errorf("group %q does not use the consumer protocol: %w", id, kafka.GroupIDNotFound)
}

// problem returns the error message to put in a response. It returns nil for an unwrapped kafka.Errno, because clients
// have their own text for each code.
func problem(err error) *string {
	var bare kafka.Errno
	if errors.As(err, &bare) && err == error(bare) {
		return nil
	}
	text := err.Error()
	return &text
}

// ConsumerDescribe describes a group of the consumer protocol. The response is a ConsumerGroupDescribeResponse with
// that group.
func (c *Coordinator) ConsumerDescribe(id string) *PendingResponse {
	reject := func(err error) kmsg.Response {
		described := kmsg.NewConsumerGroupDescribeResponseGroup()
		described.Group, described.ErrorCode, described.ErrorMessage = id, int16(errorCode(err)), problem(err)
		return describedConsumers(described)
	}
	if id == "" {
		return coordinator.Resolved(reject(kafka.InvalidGroupID))
	}
	return c.serve(id, reject, func(t turn) (machine.Step, error) {
		group, ok := t.slot.group.(*consumer.Group)
		if !ok {
			return machine.Step{}, noConsumerGroup(id)
		}
		return t.reply(describedConsumers(group.Describe())), nil
	})
}

func describedConsumers(group kmsg.ConsumerGroupDescribeResponseGroup) *kmsg.ConsumerGroupDescribeResponse {
	response := kmsg.NewPtrConsumerGroupDescribeResponse()
	response.Groups = []kmsg.ConsumerGroupDescribeResponseGroup{group}
	return response
}

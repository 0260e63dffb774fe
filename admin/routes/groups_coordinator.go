package routes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// offsets holds a group's offsets by partition.
type offsets map[kafka.TopicPartition]int64

// of returns the offset of a partition, or −1.
func (o offsets) of(tp kafka.TopicPartition) int64 {
	if offset, found := o[tp]; found {
		return offset
	}
	return -1
}

// described is a group's description and committed offsets, fetched from its coordinator with the caller's permissions.
type described struct {
	name, state, kind, assignor string
	coordinator                 kafka.BrokerID
	members                     []view.GroupMember
	// Id of the member that owns each partition; "" in a share group.
	owners map[kafka.TopicPartition]string
	// Share groups: number of members assigned to each partition.
	sharers   map[kafka.TopicPartition]int
	committed offsets
	streams   *view.StreamsGroup
}

// coordinatorOf authorizes the caller and returns a group's coordinator. It avoids FindCoordinator, which would create
// __consumer_offsets.
func coordinatorOf(c *call.Caller, img *image.Image, group string, needed access.Operation) (kafka.BrokerID, error) {
	if err := c.Need(needed, acl.Group(group)); err != nil {
		return kafka.NoBroker, err
	}
	journals, found := img.Topic(kafka.GroupMetadataTopic)
	if !found {
		return kafka.NoBroker, noGroup(group)
	}
	leader := journals.Partitions[kafka.CoordinatorPartition(group, int32(len(journals.Partitions)))].Leader
	if leader == kafka.NoBroker {
		return leader, fmt.Errorf("no coordinator is available for group %q: %w", group, kafka.CoordinatorNotAvailable)
	}
	return leader, nil
}

func noGroup(name string) error {
	return call.Reject(http.StatusNotFound, "group %q does not exist", name)
}

func describeGroup(ctx context.Context, c *call.Caller, img *image.Image, name string) (*described, error) {
	coordinator, err := coordinatorOf(c, img, name, access.Describe)
	if err != nil {
		return nil, err
	}
	g := &described{
		name: name, coordinator: coordinator, members: []view.GroupMember{}, owners: map[kafka.TopicPartition]string{},
	}
	if err = g.describeClassic(ctx, c); errors.Is(err, kafka.GroupIDNotFound) {
		err = g.describeConsumer(ctx, c)
	}
	if errors.Is(err, kafka.GroupIDNotFound) {
		err = g.describeStreams(ctx, c, img)
	}
	if errors.Is(err, kafka.GroupIDNotFound) {
		err = g.describeShare(ctx, c)
	}
	if err == nil {
		err = g.fetchOffsets(ctx, c)
	}
	switch {
	case errors.Is(err, kafka.GroupIDNotFound):
		return nil, noGroup(name)
	case err != nil:
		return nil, fmt.Errorf("group %q: %w", name, err)
	}
	return g, nil
}

func (g *described) describeClassic(ctx context.Context, c *call.Caller) error {
	response, err := call.Ask[*kmsg.DescribeGroupsResponse](ctx, c, g.coordinator, 6,
		&kmsg.DescribeGroupsRequest{Groups: []string{g.name}})
	if err != nil {
		return err
	}
	answer, err := call.Only(response.Groups)
	if err = cmp.Or(err, call.KafkaError(answer.ErrorCode, answer.ErrorMessage)); err != nil {
		return err
	}
	g.kind, g.state, g.assignor = "classic", answer.State, answer.Protocol
	for _, m := range answer.Members {
		g.addMember(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost)
		var assigned kmsg.ConsumerMemberAssignment
		// other protocol types, such as Kafka Connect's, encode assignments differently
		if answer.ProtocolType == "consumer" && assigned.ReadFrom(m.MemberAssignment) == nil {
			for _, topic := range assigned.Topics {
				if c.SeesTopic(topic.Topic) {
					g.assign(topic.Topic, topic.Partitions)
				}
			}
		}
	}
	return nil
}

func (g *described) describeConsumer(ctx context.Context, c *call.Caller) error {
	response, err := call.Ask[*kmsg.ConsumerGroupDescribeResponse](ctx, c, g.coordinator, 0,
		&kmsg.ConsumerGroupDescribeRequest{Groups: []string{g.name}})
	if err != nil {
		return err
	}
	answer, err := call.Only(response.Groups)
	if err = cmp.Or(err, call.KafkaError(answer.ErrorCode, answer.ErrorMessage)); err != nil {
		return err
	}
	g.kind, g.state, g.assignor = "consumer", answer.State, answer.AssignorName
	for i := range answer.Members {
		m := &answer.Members[i]
		g.addMember(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost)
		for _, topic := range m.Assignment.TopicPartitions {
			g.assign(topic.Topic, topic.Partitions)
		}
	}
	return nil
}

func (g *described) addMember(id string, instance *string, client, host string) {
	g.members = append(g.members, view.GroupMember{
		ID: id, InstanceID: *cmp.Or(instance, new("")), ClientID: client, Host: strings.TrimPrefix(host, "/"),
	})
}

// assign records partitions as assigned to the most recently added member.
func (g *described) assign(topic string, partitions []int32) {
	member := &g.members[len(g.members)-1]
	member.Partitions += len(partitions)
	for _, partition := range partitions {
		g.owners[kafka.TopicPartition{Topic: topic, Partition: partition}] = member.ID
	}
}

func (g *described) fetchOffsets(ctx context.Context, c *call.Caller) error {
	if g.kind == typeShare {
		return g.fetchShareOffsets(ctx, c)
	}
	asked := kmsg.NewOffsetFetchRequestGroup()
	asked.Group = g.name
	response, err := call.Ask[*kmsg.OffsetFetchResponse](ctx, c, g.coordinator, 8,
		&kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{asked}})
	if err != nil {
		return err
	}
	answer, err := call.Only(response.Groups)
	err = cmp.Or(err, call.KafkaError(answer.ErrorCode, nil))
	g.committed = offsets{}
	for _, topic := range answer.Topics {
		for _, p := range topic.Partitions {
			err = cmp.Or(err, call.KafkaError(p.ErrorCode, nil))
			if p.Offset >= 0 {
				g.committed[kafka.TopicPartition{Topic: topic.Topic, Partition: p.Partition}] = p.Offset
			}
		}
	}
	return err
}

// ifEmpty disallows an action while the group has members.
func (g *described) ifEmpty(action view.Action) view.Action {
	return call.Unless(action, len(g.members) > 0, hasMembers)
}

const hasMembers = "the group has active members: stop them first"

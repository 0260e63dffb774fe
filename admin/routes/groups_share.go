package routes

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
)

// typeShare is the group type of share groups. This package treats a share group's start offsets as its committed
// offsets.
const typeShare = "share"

func (g *described) describeShare(ctx context.Context, c *call.Caller) error {
	response, err := call.Ask[*kmsg.ShareGroupDescribeResponse](ctx, c, g.coordinator, 1,
		&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{g.name}})
	if err != nil {
		return err
	}
	group, err := call.Only(response.Groups)
	if err = cmp.Or(err, call.KafkaError(group.ErrorCode, group.ErrorMessage)); err != nil {
		return err
	}
	g.kind, g.state, g.assignor, g.sharers = typeShare, group.GroupState, group.Assignor, map[kafka.TopicPartition]int{}
	for _, m := range group.Members {
		g.addMember(m.MemberID, nil, m.ClientID, m.ClientHost)
		for _, topic := range m.Assignment.TopicPartitions {
			g.assign(topic.Topic, topic.Partitions)
			for _, partition := range topic.Partitions {
				tp := kafka.TopicPartition{Topic: topic.Topic, Partition: partition}
				g.owners[tp], g.sharers[tp] = "", g.sharers[tp]+1
			}
		}
	}
	return nil
}

func (g *described) fetchShareOffsets(ctx context.Context, c *call.Caller) error {
	response, err := call.Ask[*kmsg.DescribeShareGroupOffsetsResponse](ctx, c, g.coordinator, 0,
		&kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: g.name}}})
	if err != nil {
		return err
	}
	group, err := call.Only(response.Groups)
	g.committed = offsets{}
	for _, topic := range group.Topics {
		for _, p := range topic.Partitions {
			if p.StartOffset >= 0 {
				g.committed[kafka.TopicPartition{Topic: topic.Topic, Partition: p.Partition}] = p.StartOffset
			}
		}
	}
	return cmp.Or(err, call.KafkaError(group.ErrorCode, group.ErrorMessage))
}

// shareDetails describes a share group's in-flight records in the given partitions. It returns nil if g is not a share
// group.
func (g *described) shareDetails(progress survey.Share, partitions []view.GroupPartition) *view.ShareGroup {
	if g.kind != typeShare {
		return nil
	}
	details := &view.ShareGroup{Partitions: make([]view.SharePartition, len(partitions)), Held: []int{}}
	holdings, held := progress.Holdings, map[string]int{}
	for i, p := range partitions {
		tp, shown := kafka.TopicPartition{Topic: p.Topic, Partition: p.Partition}, &details.Partitions[i]
		shown.Members = g.sharers[tp]
		if holding, open := holdings[tp]; open && holding.OldestOffset == p.Committed {
			shown.Deliveries = int(holding.OldestCount)
		} else if ranges := progress.States[tp].Ranges; len(ranges) > 0 && ranges[0].Start == p.Committed {
			shown.Deliveries = int(ranges[0].Count)
		}
		for member, count := range holdings[tp].Members {
			shown.Held, held[member] = shown.Held+int(count), held[member]+int(count)
		}
	}
	for _, member := range g.members {
		details.Held = append(details.Held, held[member.ID])
	}
	return details
}

func (g *described) resetShare(ctx context.Context, c *call.Caller, moves []view.PlannedOffset) (view.Done, error) {
	request := &kmsg.AlterShareGroupOffsetsRequest{GroupID: g.name}
	for i, move := range moves {
		if i == 0 || moves[i-1].Topic != move.Topic {
			request.Topics = append(request.Topics, kmsg.AlterShareGroupOffsetsRequestTopic{Topic: move.Topic})
		}
		topic := &request.Topics[len(request.Topics)-1]
		topic.Partitions = append(topic.Partitions,
			kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: move.Partition, StartOffset: move.Offset})
	}
	response, err := call.Ask[*kmsg.AlterShareGroupOffsetsResponse](ctx, c, g.coordinator, 0, request)
	if err != nil {
		return view.Done{}, err
	}
	result := outcome{failure: call.KafkaError(response.ErrorCode, response.ErrorMessage)}
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			result.note(topic.Topic, p.Partition, p.ErrorCode)
		}
	}
	if err := result.settle(c, "offsets reset", g.name); err != nil {
		return view.Done{}, err
	}
	return call.Done("Offsets reset for group %s: %d.", g.name, result.changed)
}

func (g *described) removeShareOffsets(ctx context.Context, c *call.Caller, choice records.PartitionChoice) (
	view.Done, error,
) {
	request := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: g.name}
	for _, name := range slices.Sorted(maps.Keys(choice)) {
		if len(choice[name]) > 0 {
			return view.Done{}, call.Reject(http.StatusBadRequest, "the offsets of a share group are deleted by topic: "+
				"omit the partitions")
		}
		request.Topics = append(request.Topics, kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: name})
	}
	response, err := call.Ask[*kmsg.DeleteShareGroupOffsetsResponse](ctx, c, g.coordinator, 0, request)
	if err != nil {
		return view.Done{}, err
	}
	result := outcome{failure: call.KafkaError(response.ErrorCode, response.ErrorMessage)}
	for _, topic := range response.Topics {
		for _, tp := range g.committed.chosen(records.PartitionChoice{topic.Topic: nil}) {
			result.note(tp.Topic, tp.Partition, topic.ErrorCode)
		}
	}
	if err := result.settle(c, "offsets deleted", g.name); err != nil {
		return view.Done{}, err
	}
	return call.Done("Offsets deleted from group %s: %d.", g.name, result.changed)
}

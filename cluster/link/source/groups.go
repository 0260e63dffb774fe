package source

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// ShareGroup is the Type of a share group.
const ShareGroup = "share"

// Group is a group of the source.
type Group struct {
	ID     string
	Type   string // classic, consumer, share or streams
	Active bool   // true if the group has members
}

// Groups lists the groups that the link's user may describe, sorted by id. With an error, the list is incomplete.
func (c *Client) Groups(ctx context.Context) ([]Group, error) {
	const statesFrom = 4
	groups, err := everyBroker(ctx, c, func(line *Line) ([]Group, error) {
		response, err := call[*kmsg.ListGroupsResponse](ctx, line, &kmsg.ListGroupsRequest{}, 5)
		if err != nil {
			return nil, err
		}
		groups := make([]Group, len(response.Groups))
		for i, g := range response.Groups {
			groups[i] = Group{ID: g.Group, Type: cmp.Or(strings.ToLower(g.GroupType), "classic"), Active: active(g.GroupState)}
			if g.ProtocolType == ShareGroup {
				groups[i].Type = ShareGroup
			}
		}
		if response.Version < statesFrom {
			err = line.describeStates(ctx, groups)
		}
		return groups, cmp.Or(err, errorOf(response.ErrorCode))
	})
	slices.SortStableFunc(groups, func(a, b Group) int { return strings.Compare(a.ID, b.ID) })
	return slices.CompactFunc(groups, func(a, b Group) bool { return a.ID == b.ID }), err
}

func active(state string) bool { return state != "" && state != "Empty" && state != "Dead" }

func (l *Line) describeStates(ctx context.Context, groups []Group) error {
	for chunk := range slices.Chunk(groups, maxKeys) {
		request, states := &kmsg.DescribeGroupsRequest{}, map[string]string{}
		for _, group := range chunk {
			request.Groups = append(request.Groups, group.ID)
		}
		response, err := call[*kmsg.DescribeGroupsResponse](ctx, l, request, 5)
		if err != nil {
			return err
		}
		for _, group := range response.Groups {
			states[group.Group] = group.State
		}
		for i := range chunk {
			chunk[i].Active = active(states[chunk[i].ID])
		}
	}
	return nil
}

// Commit is a group's committed offset, or a share group's start offset.
type Commit struct {
	kafka.TopicPartition
	Offset   int64
	Metadata string
	Pending  bool  // true if an open transaction is about to replace the offset; Offset is then -1
	Rewound  bool  // true if Resolve has moved Offset back to the end of its leader epoch
	Advanced int64 // the amount that ShareStarts has added to the offset reported by the source

	epoch    kafka.LeaderEpoch // the leader epoch of the last consumed record, or -1
	finished bool              // true if the source reports that the share group has no lag in this partition
}

// CommitQuery narrows a read of committed offsets.
type CommitQuery struct {
	// Partitions selects the partitions to read; nil means all that have an offset. The source reports a pending first
	// commit only for partitions that are named.
	Partitions []kafka.TopicPartition
	// Unstable, if true, requests the last committed offset even if a transaction is about to replace it, so that no
	// Commit is Pending. Kafka 2.4 always behaves this way.
	Unstable bool
}

// Commits returns all offsets of each group, sorted by partition. A group that does not exist has none.
func (c *Client) Commits(ctx context.Context, groups []string) map[string]Result[[]Commit] {
	return c.QueryCommits(ctx, groups, CommitQuery{})
}

// QueryCommits is like Commits, but applies the options in query.
func (c *Client) QueryCommits(ctx context.Context, groups []string, query CommitQuery) map[string]Result[[]Commit] {
	const batchedFrom = 8
	return route(ctx, c, groups, c.coordinators, func(line *Line, keys []string, found map[string]Result[[]Commit]) error {
		for batch := range slices.Chunk(keys, line.batchSize(kmsg.OffsetFetch, batchedFrom)) {
			response, err := call[*kmsg.OffsetFetchResponse](ctx, line, query.request(batch), batchedFrom)
			if err != nil {
				return err
			}
			if response.Version < batchedFrom {
				var list commitList
				for _, topic := range response.Topics {
					for _, p := range topic.Partitions {
						list.add(topic.Topic, p.Partition, p.Offset, p.LeaderEpoch, p.Metadata, p.ErrorCode)
					}
				}
				found[batch[0]] = list.result(response.ErrorCode)
			}
			for _, group := range response.Groups {
				var list commitList
				for _, topic := range group.Topics {
					for _, p := range topic.Partitions {
						list.add(topic.Topic, p.Partition, p.Offset, p.LeaderEpoch, p.Metadata, p.ErrorCode)
					}
				}
				found[group.Group] = list.result(group.ErrorCode)
			}
		}
		return nil
	})
}

func (q CommitQuery) request(groups []string) *kmsg.OffsetFetchRequest {
	request := &kmsg.OffsetFetchRequest{Group: groups[0], RequireStable: !q.Unstable}
	asked := kmsg.NewOffsetFetchRequestGroup()
	for name, indexes := range byTopic(q.Partitions) {
		request.Topics = append(request.Topics, kmsg.OffsetFetchRequestTopic{Topic: name, Partitions: indexes})
		asked.Topics = append(asked.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: name, Partitions: indexes})
	}
	for _, asked.Group = range groups {
		request.Groups = append(request.Groups, asked)
	}
	return request
}

func (c *Client) describeShares(ctx context.Context, groups []string) commitsByGroup {
	const lagFrom = 1
	return route(ctx, c, groups, c.coordinators, func(line *Line, keys []string, found map[string]Result[[]Commit]) error {
		request := &kmsg.DescribeShareGroupOffsetsRequest{}
		for _, group := range keys {
			request.Groups = append(request.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: group})
		}
		response, err := call[*kmsg.DescribeShareGroupOffsetsResponse](ctx, line, request, lagFrom)
		if err != nil {
			return err
		}
		for _, group := range response.Groups {
			var list commitList
			for _, topic := range group.Topics {
				for _, p := range topic.Partitions {
					if p.ErrorCode == 0 {
						list.Value = append(list.Value, Commit{
							TopicPartition: partition{Topic: topic.Topic, Partition: p.Partition}, Offset: max(p.StartOffset, -1),
							epoch: kafka.NoLeaderEpoch, finished: response.Version >= lagFrom && p.StartOffset >= 0 && p.Lag == 0,
						})
						continue
					}
					list.add(topic.Topic, p.Partition, p.StartOffset, int32(kafka.NoLeaderEpoch), nil, p.ErrorCode)
				}
			}
			found[group.GroupID] = list.result(group.ErrorCode)
		}
		return nil
	})
}

type commitList Result[[]Commit]

func (l *commitList) add(topic string, index int32, offset int64, epoch int32, metadata *string, code int16) {
	tp := partition{Topic: topic, Partition: index}
	switch kafka.Errno(code) {
	case kafka.None:
		if offset >= 0 {
			l.Value = append(l.Value, Commit{
				TopicPartition: tp, Offset: offset, Metadata: textOf(metadata), epoch: kafka.LeaderEpoch(epoch),
			})
		}
	case kafka.UnstableOffsetCommit:
		l.Value = append(l.Value, Commit{TopicPartition: tp, Offset: -1, Pending: true})
	case kafka.UnknownTopicOrPartition:
	default:
		l.Err = kafka.Errno(code)
	}
}

func (l *commitList) result(code int16) Result[[]Commit] {
	switch err := cmp.Or(errorOf(code), l.Err); err {
	case nil:
		slices.SortFunc(l.Value, func(a, b Commit) int { return a.TopicPartition.Compare(b.TopicPartition) })
		return Result[[]Commit]{Value: l.Value}
	case kafka.GroupIDNotFound:
		return Result[[]Commit]{}
	default:
		return Result[[]Commit]{Err: err}
	}
}

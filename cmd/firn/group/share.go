package group

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// typeShare is the type of share groups (KIP-932). The commands show their start offsets as committed offsets.
const typeShare = "share"

// describeShareGroup describes a share group. It returns GROUP_ID_NOT_FOUND if there is no share group of that name, or
// if the cluster does not support share groups.
func describeShareGroup(client *cli.Session, name string) (groupDescription, error) {
	switch err := cli.CheckShareGroups(client); {
	case errors.Is(err, cli.ErrNoShareGroups):
		return groupDescription{}, kerr.GroupIDNotFound
	case err != nil:
		return groupDescription{}, err
	}
	groups, err := client.Admin.DescribeShareGroups(client.Ctx, name)
	found, ok := groups[name]
	if err = cmp.Or(cli.BrokerFailure(err), found.Err, cli.RequireInResponse(ok)); err != nil {
		return groupDescription{}, err
	}
	described := groupDescription{Group: name, Type: typeShare, State: found.GroupState, Assignor: found.Assignor,
		Epoch: &found.GroupEpoch, Coordinator: found.Coordinator.NodeID, Members: []groupMember{}}
	for _, m := range found.Members {
		member := groupMember{Member: m.MemberID, Epoch: &m.MemberEpoch, ClientID: m.ClientID, Host: m.ClientHost,
			Assignment: make(map[string][]int32)}
		for _, topic := range m.Assignment.Sorted() {
			member.Assignment[topic.Topic] = topic.Partitions
		}
		described.Members = append(described.Members, member)
	}
	return described, nil
}

// positionsOf returns the committed offsets of a group or, if it is a share group, its start offsets.
func positionsOf(client *cli.Session, group string) (offsets kadm.OffsetResponses, share bool, err error) {
	if offsets, err = committedOffsets(client, group); err != nil || len(offsets.Sorted()) > 0 {
		return offsets, false, err
	}
	switch _, err := describeShareGroup(client, group); {
	case errors.Is(err, kerr.GroupIDNotFound):
		return offsets, false, nil
	case err != nil && !errors.Is(err, kerr.TopicAuthorizationFailed): // only an existing share group has topics
		return nil, false, err
	}
	starts, err := cli.ShareOffsets(client, group)
	return asCommitted(starts), true, err
}

func asCommitted(starts kadm.ShareOffsets) kadm.OffsetResponses {
	committed := kadm.OffsetResponses{}
	for topic, partitions := range starts {
		for partition, start := range partitions {
			if start.StartOffset >= 0 {
				committed.Add(kadm.OffsetResponse{
					Offset: kadm.Offset{Topic: topic, Partition: partition, At: start.StartOffset, LeaderEpoch: -1},
				})
			}
		}
	}
	return committed
}

// addSharePartitions adds a share group's start offset and lag for each partition. The lag comes from the broker,
// because it cannot be computed from the offsets.
func (g *groupDescription) addSharePartitions(client *cli.Session) error {
	starts, err := cli.ShareOffsets(client, g.Group)
	if err != nil {
		return err
	}
	g.addOffsets(client, asCommitted(starts))
	g.Lag = 0
	for i := range g.Partitions {
		p := &g.Partitions[i]
		p.Member, p.Lag = nil, nil
		if start, found := starts[p.Topic][p.Partition]; found && start.Lag >= 0 {
			p.Lag, g.Lag = &start.Lag, g.Lag+start.Lag
		}
	}
	return nil
}

// executeShare sets the start offsets of a share group.
func (p *seekPlan) executeShare(client *cli.Session) (*seekPlan, error) {
	if err := cli.CheckShareGroups(client); err != nil {
		return nil, err
	}
	offsets := p.offsets()
	results, err := client.Admin.AlterShareGroupOffsets(client.Ctx, p.Group, offsets)
	if errors.Is(err, kerr.GroupIDNotFound) {
		err = errors.New("the name belongs to a group of another type: delete that group, or choose another name")
	}
	if err != nil {
		return nil, fmt.Errorf("reset share group %s: %w", p.Group, err)
	}
	responses := kadm.OffsetResponses{}
	for topic, partitions := range results {
		for partition, err := range partitions {
			responses.Add(kadm.OffsetResponse{Offset: offsets[topic][partition], Err: err})
		}
	}
	p.Executed = true
	return p, p.settle(responses)
}

func deleteShareOffsets(client *cli.Session, group string, choice cli.PartitionChoice, starts kadm.OffsetResponses,
) (*deletedOffsets, error) {
	for _, topic := range cli.SortedKeys(choice) {
		if len(choice[topic]) > 0 {
			return nil, fmt.Errorf("the offsets of a share group are deleted by topic: omit the partitions of %s", topic)
		}
	}
	results, err := client.Admin.DeleteShareGroupOffsets(client.Ctx, group, cli.SortedKeys(choice)...)
	if err != nil {
		return nil, fmt.Errorf("delete offsets of group %s: %w", group, err)
	}
	responses := kadm.DeleteOffsetsResponses{}
	for topic, err := range results {
		responses[topic] = map[int32]error{}
		for partition := range starts[topic] {
			responses[topic][partition] = err
		}
	}
	return deletedFrom(group, starts, responses)
}

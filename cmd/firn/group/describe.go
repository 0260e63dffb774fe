package group

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/kafka"
)

// The consumer group types: the classic protocol and KIP-848.
const (
	typeClassic  = "classic"
	typeConsumer = "consumer"
)

// The states in which a group has no members.
const (
	stateEmpty = "Empty"
	stateDead  = "Dead"
)

// groupDescriptions is the result of `group describe`.
type groupDescriptions struct {
	Groups []groupDescription `json:"groups"`
}

type groupDescription struct {
	Group       string           `json:"group"`
	Type        string           `json:"type"`
	State       string           `json:"state"`
	Assignor    string           `json:"assignor"`
	Epoch       *int32           `json:"epoch"` // null for a classic group
	Coordinator int32            `json:"coordinator"`
	Lag         int64            `json:"lag"` // the sum over the partitions
	Members     []groupMember    `json:"members"`
	Partitions  []groupPartition `json:"partitions"`
	Status      []string         `json:"status,omitempty"` // why a streams group does not run its tasks
}

type groupMember struct {
	Member     string             `json:"member"`
	Instance   *string            `json:"instance"`
	Epoch      *int32             `json:"epoch"` // null in a classic group
	ClientID   string             `json:"client_id"`
	Host       string             `json:"host"`
	Assignment map[string][]int32 `json:"assignment"`
	Tasks      *memberTasks       `json:"tasks,omitempty"` // only for streams groups
}

func describeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "describe GROUP…",
		Short: "Show the members, committed offsets and lag of groups",
		Long: "Show the state and members of groups, and the committed offset, end offset and lag of each\n" +
			"partition. A dash means unknown, or no committed offset. For a share group, the committed offset is\n" +
			"the first unfinished one, and the lag counts only unfinished records.\n\n" +
			"A committed offset beyond the end of the log is marked (beyond_end in JSON). This happens if the\n" +
			"topic was recreated or restored, or if the offset was set manually. The lag is then 0, and consumers\n" +
			"start according to their auto.offset.reset. `firn group seek` corrects the offset.",
		Args: cli.Takes(cobra.MinimumNArgs(1)),
	}
	brokers := cli.AddBrokerFlag(cmd)
	cmd.ValidArgsFunction = completeGroups(brokers, 0, nil)
	return cli.PrintConnected(cmd, brokers, func(client *cli.Session, names []string) (*groupDescriptions, error) {
		described := &groupDescriptions{Groups: []groupDescription{}}
		var failed []error
		for _, name := range names {
			group, err := describeGroup(client, name)
			if err == nil {
				err = group.addPartitions(client)
			}
			if err != nil {
				failed = append(failed, err)
				continue
			}
			described.Groups = append(described.Groups, group)
		}
		if len(described.Groups) == 0 {
			return nil, cli.Failures("group", len(names), failed)
		}
		return described, cli.Failures("group", len(names), failed)
	})
}

// describeGroup returns a group's state and members. For a missing group it returns GROUP_ID_NOT_FOUND, even on older
// clusters, which report such a group as Dead.
func describeGroup(client *cli.Session, name string) (groupDescription, error) {
	return cli.RetryCoordinator(client, func() (groupDescription, error) { return describeAnyType(client, name) })
}

func describeAnyType(client *cli.Session, name string) (groupDescription, error) {
	described, err := describeConsumerGroup(client, name)
	if err != nil {
		// The group may be a classic group, or the cluster may not support ConsumerGroupDescribe.
		described, err = describeClassicGroup(client, name)
	}
	if err == nil && described.State == stateDead {
		err = kerr.GroupIDNotFound
	}
	if errors.Is(err, kerr.GroupIDNotFound) {
		described, err = describeStreamsGroup(client, name, err)
	}
	if errors.Is(err, kerr.GroupIDNotFound) {
		if share, shareErr := describeShareGroup(client, name); !errors.Is(shareErr, kerr.GroupIDNotFound) {
			described, err = share, shareErr
		}
	}
	if err != nil {
		return described, fmt.Errorf("group %s: %w", name, err)
	}
	return described, nil
}

func describeConsumerGroup(client *cli.Session, name string) (groupDescription, error) {
	groups, err := client.Admin.DescribeConsumerGroups(client.Ctx, name)
	found, ok := groups[name]
	if err = errors.Join(err, found.Err); err != nil || !ok {
		return groupDescription{}, errors.Join(err, cli.RequireInResponse(ok))
	}
	described := groupDescription{Group: name, Type: typeConsumer, State: found.State, Assignor: found.AssignorName,
		Epoch: &found.Epoch, Coordinator: found.Coordinator.NodeID, Members: []groupMember{}}
	for i := range found.Members {
		m := &found.Members[i]
		member := groupMember{Member: m.MemberID, Instance: m.InstanceID, Epoch: &m.MemberEpoch, ClientID: m.ClientID,
			Host: m.ClientHost, Assignment: make(map[string][]int32)}
		for _, topic := range m.Assignment.Sorted() {
			member.Assignment[topic.Topic] = topic.Partitions
		}
		described.Members = append(described.Members, member)
	}
	return described, nil
}

func describeClassicGroup(client *cli.Session, name string) (groupDescription, error) {
	groups, err := client.Admin.DescribeGroups(client.Ctx, name)
	found, ok := groups[name]
	if err != nil || !ok {
		return groupDescription{}, errors.Join(cli.BrokerFailure(err), cli.RequireInResponse(ok || err != nil))
	}
	if found.Err != nil {
		return groupDescription{}, cli.KafkaError(found.Err, found.ErrMessage)
	}
	described := groupDescription{Group: name, Type: typeClassic, State: found.State, Assignor: found.Protocol,
		Coordinator: found.Coordinator.NodeID, Members: []groupMember{}}
	for i := range found.Members {
		m := &found.Members[i]
		member := groupMember{Member: m.MemberID, Instance: m.InstanceID, ClientID: m.ClientID, Host: m.ClientHost,
			Assignment: make(map[string][]int32)}
		// Only the consumer protocol assigns partitions; Kafka Connect's, for example, does not.
		if assigned, ok := m.Assigned.AsConsumer(); ok {
			for _, topic := range assigned.Topics {
				member.Assignment[topic.Topic] = topic.Partitions
			}
		}
		described.Members = append(described.Members, member)
	}
	return described, nil
}

// addPartitions adds the group's offsets and lag for each partition.
func (g *groupDescription) addPartitions(client *cli.Session) error {
	if g.Type == typeShare {
		return g.addSharePartitions(client)
	}
	committed, err := committedOffsets(client, g.Group)
	if err != nil {
		return err
	}
	g.addOffsets(client, committed)
	return nil
}

func (g *groupDescription) addOffsets(client *cli.Session, committed kadm.OffsetResponses) {
	topics := make(kadm.TopicsSet)
	owners := make(map[string]map[int32]string)
	for _, member := range g.Members {
		for topic, partitions := range member.Assignment {
			topics.Add(topic)
			if owners[topic] == nil {
				owners[topic] = make(map[int32]string)
			}
			for _, partition := range partitions {
				owners[topic][partition] = member.Member
			}
		}
	}
	for topic := range committed {
		topics.Add(topic)
	}
	var offsets cli.TopicOffsets
	if len(topics) > 0 && !kafka.IsImportPosition(g.Group) { // an empty list would request all topics
		offsets = cli.ListStartsAndEnds(client, topics.Topics())
	}
	g.Partitions = groupPartitions(committed, owners, offsets)
	for _, partition := range g.Partitions {
		if partition.Lag != nil {
			g.Lag += *partition.Lag
		}
	}
}

package group

import (
	"cmp"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/tagged"
)

const typeStreams = "streams"

// memberTasks describes a member of a streams group.
type memberTasks struct {
	Process  string   `json:"process"`
	Endpoint string   `json:"endpoint"`
	Active   []string `json:"active"`
	Standby  []string `json:"standby"`
}

// describeStreamsGroup describes a streams group. It returns notFound if there is no such group, or if the cluster does
// not support streams groups.
func describeStreamsGroup(client *cli.Session, name string, notFound error) (groupDescription, error) {
	found, coordinator, err := requestStreamsGroup(client, name)
	if found == nil {
		return groupDescription{}, cmp.Or(err, notFound)
	}
	inputs := tagged.StreamsInputsOf(found)
	var topics kadm.TopicDetails
	if names := slices.Concat(slices.Collect(maps.Values(inputs))...); len(names) > 0 {
		if topics, err = client.Admin.ListTopics(client.Ctx, names...); err != nil {
			return groupDescription{}, cli.BrokerFailure(err)
		}
	}
	exists := func(topic string, partition int32) bool { return int(partition) < len(topics[topic].Partitions) }
	described := groupDescription{
		Group: name, Type: typeStreams, State: found.State, Assignor: *cmp.Or(found.AssignorName, new("")),
		Epoch: &found.Epoch, Coordinator: coordinator, Members: []groupMember{}, Status: tagged.StreamsStatusOf(found),
	}
	for i := range found.Members {
		m := &found.Members[i]
		described.Members = append(described.Members, groupMember{
			Member: m.MemberID, Instance: m.InstanceID, Epoch: &m.MemberEpoch, ClientID: m.ClientID, Host: m.ClientHost,
			Assignment: inputs.Partitions(m.Assignment.ActiveTasks, exists),
			Tasks: &memberTasks{
				Process: m.ProcessID, Endpoint: tagged.StreamsEndpointOf(m),
				Active: tagged.TaskNames(m.Assignment.ActiveTasks), Standby: tagged.TaskNames(m.Assignment.StandbyTasks),
			},
		})
	}
	return described, nil
}

// requestStreamsGroup sends StreamsGroupDescribe, and returns the group with its coordinator's id. It returns nil
// without an error if there is no such streams group, or the coordinator does not support the request.
func requestStreamsGroup(client *cli.Session, name string) (*kmsg.StreamsGroupDescribeResponseGroup, int32, error) {
	coordinator := client.Admin.FindGroupCoordinators(client.Ctx, name)[name]
	if coordinator.Err != nil {
		return nil, 0, cli.KafkaError(coordinator.Err, coordinator.ErrMessage)
	}
	broker, request := client.Broker(int(coordinator.NodeID)), tagged.NewStreamsRequest(name)
	hello := kmsg.NewPtrApiVersionsRequest()
	hello.ClientSoftwareName, hello.ClientSoftwareVersion = "firn", "1"
	versions, err := hello.RequestWith(client.Ctx, broker)
	if err != nil || !kversion.FromApiVersionsResponse(versions).HasKey(request.Key()) {
		return nil, 0, err
	}
	response, err := request.RequestWith(client.Ctx, broker)
	if err != nil || len(response.Groups) != 1 {
		return nil, 0, cmp.Or(err, cli.RequireInResponse(false))
	}
	switch found := &response.Groups[0]; found.ErrorCode {
	case 0:
		return found, coordinator.NodeID, nil
	case kerr.GroupIDNotFound.Code, kerr.InvalidGroupID.Code, kerr.UnsupportedVersion.Code:
		return nil, 0, nil
	default:
		return nil, 0, cli.KafkaError(kerr.ErrorForCode(found.ErrorCode), *cmp.Or(found.ErrorMessage, new("")))
	}
}

func (g *groupDescription) writeTasks(w io.Writer) error {
	rows := make([][]string, 0, len(g.Members))
	for _, m := range g.Members {
		rows = append(rows, []string{
			m.Member, *cmp.Or(m.Instance, new("-")), cli.OrDash(m.Tasks.Process), m.Host,
			cli.OrDash(strings.Join(m.Tasks.Active, ",")), cli.OrDash(strings.Join(m.Tasks.Standby, ",")),
		})
	}
	return cli.Table(w, []string{"MEMBER", "INSTANCE", "PROCESS", "HOST", "ACTIVE", "STANDBY"}, rows)
}

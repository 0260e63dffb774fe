package routes

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/tagged"
	"github.com/firnlog/firn/metastore/image"
)

func (g *described) describeStreams(ctx context.Context, c *call.Caller, img *image.Image) error {
	request := tagged.NewStreamsRequest(g.name)
	response, err := call.Ask[*kmsg.StreamsGroupDescribeResponse](ctx, c, g.coordinator, 1, request)
	if err != nil {
		return err
	}
	found, err := call.Only(response.Groups)
	if err = cmp.Or(err, call.KafkaError(found.ErrorCode, found.ErrorMessage)); err != nil {
		return err
	}
	g.kind, g.state, g.assignor = "streams", found.State, *cmp.Or(found.AssignorName, new(""))
	g.streams = &view.StreamsGroup{Status: tagged.StreamsStatusOf(&found), Threads: []view.StreamsThread{}}
	inputs := tagged.StreamsInputsOf(&found)
	exists := func(name string, partition int32) bool {
		topic, ok := img.TopicInfo(name)
		return ok && topic.Has(partition)
	}
	for i := range found.Members {
		m := &found.Members[i]
		g.addMember(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost)
		for topic, partitions := range inputs.Partitions(m.Assignment.ActiveTasks, exists) {
			g.assign(topic, partitions)
		}
		g.streams.Threads = append(g.streams.Threads, view.StreamsThread{
			Member: m.MemberID, Process: m.ProcessID, Endpoint: tagged.StreamsEndpointOf(m),
			Active: tagged.TaskNames(m.Assignment.ActiveTasks), Standby: tagged.TaskNames(m.Assignment.StandbyTasks),
		})
	}
	return nil
}

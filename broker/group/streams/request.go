package streams

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/membership"
	"github.com/firnlog/firn/broker/group/streams/sticky"
	"github.com/firnlog/firn/broker/group/streams/topology"
)

// Heartbeat is a validated StreamsGroupHeartbeat request.
type Heartbeat struct {
	request  *kmsg.StreamsGroupHeartbeatRequest
	client   machine.Client
	topology *topology.Topology // nil unless the member joins
	owned    tasks              // the tasks that the member runs; nil if unchanged since its last heartbeat
	progress progress           // each of its maps is nil if unchanged
}

// progress holds the changelog offsets and end offsets that a member reports for the task state on its disk.
type progress struct{ offsets, endOffsets map[sticky.Task]int64 }

// maxClientTags limits the client tags of a member, to bound the size of its record.
const maxClientTags = 100

// ParseHeartbeat validates a request as far as that is possible without its group.
func ParseHeartbeat(request *kmsg.StreamsGroupHeartbeatRequest, client machine.Client) (Heartbeat, error) {
	sender := membership.Identity{
		Group: request.Group, Member: request.MemberID, Instance: request.InstanceID, Rack: request.RackID,
		Epoch: request.MemberEpoch,
	}
	for _, err := range []error{sender.Check(), checkFields(request), checkSizes(request)} {
		if err != nil {
			return Heartbeat{}, err
		}
	}
	h := Heartbeat{
		request: request, client: client, owned: ownedOf(request),
		progress: progress{offsetsOf(request.TaskOffsets), offsetsOf(request.TaskEndOffsets)},
	}
	var err error
	if request.Topology != nil {
		h.topology, err = topology.New(request.Topology)
	}
	return h, err
}

func checkFields(request *kmsg.StreamsGroupHeartbeatRequest) error {
	joins := request.MemberEpoch == membership.JoinEpoch
	for _, list := range reportedTasks(request) {
		if joins && (list == nil || len(list) > 0) {
			return membership.Invalid("a joining member must send empty ActiveTasks, StandbyTasks and WarmupTasks")
		}
		if (list == nil) != (request.ActiveTasks == nil) {
			return membership.Invalid("ActiveTasks, StandbyTasks and WarmupTasks must be sent together")
		}
	}
	switch {
	case joins && request.RebalanceTimeoutMillis == -1:
		return membership.Invalid("a joining member must send RebalanceTimeoutMs")
	case joins && request.Topology == nil:
		return membership.Invalid("a joining member must send its Topology")
	case !joins && request.Topology != nil:
		return membership.Invalid("only a joining member may send a Topology")
	}
	return nil
}

func checkSizes(request *kmsg.StreamsGroupHeartbeatRequest) error {
	owned, longestID := 0, 0
	for _, list := range reportedTasks(request) {
		for _, one := range list {
			owned, longestID = owned+len(one.Partitions), max(longestID, len(one.SubtopologyID))
		}
	}
	for _, list := range [][]kmsg.TaskOffset{request.TaskOffsets, request.TaskEndOffsets} {
		for _, one := range list {
			longestID = max(longestID, len(one.SubtopologyID))
		}
	}
	if longestID > topology.MaxIDBytes {
		return membership.Invalid(fmt.Sprintf("a subtopology id is longer than %d bytes", topology.MaxIDBytes))
	}
	if most := max(owned, len(request.TaskOffsets), len(request.TaskEndOffsets)); most > topology.MaxTasks {
		return membership.Invalid(fmt.Sprintf("the member reports %d tasks, above the limit of %d", most, topology.MaxTasks))
	}
	if tags := len(request.ClientTags); tags > maxClientTags {
		return membership.Invalid(fmt.Sprintf("the member has %d client tags, above the limit of %d", tags, maxClientTags))
	}
	return nil
}

func offsetsOf(list []kmsg.TaskOffset) map[sticky.Task]int64 {
	if list == nil {
		return nil
	}
	offsets := make(map[sticky.Task]int64, len(list))
	for _, one := range list {
		offsets[taskOf(one.SubtopologyID, one.Partition)] = one.Offset
	}
	return offsets
}

package tagged

import (
	"fmt"
	"net"
	"strconv"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/wirestring"
)

// streamsStatusTag is the tag of firn's StreamsGroupDescribe field for a group's statuses. A request includes the empty
// field to ask for them. In a response, it contains a code (int8) and a compact string for each status.
const streamsStatusTag = 10_000

// StreamsStatus is a condition that is reported to the members of a streams group, such as a delayed assignment or a
// requested shutdown.
type StreamsStatus = kmsg.StreamsGroupHeartbeatResponseStatus

// NewStreamsRequest returns a request for the description and the statuses of a group.
func NewStreamsRequest(group string) *kmsg.StreamsGroupDescribeRequest {
	request := &kmsg.StreamsGroupDescribeRequest{Groups: []string{group}}
	request.UnknownTags.Set(streamsStatusTag, nil)
	return request
}

// WantsStreamsStatus reports whether request asks for the group's statuses, as requests from NewStreamsRequest do.
func WantsStreamsStatus(request *kmsg.StreamsGroupDescribeRequest) (wants bool) {
	request.UnknownTags.Each(func(tag uint32, _ []byte) { wants = wants || tag == streamsStatusTag })
	return wants
}

// SetStreamsStatus stores the statuses in a tagged field of the group's description, for StreamsStatusOf to read.
func SetStreamsStatus(group *kmsg.StreamsGroupDescribeResponseGroup, all []StreamsStatus) {
	var value []byte
	for _, one := range all {
		value = kbin.AppendCompactString(kbin.AppendInt8(value, one.StatusCode), wirestring.Truncate(one.StatusDetail))
	}
	group.UnknownTags.Set(streamsStatusTag, value)
}

// StreamsStatusOf returns the text of each status in a description. The result is never nil.
func StreamsStatusOf(group *kmsg.StreamsGroupDescribeResponseGroup) []string {
	details := []string{}
	group.UnknownTags.Each(func(tag uint32, value []byte) {
		for b := (kbin.Reader{Src: value}); tag == streamsStatusTag && len(b.Src) > 0; {
			b.Int8()
			if detail := b.CompactString(); b.Ok() {
				details = append(details, detail)
			}
		}
	})
	return details
}

// TaskNames returns tasks as Kafka Streams names them, such as 0_3. The result is never nil.
func TaskNames(list []kmsg.TaskIDs) []string {
	names := []string{}
	for _, ids := range list {
		for _, partition := range ids.Partitions {
			names = append(names, fmt.Sprintf("%s_%d", ids.SubtopologyID, partition))
		}
	}
	return names
}

// StreamsEndpointOf returns a member's application.server, or an empty string.
func StreamsEndpointOf(m *kmsg.StreamsGroupDescribeResponseGroupMember) string {
	if m.UserEndpoint == nil {
		return ""
	}
	return net.JoinHostPort(m.UserEndpoint.Host, strconv.Itoa(int(m.UserEndpoint.Port)))
}

// StreamsInputs maps each subtopology id to its source and repartition topics.
type StreamsInputs map[string][]string

// StreamsInputsOf returns the inputs of a group's topology.
func StreamsInputsOf(group *kmsg.StreamsGroupDescribeResponseGroup) StreamsInputs {
	inputs := StreamsInputs{}
	if group.Topology == nil {
		return inputs
	}
	for _, s := range group.Topology.Subtopologies {
		inputs[s.SubtopologyID] = append(inputs[s.SubtopologyID], s.SourceTopics...)
		for _, topic := range s.RepartitionSourceTopics {
			inputs[s.SubtopologyID] = append(inputs[s.SubtopologyID], topic.Topic)
		}
	}
	return inputs
}

// Partitions returns, by topic, the input partitions of the tasks in list. It omits those for which exists returns
// false, because a topic may have fewer partitions than its subtopology has tasks.
func (in StreamsInputs) Partitions(
	list []kmsg.TaskIDs, exists func(topic string, partition int32) bool,
) map[string][]int32 {
	read := map[string][]int32{}
	for _, ids := range list {
		for _, topic := range in[ids.SubtopologyID] {
			for _, partition := range ids.Partitions {
				if exists(topic, partition) {
					read[topic] = append(read[topic], partition)
				}
			}
		}
	}
	return read
}

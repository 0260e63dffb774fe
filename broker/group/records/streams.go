package records

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The kinds of records of streams groups (KIP-1071).
const (
	StreamsMetadata      Kind = 17 // the group's epoch
	StreamsMember        Kind = 19 // a member's process, endpoint and tags
	StreamsTarget        Kind = 20 // the epoch of the target assignment, as a ConsumerTargetValue
	StreamsTargetMember  Kind = 21 // the target assignment of a member
	StreamsCurrentMember Kind = 22 // a member's tasks and epoch
	StreamsTopology      Kind = 23
)

func (k Kind) ofStreams() bool {
	return k == StreamsMetadata || k >= StreamsMember && k <= StreamsTopology
}

// KeyValue is a setting or a client tag.
type KeyValue = kmsg.TopicInfoConfig

// StreamsMetadataValue is the value of a StreamsMetadata record, which holds a streams group's epoch and related state.
type StreamsMetadataValue struct {
	Epoch        int32
	MetadataHash int64 // hash of the metadata of the topology's topics
	// ValidatedTopologyEpoch is the epoch of the topology that was found to match the existing topics, or -1 while topics
	// are missing or wrongly partitioned.
	ValidatedTopologyEpoch int32
	AssignmentConfigs      []KeyValue // the settings that affect the assignment, as of this epoch
	ShutdownRequestedBy    string     // the member that requested an application shutdown, or empty; not stored by Kafka
}

// The tag numbers of StreamsMetadataValue's tagged fields. tagShutdown is specific to firn, and Kafka's tools skip it.
const (
	tagValidatedTopology = 0
	tagAssignmentConfigs = 1
	tagShutdown          = 10000
)

// Append appends the encoded value.
func (v *StreamsMetadataValue) Append(dst []byte) []byte {
	dst = kbin.AppendInt64(kbin.AppendInt32(appendVersion(dst), v.Epoch), v.MetadataHash)
	countAt := len(dst)
	dst = append(dst, 0)
	add := func(tag uint32, content []byte) {
		dst[countAt]++
		dst = append(kbin.AppendUvarint(kbin.AppendUvarint(dst, tag), uint32(len(content))), content...)
	}
	if v.ValidatedTopologyEpoch != -1 {
		add(tagValidatedTopology, kbin.AppendInt32(nil, v.ValidatedTopologyEpoch))
	}
	if v.AssignmentConfigs != nil {
		add(tagAssignmentConfigs, appendKeyValues(nil, v.AssignmentConfigs))
	}
	if v.ShutdownRequestedBy != "" {
		add(tagShutdown, appendString(nil, v.ShutdownRequestedBy))
	}
	return dst
}

// Parse reads the value.
func (v *StreamsMetadataValue) Parse(encoded []byte) error {
	return parse(encoded, func(b *kbin.Reader) {
		*v = StreamsMetadataValue{Epoch: b.Int32(), MetadataHash: b.Int64(), ValidatedTopologyEpoch: -1}
		for count := b.Uvarint(); count > 0 && b.Ok(); count-- {
			tag := b.Uvarint()
			content := &kbin.Reader{Src: b.Span(int(b.Uvarint()))}
			switch tag {
			case tagValidatedTopology:
				v.ValidatedTopologyEpoch = content.Int32()
			case tagAssignmentConfigs:
				v.AssignmentConfigs = parseKeyValues(content)
			case tagShutdown:
				v.ShutdownRequestedBy = content.CompactString()
			}
		}
	})
}

// Endpoint is where a Streams process serves interactive queries.
type Endpoint struct {
	Host string
	Port uint16
}

// StreamsMemberValue is the value of a StreamsMember record, which holds a member's identity, process and client tags.
type StreamsMemberValue struct {
	InstanceID         *string
	RackID             *string
	ClientID           string
	ClientHost         string
	RebalanceTimeoutMs int32
	TopologyEpoch      int32
	ProcessID          string
	Endpoint           *Endpoint
	ClientTags         []KeyValue
}

// Append appends the encoded value.
func (v *StreamsMemberValue) Append(dst []byte) []byte {
	dst = appendNullableString(appendVersion(dst), v.InstanceID)
	dst = appendNullableString(dst, v.RackID)
	dst = appendString(appendString(dst, v.ClientID), v.ClientHost)
	dst = kbin.AppendInt32(kbin.AppendInt32(dst, v.RebalanceTimeoutMs), v.TopologyEpoch)
	dst = appendString(dst, v.ProcessID)
	if v.Endpoint == nil {
		dst = kbin.AppendInt8(dst, -1)
	} else {
		dst = appendString(kbin.AppendInt8(dst, 1), v.Endpoint.Host)
		dst = appendTags(kbin.AppendUint16(dst, v.Endpoint.Port), nil)
	}
	return appendTags(appendKeyValues(dst, v.ClientTags), nil)
}

// Parse reads the value.
func (v *StreamsMemberValue) Parse(encoded []byte) error {
	return parse(encoded, func(b *kbin.Reader) {
		*v = StreamsMemberValue{
			InstanceID: b.CompactNullableString(), RackID: b.CompactNullableString(),
			ClientID: b.CompactString(), ClientHost: b.CompactString(),
			RebalanceTimeoutMs: b.Int32(), TopologyEpoch: b.Int32(), ProcessID: b.CompactString(),
		}
		if b.Int8() >= 0 {
			v.Endpoint = &Endpoint{Host: b.CompactString(), Port: b.Uint16()}
			tags(b, nil)
		}
		v.ClientTags = parseKeyValues(b)
		tags(b, nil)
	})
}

// TaskIDs identifies tasks of one subtopology by their partition numbers.
type TaskIDs struct {
	Subtopology string
	Partitions  []int32
	// Epochs holds, for each task, the epoch in which the member got it (tag 0). It is set only for current active tasks.
	Epochs []int32
}

// Tasks are active, standby and warm-up tasks, in this order.
type Tasks [3][]TaskIDs

func (t *Tasks) append(dst []byte) []byte {
	for _, list := range t {
		dst = appendList(dst, list, func(dst []byte, one TaskIDs) []byte {
			var epochs []byte
			if len(one.Epochs) > 0 {
				epochs = appendInts(nil, one.Epochs)
			}
			return appendTags(appendInts(appendString(dst, one.Subtopology), one.Partitions), epochs)
		})
	}
	return dst
}

func parseTasks(b *kbin.Reader) (t Tasks) {
	for role := range t {
		t[role] = parseList(b, func() TaskIDs {
			one := TaskIDs{Subtopology: b.CompactString(), Partitions: parseInts(b)}
			tags(b, func(tag *kbin.Reader) { one.Epochs = parseInts(tag) })
			return one
		})
	}
	return t
}

// StreamsTargetMemberValue is the value of a StreamsTargetMember record, which holds a member's target tasks.
type StreamsTargetMemberValue struct{ Tasks Tasks }

// Append appends the encoded value.
func (v *StreamsTargetMemberValue) Append(dst []byte) []byte {
	return appendTags(v.Tasks.append(appendVersion(dst)), nil)
}

// Parse reads the value.
func (v *StreamsTargetMemberValue) Parse(encoded []byte) error {
	return parse(encoded, func(b *kbin.Reader) {
		v.Tasks = parseTasks(b)
		tags(b, nil)
	})
}

// StreamsCurrentMemberValue is the value of a StreamsCurrentMember record, which holds a member's epoch and current
// tasks.
type StreamsCurrentMemberValue struct {
	Epoch             int32
	PreviousEpoch     int32
	State             int8 // 1 stable, 2 unrevoked tasks, 3 unreleased tasks
	Assigned          Tasks
	PendingRevocation Tasks
}

// Append appends the encoded value.
func (v *StreamsCurrentMemberValue) Append(dst []byte) []byte {
	dst = kbin.AppendInt32(kbin.AppendInt32(appendVersion(dst), v.Epoch), v.PreviousEpoch)
	dst = v.Assigned.append(kbin.AppendInt8(dst, v.State))
	return appendTags(v.PendingRevocation.append(dst), nil)
}

// Parse reads the value.
func (v *StreamsCurrentMemberValue) Parse(encoded []byte) error {
	return parse(encoded, func(b *kbin.Reader) {
		*v = StreamsCurrentMemberValue{
			Epoch: b.Int32(), PreviousEpoch: b.Int32(), State: b.Int8(),
			Assigned: parseTasks(b), PendingRevocation: parseTasks(b),
		}
		tags(b, nil)
	})
}

// A topology is stored with the same fields as in a StreamsGroupHeartbeat request.
type (
	// StreamsTopologyValue is the value of a StreamsTopology record.
	StreamsTopologyValue kmsg.StreamsGroupHeartbeatRequestTopology
	// Subtopology is a part of a topology that runs as one task for each input partition.
	Subtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
	// CopartitionGroup lists, by index, the input topics of a subtopology that must have equal partition counts.
	CopartitionGroup = kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup
)

// Append appends the encoded value.
func (v *StreamsTopologyValue) Append(dst []byte) []byte {
	dst = kbin.AppendInt32(appendVersion(dst), v.Epoch)
	return appendTags(appendList(dst, v.Subtopologies, appendSubtopology), nil)
}

// Parse reads the value.
func (v *StreamsTopologyValue) Parse(encoded []byte) error {
	return parse(encoded, func(b *kbin.Reader) {
		*v = StreamsTopologyValue{Epoch: b.Int32()}
		v.Subtopologies = parseStructs(b, func() Subtopology { return parseSubtopology(b) })
		tags(b, nil)
	})
}

func appendSubtopology(dst []byte, s Subtopology) []byte {
	dst = appendString(dst, s.SubtopologyID)
	dst = appendStrings(appendStrings(dst, s.SourceTopics), s.SourceTopicRegex)
	dst = appendList(dst, s.StateChangelogTopics, appendTopicInfo)
	dst = appendStrings(dst, s.RepartitionSinkTopics)
	dst = appendList(dst, s.RepartitionSourceTopics, appendTopicInfo)
	dst = appendList(dst, s.CopartitionGroups, func(dst []byte, g CopartitionGroup) []byte {
		for _, indexes := range [][]int16{g.SourceTopics, g.SourceTopicRegex, g.RepartitionSourceTopics} {
			dst = appendList(dst, indexes, kbin.AppendInt16)
		}
		return appendTags(dst, nil)
	})
	return appendTags(dst, nil)
}

func parseSubtopology(b *kbin.Reader) Subtopology {
	return Subtopology{
		SubtopologyID: b.CompactString(), SourceTopics: parseStrings(b), SourceTopicRegex: parseStrings(b),
		StateChangelogTopics: parseTopicInfos(b), RepartitionSinkTopics: parseStrings(b),
		RepartitionSourceTopics: parseTopicInfos(b),
		CopartitionGroups: parseStructs(b, func() CopartitionGroup {
			return CopartitionGroup{
				SourceTopics: parseList(b, b.Int16), SourceTopicRegex: parseList(b, b.Int16),
				RepartitionSourceTopics: parseList(b, b.Int16),
			}
		}),
	}
}

func appendTopicInfo(dst []byte, t kmsg.TopicInfo) []byte {
	dst = kbin.AppendInt32(appendString(dst, t.Topic), t.NumPartitions)
	return appendTags(appendKeyValues(kbin.AppendInt16(dst, t.ReplicationFactor), t.Configs), nil)
}

func parseTopicInfos(b *kbin.Reader) []kmsg.TopicInfo {
	return parseStructs(b, func() kmsg.TopicInfo {
		return kmsg.TopicInfo{
			Topic: b.CompactString(), NumPartitions: b.Int32(), ReplicationFactor: b.Int16(), Configs: parseKeyValues(b),
		}
	})
}

func appendKeyValues(dst []byte, list []KeyValue) []byte {
	return appendList(dst, list, func(dst []byte, one KeyValue) []byte {
		return appendTags(appendString(appendString(dst, one.Key), one.Value), nil)
	})
}

func parseKeyValues(b *kbin.Reader) []KeyValue {
	return parseStructs(b, func() KeyValue { return KeyValue{Key: b.CompactString(), Value: b.CompactString()} })
}

func appendList[T any](dst []byte, list []T, element func([]byte, T) []byte) []byte {
	dst = kbin.AppendCompactArrayLen(dst, len(list))
	for _, one := range list {
		dst = element(dst, one)
	}
	return dst
}

func parseList[T any](b *kbin.Reader, element func() T) []T {
	var list []T
	for range b.CompactArrayLen() {
		list = append(list, element())
	}
	return list
}

// parseStructs reads a list of structures, and skips their tagged fields.
func parseStructs[T any](b *kbin.Reader, fields func() T) []T {
	return parseList(b, func() T {
		one := fields()
		tags(b, nil)
		return one
	})
}

package wire

import (
	"unsafe"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func streamsHeartbeatLayout() []field {
	keyValues := array(unsafe.Sizeof(kmsg.TopicInfoConfig{}), str(), str())
	topics := array(unsafe.Sizeof(kmsg.TopicInfo{}), str(), fixed(sizeInt32), fixed(sizeInt16), keyValues)
	indexes := plainArray(sizeInt16, fixed(sizeInt16))
	subtopologies := array(unsafe.Sizeof(kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{}),
		str(), stringArray(), stringArray(), topics, stringArray(), topics,
		array(unsafe.Sizeof(kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup{}),
			indexes, indexes, indexes))
	tasks := array(unsafe.Sizeof(kmsg.TaskIDs{}), str(), int32Array()).orNull(0)
	offsets := array(unsafe.Sizeof(kmsg.TaskOffset{}), str(), fixed(sizeInt32), fixed(sizeInt64)).orNull(0)
	return []field{
		str(), str(), fixed(sizeInt32), fixed(sizeInt32), nullableStr(0), nullableStr(0), fixed(sizeInt32),
		nullableStructure(unsafe.Sizeof(kmsg.StreamsGroupHeartbeatRequestTopology{}), fixed(sizeInt32), subtopologies),
		tasks, tasks, tasks, nullableStr(0), nullableStructure(unsafe.Sizeof(kmsg.Endpoint{}), str(), fixed(sizeInt16)),
		keyValues.orNull(0), offsets, offsets, fixed(sizeBool),
	}
}

func topologyDescriptionLayout() []field {
	node := []field{str(), fixed(sizeInt8), stringArray(), nullableStr(0), stringArray(), stringArray()}
	return []field{
		str(), str(), fixed(sizeInt32),
		structure(
			array(unsafe.Sizeof(kmsg.TopologyDescriptionSubtopology{}), str(),
				array(unsafe.Sizeof(kmsg.TopologyDescriptionNode{}), node...)),
			array(unsafe.Sizeof(kmsg.TopologyDescriptionGlobalStore{}), structure(node...), structure(node...)),
		),
	}
}

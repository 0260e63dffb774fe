package tagged

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

const markersTag = 10_004

// AskMarkers makes a ListOffsets request by timestamp find transaction markers too, as retention counts them. Brokers
// that do not know the field always find them.
func AskMarkers(partition *kmsg.ListOffsetsRequestTopicPartition) {
	partition.UnknownTags.Set(markersTag, nil)
}

// MarkersAsked reports whether AskMarkers has tagged a partition of a request.
func MarkersAsked(partition *kmsg.ListOffsetsRequestTopicPartition) (asked bool) {
	partition.UnknownTags.Each(func(number uint32, _ []byte) { asked = asked || number == markersTag })
	return asked
}

// AddRetainedFrom adds to the response of such a request the log start offset that retention would set if it kept the
// records from the request's timestamp on.
func AddRetainedFrom(partition *kmsg.ListOffsetsResponseTopicPartition, offset int64) {
	partition.UnknownTags.Set(markersTag, binary.BigEndian.AppendUint64(nil, uint64(offset)))
}

// RetainedFromIn returns the offset that AddRetainedFrom put into a response, if it has one.
func RetainedFromIn(partition *kmsg.ListOffsetsResponseTopicPartition) (offset int64, known bool) {
	if value := kafka.Tagged(&partition.UnknownTags, markersTag); len(value) >= 8 {
		return int64(binary.BigEndian.Uint64(value)), true
	}
	return 0, false
}

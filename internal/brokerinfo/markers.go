package brokerinfo

import "github.com/twmb/franz-go/pkg/kmsg"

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

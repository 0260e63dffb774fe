package wire

import "github.com/twmb/franz-go/pkg/kmsg"

// recordTimeTag is a firn-specific tagged field in a marker of a WriteTxnMarkers request. It has no content: its
// presence means that the marker takes the timestamp of its producer's records instead of the broker's time.
const recordTimeTag = 10_000

// SetRecordTime tags a marker of a WriteTxnMarkers request, so that it takes the timestamp of its producer's records.
func SetRecordTime(tags *kmsg.Tags) { tags.Set(recordTimeTag, nil) }

// RecordTime reports whether a marker of a WriteTxnMarkers request was tagged by SetRecordTime.
func RecordTime(tags *kmsg.Tags) (found bool) {
	tags.Each(func(tag uint32, _ []byte) { found = found || tag == recordTimeTag })
	return found
}

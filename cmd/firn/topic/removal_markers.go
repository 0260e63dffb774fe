package topic

import (
	"cmp"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/brokerinfo"
)

// markerGrace is how long a transaction marker may delay retention without a warning. It is the default of
// transaction.timeout.ms, so the markers of transactions with current timestamps stay within it.
const markerGrace = time.Minute

// firstKeptMarker returns the offset of the first transaction marker that is too new for a retention that keeps the
// timestamps from sinceMs on, or below if there is none before that offset. The records before below must have expired.
// retained is where that retention would stop at the start of a segment, or marker if the broker does not say.
func firstKeptMarker(client *cli.Session, topic kadm.TopicDetail, partition int32, sinceMs, below int64,
) (marker, retained int64, err error) {
	asked := kmsg.NewListOffsetsRequestTopicPartition()
	asked.Partition, asked.Timestamp = partition, sinceMs+markerGrace.Milliseconds()
	brokerinfo.AskMarkers(&asked)
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: topic.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked}},
	}
	// kgo drops tagged fields when it routes the request.
	response, err := request.RequestWith(client.Ctx, client.Broker(int(topic.Partitions[partition].Leader)))
	if err != nil || len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return below, below, cmp.Or(err, cli.ErrIncompleteResponse)
	}
	found := &response.Topics[0].Partitions[0]
	if marker = below; found.Offset >= 0 && !isFuture(found.Timestamp) {
		marker = min(found.Offset, below)
	}
	retained, known := brokerinfo.RetainedFromIn(found)
	if !known {
		retained = marker
	}
	return marker, retained, kerr.ErrorForCode(found.ErrorCode)
}

// isFuture reports whether a timestamp is further ahead than a clock should be.
func isFuture(ms int64) bool { return ms > time.Now().Add(time.Minute).UnixMilli() }

// trimAdvice says why retention keeps expired records, and how to remove them.
func (r removalCount) trimAdvice(topic string, limit limits) string {
	cause := "retention keeps the records in and after the segment of such a marker until the marker is that old too"
	if r.marked == 0 {
		cause = fmt.Sprintf("retention deletes whole segments, so %d of those stay until newer records have expired too",
			r.later)
	}
	before := time.UnixMilli(time.Now().UnixMilli() - limit.ms).UTC().Format(time.RFC3339)
	return fmt.Sprintf("%s; to remove them now, run `firn topic trim %s --before @%s`", cause, topic, before)
}

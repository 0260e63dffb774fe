package link

import (
	"context"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// UnknownEnd stands for an end offset that the source has not reported. It is larger than any offset, so the copy
// always counts as behind.
const UnknownEnd int64 = math.MaxInt64

// Ends holds the source's end offsets by partition. A copy that has reached them contains every record that the source
// had when the offsets were read.
type Ends map[kafka.TopicPartition]int64

// ReadEnds reads the source's end offsets of topics, including the partitions that are not linked yet. It omits the
// topics that are promoted, or gone at the source. metadata must cover the topics.
func ReadEnds(ctx context.Context, client *source.Client, img *image.Image, metadata *source.Metadata, topics []string,
) Ends {
	var partitions []kafka.TopicPartition
	for _, name := range topics {
		topic, _ := img.TopicInfo(name)
		from, count := metadata.Topic(name), topic.PartitionCount
		if topic.Link != nil && (!topic.Linked() || gone(topic, from) || topic.Link.Reason == image.StopGone ||
			topic.Link.Reason == image.StopRenamed) {
			continue
		}
		if from != nil && from.Err == nil {
			count = int32(len(from.Partitions))
		}
		for i := range count {
			partitions = append(partitions, kafka.TopicPartition{Topic: name, Partition: i})
		}
	}
	ends := make(Ends, len(partitions))
	for tp, end := range client.Offsets(ctx, partitions, source.End) {
		ends[tp] = end.Value.Offset
		if end.Err != nil {
			ends[tp] = UnknownEnd
		}
	}
	return ends
}

// Lower replaces each end offset in e with the offset in other, if that is smaller. Passing a newer result of ReadEnds
// thus replaces an UnknownEnd, or an end offset that the source has since truncated.
func (e Ends) Lower(other Ends) {
	for tp, end := range e {
		if lower, found := other[tp]; found && lower < end {
			e[tp] = lower
		}
	}
}

// Behind returns the sorted topics whose copies have not reached the end offsets. If decided returns true for a topic,
// the topic is also behind until the markers of all transactions that start below those offsets are copied.
func (e Ends) Behind(img *image.Image, reports map[kafka.TopicPartition]*Report, decided func(topic string) bool,
) []string {
	behind := map[string]bool{}
	for tp, end := range e {
		topic, _ := img.TopicInfo(tp.Topic)
		if reports[tp].Copied(topic, tp.Partition, decided(tp.Topic)) < end {
			behind[tp.Topic] = true
		}
	}
	return slices.Sorted(maps.Keys(behind))
}

// Copied returns the offset below which the local log is known to hold committed copies of the source's records. If
// decided is true, the offset also stays at or below the start of the first open transaction. It returns 0 if r is nil,
// or if the topic has no link or was promoted by force.
func (r *Report) Copied(topic image.TopicInfo, partition int32, decided bool) int64 {
	if r == nil || topic.Link == nil || topic.Link.Forced && topic.Link.State >= image.LinkEnding {
		return 0 // a forced promotion may have aborted copied transactions
	}
	end := r.HighWatermark
	if decided {
		if r.Stop == image.StopDiverged {
			return 0 // the source has other records at some of these offsets
		}
		end -= r.Unchecked
		for _, open := range r.Open {
			end = min(end, open.FirstOffset)
		}
	}
	// A log that was resumed after a promotion may still contain records that were produced in this cluster.
	if int(partition) < len(topic.Link.Cuts) && topic.Link.Is(image.LinkCopying) && !r.Verified && !r.CaughtUp {
		end = min(end, topic.Link.Cuts[partition].Offset)
	}
	return end
}

// IsStreamsTopic reports whether topic is named like an internal topic of the Kafka Streams application whose
// application id is group.
func IsStreamsTopic(group, topic string) bool {
	rest, found := strings.CutPrefix(topic, group)
	return found && strings.HasPrefix(rest, "-") &&
		(strings.HasSuffix(rest, "-changelog") || strings.HasSuffix(rest, "-repartition") ||
			strings.HasSuffix(rest, "-topic") && strings.Contains(strings.ToLower(rest), "-subscription-"))
}

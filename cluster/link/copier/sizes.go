package copier

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

const (
	// consumerBytes is the consumer's default max.partition.fetch.bytes, a size that source clusters are usually tuned to
	// serve.
	consumerBytes = 1 << 20
	// minPartitionBytes is the smallest fetch size per partition, used if the source cannot even read consumerBytes before
	// its timeout.
	minPartitionBytes = 64 << 10
	// probeAfter is how long after a reduction the fetch size per partition may grow above consumerBytes again. A fetch
	// that is too large wastes the source's remote.fetch.max.wait.ms, half a second by default.
	probeAfter = 10 * time.Second
)

// sizer chooses how many bytes the fetches of one connection request for each partition. Too large a size hurts if the
// source reads from tiered storage. Kafka abandons such a read after remote.fetch.max.wait.ms, and responds with
// neither records nor an error. It also reads only as many partitions in parallel as fit into the response at their
// requested sizes.
type sizer struct {
	limit     int32
	changedAt time.Time
	session   map[kafka.TopicIDPartition]*position
	behind    map[*position]struct{} // the partitions with records available at their fetch offset
	// The size limits of the last request.
	partitionBytes, responseBytes int32
}

// position is a partition's state in the source's fetch session.
type position struct {
	topic         kafka.TopicID
	asked         kmsg.FetchRequestTopicPartition
	highWatermark int64
}

func newSizer() *sizer {
	return &sizer{
		limit: maxFetchBytes, session: map[kafka.TopicIDPartition]*position{}, behind: map[*position]struct{}{},
	}
}

// track applies a request to z.session, which mirrors the source's fetch session.
func (z *sizer) track(request *kmsg.FetchRequest) {
	before := z.session
	if request.SessionEpoch == 0 {
		z.session = make(map[kafka.TopicIDPartition]*position, len(before))
		clear(z.behind)
	}
	for _, topic := range request.ForgottenTopics {
		for _, index := range topic.Partitions {
			id := kafka.TopicIDPartition{ID: topic.TopicID, Partition: index}
			delete(z.behind, z.session[id])
			delete(z.session, id)
		}
	}
	for _, topic := range request.Topics {
		for _, asked := range topic.Partitions {
			id := kafka.TopicIDPartition{ID: topic.TopicID, Partition: asked.Partition}
			p := before[id]
			if p == nil {
				p = &position{topic: topic.TopicID}
			}
			z.session[id], p.asked = p, asked
			z.classify(p)
		}
	}
}

func (z *sizer) classify(p *position) {
	if p.asked.FetchOffset < p.highWatermark {
		z.behind[p] = struct{}{}
	} else {
		delete(z.behind, p)
	}
}

// prepare sets PartitionMaxBytes in a request. If the fetch session still has a larger size for a partition that is
// behind, it adds that partition to the request to update the size.
func (z *sizer) prepare(request *kmsg.FetchRequest) {
	z.track(request)
	size := min(z.limit, max(request.MaxBytes/int32(max(len(z.behind), 1)), consumerBytes))
	z.partitionBytes, z.responseBytes = min(size, request.MaxBytes), request.MaxBytes
	for _, topic := range request.Topics {
		for i := range topic.Partitions {
			asked := &topic.Partitions[i]
			asked.PartitionMaxBytes = size
			z.session[kafka.TopicIDPartition{ID: topic.TopicID, Partition: asked.Partition}].asked = *asked
		}
	}
	var resized []*position
	for p := range z.behind {
		if p.asked.PartitionMaxBytes > size {
			p.asked.PartitionMaxBytes, resized = size, append(resized, p)
		}
	}
	slices.SortFunc(resized, func(a, b *position) int {
		return cmp.Or(bytes.Compare(a.topic[:], b.topic[:]), cmp.Compare(a.asked.Partition, b.asked.Partition))
	})
	for _, p := range resized {
		request.Topics = append(request.Topics,
			kmsg.FetchRequestTopic{TopicID: p.topic, Partitions: []kmsg.FetchRequestTopicPartition{p.asked}})
	}
}

// observe adjusts the size limit per partition after a response with size bytes of records. It reports whether the
// source omitted available records that would have fit in the response.
func (z *sizer) observe(response *kmsg.FetchResponse, size int, now time.Time) (withheld bool) {
	awaited, served := len(z.behind), 0
	for _, topic := range response.Topics {
		for i := range topic.Partitions {
			one := &topic.Partitions[i]
			p := z.session[kafka.TopicIDPartition{ID: topic.TopicID, Partition: one.Partition}]
			if p == nil {
				continue
			}
			if _, behind := z.behind[p]; behind && (len(one.RecordBatches) > 0 || one.ErrorCode != 0) {
				served++
			}
			p.highWatermark = one.HighWatermark
			z.classify(p)
		}
	}
	if response.ThrottleMillis > 0 || response.ErrorCode != 0 {
		return false
	}
	withheld = served < awaited && size < int(z.responseBytes-z.partitionBytes/2)
	switch {
	case withheld && served == 0:
		z.limit, z.changedAt = max(z.partitionBytes/2, minPartitionBytes), now
	case served == 0:
	case z.limit < consumerBytes:
		z.limit = min(2*z.limit, consumerBytes)
	case withheld:
		z.limit, z.changedAt = max(z.partitionBytes/2, consumerBytes), now
	case now.Sub(z.changedAt) >= probeAfter:
		z.limit = min(2*z.limit, maxFetchBytes)
	}
	return withheld
}

package link

import (
	"context"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// stalledEndsTimeout limits readStalledEnds. It is short because an unreachable source broker is a common cause of a
// stalled copy.
const stalledEndsTimeout = 3 * time.Second

// stalled reports whether the copy is waiting, delayed or stopped, in which case its fetches do not update the source's
// end offset. r may be nil.
func (r *Report) stalled() bool {
	return r != nil && (r.Waiting != "" || r.Delayed != "" || r.Stop != "")
}

// readStalledEnds reads the source's end offsets for topics whose copy has stalled in some partition, so that the
// reported lag stays accurate.
func (p *pass) readStalledEnds(ctx context.Context, found logs) {
	topics := slices.DeleteFunc(inState(p.topics, image.LinkCopying), func(topic image.TopicInfo) bool {
		from := p.metadata.Topic(topic.Name)
		if from != nil && !replaced(topic, from) &&
			slices.ContainsFunc(partitionsOf(topic), func(tp kafka.TopicPartition) bool { return found[tp].stalled() }) {
			return false
		}
		p.note(topic.ID, func(k *topicKnowledge) { k.stalledEnds = nil })
		return true
	})
	ctx, cancel := context.WithTimeout(ctx, stalledEndsTimeout)
	defer cancel()
	read := p.readEnds(ctx, p.link, topics)
	for _, topic := range topics {
		ends := make([]int64, topic.PartitionCount)
		copy(ends, p.note(topic.ID, nil).stalledEnds)
		for i, tp := range partitionsOf(topic) {
			if read[tp].Err == nil {
				ends[i] = read[tp].Value.Offset
			}
		}
		p.note(topic.ID, func(k *topicKnowledge) { k.stalledEnds = ends })
	}
}

// lag returns how far a partition's copy is behind the source, in records and in time. It also uses the values saved in
// k, because a new leader knows neither the source's end offset nor how long the copy has lagged.
func (k *topicKnowledge) lag(r *Report, now time.Time) (records int64, age time.Duration) {
	index := int(r.Partition.Partition)
	end := k.sourceEnds[index]
	if r.stalled() && index < len(k.stalledEnds) {
		end = max(end, k.stalledEnds[index])
	}
	if records = max(end-r.HighWatermark, 0); records > 0 && !r.CaughtUp {
		return records, max(r.Behind, now.Sub(k.history.levelAt))
	}
	return records, r.Behind
}

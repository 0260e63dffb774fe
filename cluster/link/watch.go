package link

import (
	"context"
	"slices"
	"time"

	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// watchFor is how long after a promotion the source is checked for producers that still write there.
	watchFor = 24 * time.Hour
	// logGrowthEvery is the minimum time between warnings that a promoted topic still grows at the source.
	logGrowthEvery = 10 * time.Minute
)

func (t *task) readEnds(ctx context.Context, link *image.Link, topics []image.TopicInfo) offsets {
	return t.source(link).Offsets(ctx, partitionsOf(topics...), source.End)
}

// watched returns the paused and recently promoted topics. No leader fetches them, so the poll reads their end offsets
// at the source.
func (p *pass) watched() []image.TopicInfo {
	return slices.DeleteFunc(inState(p.topics, image.LinkPaused, image.LinkOpen), func(topic image.TopicInfo) bool {
		if hasOwnSchemas(topic) && slices.ContainsFunc(p.topics, image.TopicInfo.Linked) {
			return false // keep watching the registry's topic, for schemaWarnings
		}
		return topic.Link.Is(image.LinkOpen) && p.Now().Sub(time.UnixMilli(topic.Link.PromotedAt)) > watchFor
	})
}

func (p *pass) watch(ctx context.Context) {
	var topics []image.TopicInfo
	recreated := map[string]bool{}
	for _, topic := range p.watched() {
		from := p.metadata.Topic(topic.Name)
		recreated[topic.Name] = from != nil && !from.ID.IsZero() && replaced(topic, from)
		if from == nil || recreated[topic.Name] && topic.Linked() || from.LinkSource == p.img.ClusterID.String() {
			continue // the source's topic is gone, was recreated, or is a copy of ours
		}
		topic.PartitionCount = int32(len(from.Partitions))
		topics = append(topics, topic)
	}
	ctx, cancel := context.WithTimeout(ctx, forceTimeout)
	defer cancel()
	read := p.readEnds(ctx, p.link, topics)
	for _, topic := range topics {
		before, ends := p.note(topic.ID, nil), make([]int64, topic.PartitionCount)
		copy(ends, before.sourceEnds)
		for i, tp := range partitionsOf(topic) {
			if read[tp].Err != nil {
				continue
			}
			ends[i] = read[tp].Value.Offset
			if recreated[topic.Name] && i < len(topic.Link.Cuts) {
				ends[i] += topic.Link.Cuts[i].SourceEnd // offset the end so that all records of a recreated topic count as new
			}
		}
		written := writtenAtSource(topic.Link, ends)
		if written > writtenAtSource(topic.Link, before.sourceEnds) && time.Since(before.loggedAt) > logGrowthEvery {
			p.logger.Warn("a producer still writes to the source of a promoted topic", "topic", topic.Name, "records", written)
			before.loggedAt = time.Now()
		}
		p.note(topic.ID, func(k *topicKnowledge) { k.sourceEnds, k.loggedAt = ends, before.loggedAt })
	}
}

// writtenAtSource returns how many offsets were written at the source since a topic's promotion, given the source's
// current end offsets. It returns 0 unless the topic is in LinkOpen.
func writtenAtSource(link *image.TopicLink, ends []int64) (written int64) {
	if !link.Is(image.LinkOpen) {
		return 0
	}
	for i, end := range ends {
		if i < len(link.Cuts) {
			end -= link.Cuts[i].SourceEnd
		}
		written += max(end, 0)
	}
	return written
}

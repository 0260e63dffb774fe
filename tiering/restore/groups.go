package restore

import (
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// addGroups restores the committed offsets of the restored topics, and drops expired ones. An offset beyond the
// restored end is moved back to it, or the consumer would skip new records that reuse those offsets; linked topics and
// import positions are exempt. An offset below the log start offset stays, for auto.offset.reset to handle. The offsets
// of attached topics are copied unchanged.
func (p *planner) addGroups(groups []checkpoint.Group, now int64) {
	topics, attached, byID := p.topicsByName(), p.attachedByName(), p.topicsByID()
	for _, group := range groups {
		restored := checkpoint.Group{Name: group.Name, Configs: group.Configs, Shares: p.cutShares(group, byID)}
		for _, offset := range group.Offsets {
			if id, found := attached[offset.Topic]; found && (offset.TopicID == id || offset.TopicID.IsZero()) {
				restored.Offsets = append(restored.Offsets, offset) // an attached topic's source has lost nothing
				continue
			}
			topic := topics[offset.Topic]
			switch {
			case topic == nil || offset.Partition < 0 || int(offset.Partition) >= len(topic.Partitions):
				continue
			case offset.ExpiresAt != 0 && offset.ExpiresAt <= now:
				continue
			case !offset.TopicID.IsZero() && offset.TopicID != topic.ID: // committed for an earlier topic of that name
				continue
			case kafka.IsImportPosition(group.Name) && topic.comesBackEmpty(): // the import starts again at its first row
				continue
			}
			restored.Offsets = append(restored.Offsets, p.clamp(group.Name, topic, offset))
		}
		if len(restored.Offsets) > 0 || len(restored.Configs) > 0 || len(restored.Shares) > 0 {
			p.plan.Groups = append(p.plan.Groups, restored)
		}
	}
}

func (t *Topic) comesBackEmpty() bool {
	for i := range t.Partitions {
		if t.Partitions[i].End > 0 {
			return false
		}
	}
	return true
}

func (p *planner) topicsByName() map[string]*Topic {
	topics := map[string]*Topic{}
	for i := range p.plan.Topics {
		topics[p.plan.Topics[i].Name] = &p.plan.Topics[i]
	}
	return topics
}

func (p *planner) attachedByName() map[string]kafka.TopicID {
	ids := map[string]kafka.TopicID{}
	for _, a := range p.plan.Attachments {
		for _, topic := range a.Attached {
			ids[topic.Name] = topic.ID
		}
	}
	return ids
}

// linked reports whether a link will copy a topic's lost records again, so that its committed offsets need not move
// back.
func (p *planner) linked(topic kafka.TopicID) bool { return p.plan.linked(topic) }

func (p *Plan) linked(topic kafka.TopicID) bool {
	link := p.TopicLinks[topic].Unsealed()
	return link != nil && link.State != image.LinkOpen && link.State != image.LinkEnding
}

func (p *planner) clamp(group string, topic *Topic, offset checkpoint.Offset) checkpoint.Offset {
	partition := &topic.Partitions[offset.Partition]
	partition.LeaderEpoch = max(partition.LeaderEpoch, offset.LeaderEpoch)
	if p.linked(topic.ID) {
		// Clear the epoch, but keep values below −1, which mark offsets copied by a link.
		offset.LeaderEpoch = min(offset.LeaderEpoch, kafka.NoLeaderEpoch)
		return offset
	}
	if !topic.Tiered || offset.LeaderEpoch < kafka.NoLeaderEpoch {
		offset.LeaderEpoch = kafka.NoLeaderEpoch // the log restarts, or the topic is no longer linked
	}
	if offset.Offset <= partition.End || kafka.IsImportPosition(group) {
		return offset
	}
	p.plan.Clamps = append(p.plan.Clamps, Clamp{
		Group: group, Topic: offset.Topic, Partition: offset.Partition, Committed: offset.Offset, Restored: partition.End,
	})
	offset.Offset, offset.LeaderEpoch = partition.End, kafka.NoLeaderEpoch
	if n := len(partition.Epochs); n > 0 {
		offset.LeaderEpoch = partition.Epochs[n-1].Epoch
	}
	return offset
}

// finish raises the plan's leader epochs and next producer id by a safety margin above the highest values found.
func (p *planner) finish() {
	for _, a := range p.plan.Attachments {
		for i := range a.Attached {
			a.Attached[i].LeaderEpoch += epochs.Margin
		}
	}
	next := p.plan.NextProducerID
	for i := range p.plan.Topics {
		topic := &p.plan.Topics[i]
		for j := range topic.Partitions {
			partition := &topic.Partitions[j]
			partition.LeaderEpoch += epochs.Margin
			producers, err := storage.ParseProducerSnapshot(partition.Producers)
			if err != nil {
				// The segment tail passed its checksum, so the snapshot is absent or was invalid when written. The log works
				// without it.
				partition.Producers = nil
				continue
			}
			for _, producer := range producers {
				// Ignore ids in higher ranges: they belong to another cluster, and were copied by a link.
				if image.ProducerIDRange(producer.ProducerID) <=
					image.ProducerIDRange(p.plan.NextProducerID+image.ProducerIDMargin) {
					next = max(next, producer.ProducerID+1)
				}
			}
		}
	}
	p.plan.NextProducerID = next + image.ProducerIDMargin
}

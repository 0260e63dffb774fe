package metastore

import (
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

// RaiseProducerIDs continues at the next producer id of a newer checkpoint. The lost part of the metadata log may have
// left the range that a link's source uses.
func (r *Recovery) RaiseProducerIDs(next int64) error {
	return r.change(func(t *transition) error {
		_, err := t.setNextProducerID(command.SetNextProducerID{AtLeast: next})
		return err
	})
}

// PauseLinks pauses all links. The lost part of the metadata log may have promoted a topic, and its link would then
// drop the records that were written since. links and topics are those of a newer checkpoint, if there is one. A nil
// value in topics removes the topic from its link.
func (r *Recovery) PauseLinks(links []*image.Link, topics map[kafka.TopicID]*image.TopicLink) error {
	return r.change(func(t *transition) error {
		t.index = max(t.index, t.image.Index) // the revision of what follows
		for _, link := range links {
			t.setLink(*link)
		}
		for _, link := range t.image.Links() {
			paused := *link
			paused.Paused = !link.Promoted
			t.setLink(paused)
		}
		for topic := range t.image.Topics() {
			next := *topic
			if newer, listed := topics[topic.ID]; listed {
				next.Link = newer
			}
			if next.Link = next.Link.Recovered(); next.Link == nil {
				if topic.Link != nil {
					t.setTopic(&next)
				}
				continue
			}
			t.noteDeleted(&next, false) // the checkpoint's link lists a returning copy as deleted
			next.Link.Revision = t.index
			next.Partitions = append([]*image.Partition(nil), topic.Partitions...)
			for i := range min(len(next.Partitions), len(next.Link.Cuts)) {
				p := image.Change(next.Partitions, i)
				p.Epoch = max(p.Epoch, next.Link.Cuts[i].Epoch)
				t.setPartition(&next, i)
			}
			t.setTopic(&next)
		}
		for deleted := range t.image.DeletedTopics() {
			if newer := topics[deleted.Topic.ID].Recovered(); newer != nil {
				t.setDeletedLink(*deleted, newer)
			}
		}
		return nil
	})
}

// setDeletedLink replaces the link state that an undo gives a deleted topic.
func (t *transition) setDeletedLink(deleted image.DeletedTopic, link *image.TopicLink) {
	topic := *deleted.Topic
	topic.Link, deleted.Topic = link, &topic
	t.batch.Set(state.SpaceMetadata, topicKey(keyTopic, topic.ID), encodeTopic(&topic))
	t.storeDeleted(&deleted, t.image.ElapsedMs)
}

package metastore

import (
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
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
// drop the records that were written since. links and topics are those of a newer checkpoint, if there is one.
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
			if newer := topics[topic.ID]; newer != nil {
				next.Link = newer
			}
			if next.Link = next.Link.Recovered(); next.Link == nil {
				continue
			}
			next.Link.Revision = t.index
			next.Partitions = append([]*image.Partition(nil), topic.Partitions...)
			for i := range min(len(next.Partitions), len(next.Link.Cuts)) {
				p := image.Change(next.Partitions, i)
				p.Epoch = max(p.Epoch, next.Link.Cuts[i].Epoch)
				t.setPartition(&next, i)
			}
			t.setTopic(&next)
		}
		return nil
	})
}

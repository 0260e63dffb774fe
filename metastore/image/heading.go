package image

import (
	"iter"

	"github.com/firnlog/firn/internal/kafka"
)

// Heading is a Topic without the list of its partitions. It costs nothing to find, where the list of a large topic is
// made anew after a change: what runs for each change or each request goes by headings and single partitions.
type Heading struct {
	ID                kafka.TopicID
	Name              string
	Internal          bool
	Configs           map[string]string
	PartitionCount    int32
	Origins           []kafka.UUID
	ReplicationFactor int16
	FirstEpoch        kafka.LeaderEpoch
	FormerNames       []string
	Source            kafka.UUID
	Link              *TopicLink
}

// Heading is all of the topic but its partitions.
func (t *Topic) Heading() Heading {
	return Heading{
		ID: t.ID, Name: t.Name, Internal: t.Internal, Configs: t.Configs, PartitionCount: int32(len(t.Partitions)),
		Origins: t.Origins, ReplicationFactor: t.ReplicationFactor, FirstEpoch: t.FirstEpoch, FormerNames: t.FormerNames,
		Source: t.Source, Link: t.Link,
	}
}

// Has tells whether the topic has a partition of that number.
func (h Heading) Has(partition int32) bool { return partition >= 0 && partition < h.PartitionCount }

// Origin is the index in Origins of what this cluster writes.
func (h Heading) Origin() int { return max(len(h.Origins)-1, 0) }

// OriginID is the cluster that has written an object of the given origin; own is the id of this cluster.
func (h Heading) OriginID(own kafka.UUID, origin int) kafka.UUID {
	if origin < 0 || origin >= len(h.Origins) {
		return own
	}
	return h.Origins[origin]
}

// Heading finds a topic by its name.
func (i *Image) Heading(name string) (Heading, bool) { return headingOf(i.named(name)) }

// HeadingByID finds a topic by its id.
func (i *Image) HeadingByID(id kafka.TopicID) (Heading, bool) { return headingOf(i.withID(id)) }

func headingOf(found *entry) (Heading, bool) {
	if found == nil {
		return Heading{}, false
	}
	return found.base.Heading(), true
}

// Headings yields all topics, in the order of Topics.
func (i *Image) Headings() iter.Seq[Heading] {
	return func(yield func(Heading) bool) {
		i.byName.Root().Walk(func(_ []byte, value any) bool { return !yield(value.(*entry).base.Heading()) })
	}
}

package base

import (
	"cmp"
	"sync"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// deletions collects the topic deletions that the node applies while it catches up at startup, before it opens its
// logs. A topic's absence from a metadata snapshot does not prove a deletion: a quorum recovery may have lost the
// topic.
type deletions struct {
	// image is the one metadata version that decides both which logs are opened and which are deleted. With two
	// versions, a replica that was removed and assigned again in between would be neither opened nor deleted. It is set
	// only while the logs are being opened.
	image *image.Image

	mu     sync.Mutex             // guards the field below
	topics map[kafka.TopicID]bool // the ids of the deleted topics; nil once the logs are open
}

func newDeletions() *deletions { return &deletions{topics: map[kafka.TopicID]bool{}} }

// apply records the topics that a metadata change deletes, until the logs are open.
func (d *deletions) apply(_ *image.Image, delta image.Delta) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.topics == nil {
		return
	}
	for _, topic := range delta.TopicsDeleted {
		d.topics[topic.ID] = true
	}
}

func (d *deletions) has(id kafka.TopicID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.topics[id]
}

func (d *deletions) end() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.topics, d.image = nil, nil
}

// deletionOf tells the log manager whether a partition's topic is deleted but can still be undeleted, and whether its
// log must be kept for a final upload. For an undeleted topic, the first leader epoch and former names in the result
// identify stale logs from before the deletion.
func (m *Metadata) deletionOf(id kafka.TopicIDPartition) storage.Deletion {
	m.deleted.mu.Lock()
	img := cmp.Or(m.deleted.image, m.Meta.Image())
	m.deleted.mu.Unlock()
	if deleted, found := img.Deleted(id.ID); found {
		_, awaited := deleted.Awaits(id.Partition, m.Config.NodeID)
		return storage.Deletion{Deleted: true, Park: awaited, Index: deleted.Index, FirstEpoch: deleted.Topic.FirstEpoch}
	}
	topic, _ := img.TopicInfoByID(id.ID)
	return storage.Deletion{FirstEpoch: topic.FirstEpoch, FormerNames: topic.FormerNames}
}

package metastore

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

func predecessorKey(cluster kafka.UUID) []byte { return append([]byte{keyPredecessor}, cluster[:]...) }

// predecessors returns the clusters whose objects this one has taken over.
func (scan tierScan) predecessors() (all []kafka.UUID, err error) {
	err = scan([]byte{keyPredecessor}, func(key, _ []byte) error {
		if len(key) != 1+len(kafka.UUID{}) {
			return fmt.Errorf("the record %x is corrupt", key)
		}
		all = append(all, kafka.UUID(key[1:]))
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list the predecessors: %w", err)
	}
	return all, nil
}

// origins returns the other clusters that wrote objects of this cluster's topics. It includes deleted topics and those
// that an erasure still has to collect, but not attached ones.
func (scan tierScan) origins(img *image.Image) ([]kafka.UUID, error) {
	var all []kafka.UUID
	add := func(origins []kafka.UUID) {
		for _, origin := range origins {
			if origin != img.ClusterID && !slices.Contains(all, origin) {
				all = append(all, origin)
			}
		}
	}
	for topic := range img.TopicInfos() {
		if !topic.Attached() {
			add(topic.Origins)
		}
	}
	for _, e := range img.Erasures { // a restore keeps an erasure even if its topic is gone
		if e.Stage < image.ErasureFinishing {
			add(e.Origins)
			for _, namesake := range e.Namesakes {
				add(namesake.Origins)
			}
		}
	}
	deleted, err := scan.deletedTopics()
	for _, topic := range deleted {
		add(topic.Origins)
	}
	return all, err
}

// UnusedPredecessors returns the predecessors that no topic, deleted topic or erasure refers to.
func (s *Store) UnusedPredecessors() ([]kafka.UUID, error) {
	return tierScan(s.scanTier).unusedPredecessors(s.Image())
}

func (scan tierScan) unusedPredecessors(img *image.Image) ([]kafka.UUID, error) {
	all, err := scan.predecessors()
	if err != nil || len(all) == 0 {
		return nil, err
	}
	used, err := scan.origins(img)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(all, func(cluster kafka.UUID) bool { return slices.Contains(used, cluster) }), nil
}

// Inheritance returns the predecessors and the final deletions, which a cluster that is restored from this one takes
// over. Both are sorted by id.
func (s *Store) Inheritance() (command.Inherit, error) {
	return tierScan(s.scanTier).inheritance()
}

func (scan tierScan) inheritance() (all command.Inherit, err error) {
	markers, err := scan.deletedTopics()
	if err != nil {
		return all, err
	}
	for _, m := range markers {
		if !m.Kept {
			all.Deletions = append(all.Deletions, command.FinalDeletion{
				ID: m.ID, Name: m.Name, Partitions: m.Partitions, Origins: m.Origins,
			})
		}
	}
	all.Predecessors, err = scan.predecessors()
	return all, err
}

// inherit stores the predecessors and the markers of cmd. A marker's grace period and its wait for checkpoints start
// again, because the time and the log index of the deletion belong to another metadata log. It replaces a marker
// that keeps the objects, which a quorum recovery leaves when it repeats a deletion.
func (t *transition) inherit(cmd command.Inherit) {
	for _, d := range cmd.Deletions {
		_, live := t.image.TopicInfoByID(d.ID)
		if _, undoable := t.image.Deleted(d.ID); live || undoable || t.isDeleted(d.ID) && !t.isKept(d.ID) {
			continue // for example, the restore has gone back to a checkpoint from before the deletion
		}
		t.batch.Set(state.SpaceTier, topicKey(keyDeletedTopic, d.ID), encodeDeletedTopic(command.DeletedTopic{
			ID: d.ID, Name: d.Name, Partitions: d.Partitions, ElapsedMs: t.image.ElapsedMs, Index: t.index,
			Origins: d.Origins,
		}))
	}
	origins, err := scanOf(t.batch).origins(t.image)
	t.note(err)
	for _, cluster := range append(origins, cmd.Predecessors...) {
		if cluster != t.image.ClusterID {
			t.batch.Set(state.SpaceTier, predecessorKey(cluster), []byte{recordVersion})
		}
	}
}

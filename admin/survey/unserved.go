package survey

import (
	"maps"
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/health"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// search looks on this broker's disks for records of the partitions that have no leader. It returns nil if there are no
// such partitions, or if a disk is slow, because reading it would delay the health report.
func (w *Watch) search() *health.Search {
	if w.Self().Sickness == image.SlowDisk {
		return nil
	}
	wanted := map[kafka.TopicPartition]kafka.TopicID{}
	for topic := range w.Image().Topics() {
		for i, p := range topic.Partitions {
			if p.Leader == kafka.NoBroker {
				wanted[kafka.TopicPartition{Topic: topic.Name, Partition: int32(i)}] = topic.ID
			}
		}
	}
	if len(wanted) == 0 {
		return nil
	}
	maps.DeleteFunc(wanted, func(tp kafka.TopicPartition, _ kafka.TopicID) bool {
		p, found := w.Image().Partition(tp)
		return found && p.Directory(w.NodeID) == kafka.LostDirectory() // the operator has already given up its files
	})
	paths, found := w.Logs.FindUnserved(wanted), troubles{}
	byPath := func(a, b kafka.TopicPartition) int { return strings.Compare(paths[a], paths[b]) }
	for _, tp := range slices.SortedFunc(maps.Keys(paths), byPath) {
		found.add(health.Trouble{Name: tp.Topic, Reason: paths[tp]})
	}
	return &health.Search{Found: found.list()}
}

// lost lists the directories that preserve committed records which a new leader lacked. Like search, it returns nil if
// a disk is slow.
func (w *Watch) lost() []health.Trouble {
	if w.Self().Sickness == image.SlowDisk {
		return nil
	}
	found := troubles{}
	for _, dir := range w.Logs.Lost() {
		found.add(health.Trouble{Name: dir.Topic, Reason: dir.Path})
	}
	return found.list()
}

// unkept lists the topics that have lost committed records of which this broker could not keep a complete copy.
func (w *Watch) unkept() []health.Trouble {
	found := troubles{}
	for _, tp := range w.Logs.Unkept() {
		found.add(health.Trouble{Name: tp.Topic})
	}
	return found.list()
}

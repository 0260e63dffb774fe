package image

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// ReplicasIn returns the number of replicas in a log directory. Directory ids are unique in a cluster.
func (i *Image) ReplicasIn(directory kafka.UUID) int { return i.usage.get(KeyOf(string(directory[:]))) }

// shifts holds the change in each log directory's replica count during an edit.
type shifts map[kafka.UUID]int

// replace records the changes in replica counts when partition before is replaced by after. Either may be nil.
func (s shifts) replace(before, after *Partition) {
	var left, entered []kafka.UUID
	if before != nil {
		left = before.Directories
	}
	if after != nil {
		entered = after.Directories
	}
	if slices.Equal(left, entered) {
		return
	}
	for _, directory := range left {
		s[directory]--
	}
	for _, directory := range entered {
		s[directory]++
	}
}

// replaceAll records the changes in replica counts when a topic's partitions are replaced by after. before is nil for a
// new topic.
func (s shifts) replaceAll(before *entry, after []*Partition) {
	var old []*Partition
	if before != nil {
		old = before.topic().Partitions
	}
	both := min(len(old), len(after))
	for number := range both {
		if old[number] != after[number] {
			s.replace(old[number], after[number])
		}
	}
	for _, gone := range old[both:] {
		s.replace(gone, nil)
	}
	for _, added := range after[both:] {
		s.replace(nil, added)
	}
}

// shift adds the changes in by to the replica counts of the log directories. It modifies i in place, so i must not be
// shared yet.
func (i *Image) shift(by shifts) {
	for directory, more := range by {
		count := i.ReplicasIn(directory) + more
		i.usage = i.usage.put(string(directory[:]), count, count != 0)
	}
}

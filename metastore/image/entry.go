package image

import (
	"slices"
	"sync/atomic"
)

// entry is a topic in an image. The list of a large topic is too long to be copied for each change, so that changed
// partitions lie beside it. They are put into a list when somebody asks for one, or when they have become many.
type entry struct {
	base    *Topic // right in all but the partitions that patches has
	patches *patch
	patched int                   // how often patches was added to
	listed  atomic.Pointer[Topic] // base with the patches; nil until somebody has asked for it
}

const (
	// shortList is how many partitions are copied as cheaply as the trees of topics are changed.
	shortList = 256
	// partitionsPerPatch has a list copied after a 16th of its length in changes: 128 bytes for each of them.
	partitionsPerPatch = 16
)

// topic gives the topic with the list of its partitions, the same one each time.
func (e *entry) topic() *Topic {
	if e.patches == nil {
		return e.base
	}
	if e.listed.Load() == nil {
		listed := *e.base
		listed.Partitions = slices.Clone(listed.Partitions)
		e.patches.putInto(listed.Partitions)
		e.listed.CompareAndSwap(nil, &listed)
	}
	return e.listed.Load()
}

func (e *entry) partition(number int32) (*Partition, bool) {
	if number < 0 || int(number) >= len(e.base.Partitions) {
		return nil, false
	}
	if changed := e.patches.get(number); changed != nil {
		return changed, true
	}
	return e.base.Partitions[number], true
}

// with gives the entry with other partitions in the place of some.
func (e *entry) with(changed map[int32]*Partition) *entry {
	base, patches, patched := e.base, e.patches, e.patched+len(changed)
	if listed := e.listed.Load(); listed != nil {
		base, patches, patched = listed, nil, len(changed)
	}
	if count := len(base.Partitions); count <= shortList || patched > count/partitionsPerPatch {
		return &entry{base: base.WithPartitions(func(partitions []*Partition) []*Partition {
			patches.putInto(partitions)
			for number, partition := range changed {
				partitions[number] = partition
			}
			return partitions
		})}
	}
	for number, partition := range changed {
		patches = patches.with(number, number, partition)
	}
	return &entry{base: base, patches: patches, patched: patched}
}

// patch is a tree of partitions that never changes. The digits of a number, the lowest first, lead to where it is. Nil
// is the empty tree.
type patch struct {
	number    int32
	partition *Partition
	children  [patchChildren]*patch
}

const patchChildren = 4

func (p *patch) get(number int32) *Partition {
	for rest := number; p != nil; p, rest = p.children[rest%patchChildren], rest/patchChildren {
		if p.number == number {
			return p.partition
		}
	}
	return nil
}

// with sets a partition. rest are the digits of its number that have not led here.
func (p *patch) with(number, rest int32, partition *Partition) *patch {
	if p == nil {
		return &patch{number: number, partition: partition}
	}
	next := *p
	if p.number == number {
		next.partition = partition
	} else {
		child := &next.children[rest%patchChildren]
		*child = (*child).with(number, rest/patchChildren, partition)
	}
	return &next
}

func (p *patch) putInto(partitions []*Partition) {
	if p == nil {
		return
	}
	partitions[p.number] = p.partition
	for _, child := range p.children {
		child.putInto(partitions)
	}
}

package image

import (
	"slices"
	"sync/atomic"
)

// entry is a topic in an image. Copying a large topic's partition list for each change would be too slow, so changed
// partitions are kept as patches. They are merged on demand, or when there are many.
type entry struct {
	base    *Topic // the topic before patches are applied
	patches *patch
	patched int                   // number of changes since base
	listed  atomic.Pointer[Topic] // base with the patches merged; built on demand
}

const (
	// shortList is the partition count up to which an entry uses no patches. Copying a list of that size is as cheap as
	// updating the image's topic trees.
	shortList = 256
	// partitionsPerPatch sets when patches are merged: after one change per this many partitions. The amortized cost of
	// copying the list is then 128 bytes per change.
	partitionsPerPatch = 16
)

// topic returns the topic with its patches merged. It always returns the same pointer.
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

// with returns a new entry with the changed partitions.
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

// patch is an immutable trie of changed partitions, keyed by the base-4 digits of the partition number, least
// significant first. A nil patch is empty.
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

// with returns a copy of the trie in which number maps to partition. rest holds the digits of number that the path to p
// has not consumed.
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

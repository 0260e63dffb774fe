package history

import (
	"cmp"
	"maps"
	"slices"

	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
)

const (
	// maxTopLevelItems limits the manifest items read from the state database to serve one request.
	maxTopLevelItems = 125_000
	// samplePartitions is the number of partitions that are sampled if a topic exceeds maxTopLevelItems. Together they
	// have at most 50,000 items in the state database.
	samplePartitions = 128
)

// sampling lists the partitions whose manifests are read to compute a topic's totals.
type sampling struct {
	partitions     []int32
	partial        bool  // partitions is only a sample
	objects, bytes int64 // totals of the whole topic
}

// sample selects all partitions that have remote segments. If their manifests have more than about maxTopLevelItems
// items, it selects a deterministic sample instead, spread evenly from the smallest partition to the largest.
func sample(partitions []*image.Partition) (s sampling) {
	shape, items := manifest.DefaultShape(), int64(0)
	for i, p := range partitions {
		if p.Tier != nil && p.Tier.Segments > 0 {
			s.partitions, s.objects, s.bytes = append(s.partitions, int32(i)), s.objects+p.Tier.Segments, s.bytes+p.Tier.Bytes
			items += min(p.Tier.Segments, int64(shape.Head)) + min(p.Tier.Segments/int64(shape.Leaf), int64(shape.Node))
		}
	}
	if s.partial = items > maxTopLevelItems; !s.partial {
		return s
	}
	all := s.partitions
	slices.SortStableFunc(all, func(a, b int32) int {
		return cmp.Compare(partitions[a].Tier.Bytes, partitions[b].Tier.Bytes)
	})
	s.partitions = make([]int32, samplePartitions)
	for i := range s.partitions { // split the sorted partitions into equal groups, and take the median of each
		s.partitions[i] = all[(2*i+1)*len(all)/(2*samplePartitions)]
	}
	return s
}

// scale extrapolates a tally of sampled partitions to the whole topic, given the topic's total objects and bytes.
func (t *tally) scale(objects, bytes int64) {
	t.estimated = true
	var allObjects, allBytes, doneObjects, doneBytes int64
	for _, sum := range t.months {
		allObjects, allBytes = allObjects+sum.Objects, allBytes+sum.Bytes
	}
	ofObjects := func(part int64) int64 { return share(objects, part, max(allObjects, 1)) }
	ofBytes := func(part int64) int64 { return share(bytes, part, max(allBytes, 1)) }
	for _, number := range slices.Sorted(maps.Keys(t.months)) { // scale running totals, so rounding errors do not add up
		sum := t.months[number]
		nextObjects, nextBytes := doneObjects+sum.Objects, doneBytes+sum.Bytes
		sum.Objects, sum.Bytes = ofObjects(nextObjects)-ofObjects(doneObjects), ofBytes(nextBytes)-ofBytes(doneBytes)
		sum.PlainBytes = ofBytes(sum.PlainBytes)
		t.months[number], doneObjects, doneBytes = sum, nextObjects, nextBytes
	}
	for i, saving := range t.savings {
		t.savings[i].Objects, t.savings[i].Bytes = ofObjects(saving.Objects), ofBytes(saving.Bytes)
	}
}

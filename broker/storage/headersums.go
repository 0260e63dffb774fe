package storage

import (
	"sort"

	"github.com/firnlog/firn/internal/kafka"
)

// headerBlockBytes is the approximate distance in a segment file between the partial sums in headerSums.marks. They
// take 2 KiB of memory for each GiB of log.
const headerBlockBytes = 4 << 20

// headerSums holds checksums of the base offsets and leader epochs of a segment's batches, which the batch CRCs do not
// cover. Comparing adjacent batches would not detect all corruption of these fields: compacted logs have offset gaps,
// and an epoch can start at any batch.
type headerSums struct {
	marks []headerMark // partial sums at the first batch of each headerBlockBytes block except block 0; append-only
	total uint32
	gaps  bool // some batch does not start where the previous one ends
	// unknown is true if the sums were not computed, because the segment was loaded without a scan. A view of the segment
	// then uses the sums in its saved checkState, if there is one.
	unknown bool
}

// headerMark is the sum of headerTerm over all batches before a file position.
type headerMark struct {
	position int32
	sum      uint32
}

func headerTerm(baseOffset int64, epoch kafka.LeaderEpoch) uint32 {
	const odd = 0x9e3779b1 // keeps a change of one field from cancelling a change of the other
	return uint32(baseOffset) + odd*uint32(epoch)
}

// add includes the batch at a file position in the sums. previousEnd is the end offset of the preceding batch.
func (h *headerSums) add(batch noted, position, previousEnd int64) {
	if position/headerBlockBytes > int64(h.mark(len(h.marks)-1).position)/headerBlockBytes {
		h.marks = append(h.marks, headerMark{position: int32(position), sum: h.total})
	}
	h.total += headerTerm(batch.baseOffset, batch.epoch)
	h.gaps = h.gaps || batch.baseOffset != previousEnd
}

// mark returns h.marks[i]. For −1 it returns the zero headerMark, which stands for the start of the segment.
func (h *headerSums) mark(i int) headerMark {
	if i < 0 {
		return headerMark{}
	}
	return h.marks[i]
}

// around returns the partial sums at the nearest file positions that enclose [from, to). size is the segment's size.
func (h *headerSums) around(from, to, size int64) (first, end headerMark) {
	first = h.mark(sort.Search(len(h.marks), func(i int) bool { return int64(h.marks[i].position) > from }) - 1)
	if i := sort.Search(len(h.marks), func(i int) bool { return int64(h.marks[i].position) >= to }); i < len(h.marks) {
		return first, h.marks[i]
	}
	return first, headerMark{position: int32(size), sum: h.total}
}

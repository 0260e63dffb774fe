package gc

import (
	"cmp"
	"math"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// never is later than any elapsed time.
const never = math.MaxInt64

// rule holds the conditions that determine which garbage may be deleted in one round.
type rule struct {
	nowMs            int64 // the cluster's elapsed time
	graceMs          int64
	uploadDeadlineMs int64
	// settled is the metadata log index that enough durable checkpoints have reached. None of them references an
	// object removed at or before that index, so a restore does not need it.
	settled uint64
	pins    []command.Pin
	waiver  waiver
	image   *image.Image
}

// settledAt returns the highest metadata log index that at least needed checkpoints have reached. It returns 0 if there
// are too few checkpoints, and math.MaxUint64 if none are needed.
func settledAt(checkpoints []command.CheckpointID, needed int) uint64 {
	if needed <= 0 {
		return math.MaxUint64
	}
	if len(checkpoints) < needed {
		return 0
	}
	newest := slices.SortedFunc(slices.Values(checkpoints), func(a, b command.CheckpointID) int {
		return cmp.Compare(b.Index, a.Index)
	})
	return newest[needed-1].Index
}

// pinned reports whether a pin overlaps a range of a partition.
func (r *rule) pinned(tp kafka.TopicIDPartition, from, to int64) bool {
	return slices.ContainsFunc(r.pins, func(pin command.Pin) bool {
		return pin.TopicID == tp.ID && slices.ContainsFunc(pin.Ranges, func(part command.PartitionRange) bool {
			return part.Partition == tp.Partition && part.From < to && from < part.To
		})
	})
}

func (r *rule) topicPinned(id kafka.TopicID) bool {
	return slices.ContainsFunc(r.pins, func(pin command.Pin) bool { return pin.TopicID == id })
}

// Waits counts the garbage entries by what delays their deletion. Each entry counts under the first field that
// applies.
type Waits struct {
	Grace       int // readers may still use it, or a PUT may still complete
	Checkpoints int // a restore from one of the newest checkpoints would look for it
	Pins        int // a bulk read or an export has pinned it
	Due         int // nothing delays its deletion
}

func (w Waits) plus(other Waits) Waits {
	return Waits{
		Grace: w.Grace + other.Grace, Checkpoints: w.Checkpoints + other.Checkpoints, Pins: w.Pins + other.Pins,
		Due: w.Due + other.Due,
	}
}

func (w Waits) notDue() int { return w.Grace + w.Checkpoints + w.Pins }

// workload is the garbage that is due for deletion.
type workload struct {
	removed []command.Garbage // objects whose keys can be computed without a listing
	expired []command.Garbage // expired manifest subtrees
	lapsed  map[kafka.TopicIDPartition]*lapsedUploads
	nextMs  int64 // elapsed time at which the next grace period or upload deadline ends, or never
	waits   Waits
}

// lapsedUploads are the uploads with expired reservations in one partition. Their objects, if there are any, are
// found by listings.
type lapsedUploads struct {
	uploads  map[kafka.UUID]bool // true if no PUT can still complete, so this listing is the last
	from     int64               // the lowest base offset that any of the uploads can have
	rewrites bool                // whether some of the uploads may be manifest objects instead of segments
}

// selectDue selects the garbage that is due. An object that was part of a log waits for the grace period, checkpoints
// and pins. An upload whose reservation has expired does not: its objects are searched for at once, and again when no
// PUT can still complete.
func selectDue(garbage []command.Garbage, r rule) workload {
	work := workload{lapsed: map[kafka.TopicIDPartition]*lapsedUploads{}, nextMs: never}
	for _, piece := range garbage {
		lapsed := isLapsed(piece)
		wait := r.graceMs
		if lapsed {
			wait = r.uploadDeadlineMs
		}
		due := piece.ElapsedMs + wait
		if due > r.nowMs {
			work.nextMs = min(work.nextMs, due)
			work.waits.Grace++
			if lapsed {
				work.add(piece, false)
			}
			continue
		}
		from, to := rangeOf(piece)
		switch {
		case lapsed:
			work.add(piece, true)
		case piece.Index > r.settled && !r.waiver.covers(piece, r.image):
			work.waits.Checkpoints++
			continue
		case r.pinned(piece.Partition, from, to):
			work.waits.Pins++
			continue
		case piece.Kind == command.ExpiredTree:
			work.expired = append(work.expired, piece)
		default:
			work.removed = append(work.removed, piece)
		}
		work.waits.Due++
	}
	return work
}

func isLapsed(piece command.Garbage) bool {
	return piece.Kind == command.LapsedUpload || piece.Kind == command.LapsedRewrite
}

// rangeOf returns the offset range that a garbage entry covers.
func rangeOf(piece command.Garbage) (from, to int64) {
	switch {
	case piece.Kind == command.ExpiredTree && !piece.Whole:
		return piece.Tree.BaseOffset, piece.To // not From: the first segment may begin below it
	case piece.Kind == command.ExpiredTree, piece.Kind == command.ReplacedManifest:
		return piece.Tree.BaseOffset, piece.Tree.EndOffset
	}
	return piece.BaseOffset, piece.EndOffset
}

func (w *workload) add(piece command.Garbage, last bool) {
	lapsed := w.lapsed[piece.Partition]
	if lapsed == nil {
		lapsed = &lapsedUploads{uploads: map[kafka.UUID]bool{}, from: piece.BaseOffset}
		w.lapsed[piece.Partition] = lapsed
	}
	lapsed.uploads[piece.UploadID] = last
	lapsed.from = min(lapsed.from, piece.BaseOffset)
	lapsed.rewrites = lapsed.rewrites || piece.Kind == command.LapsedRewrite
}

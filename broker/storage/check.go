package storage

import (
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"sort"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// checkMode controls how a segment's batches are checked for corruption.
type checkMode struct {
	always     bool        // also check bytes that were written or checked recently
	resident   bool        // fail with vfs.ErrNotResident instead of waiting for the disk
	background bool        // yield to live traffic
	first      *firstScrub // if not nil, receives each batch, for the first scrub of a segment without saved checksums
}

// checkUntrusted checks the batches at the file positions [from, to) for corruption. It normally skips those that were
// recently written or checked. The view must be acquired.
func (v *segmentView) checkUntrusted(from, to int64, mode checkMode) error {
	if !mode.always && v.segment.damage.Load() == nil {
		from, to = v.segment.untrusted(from, to)
	}
	if from >= to || breakage.ServeUnchecked {
		return nil
	}
	from, end, err := v.check(from, to, mode)
	if err == nil {
		v.segment.trust(from, end)
	}
	return err
}

// acquireChecked acquires the view and checks the whole segment for corruption before it is copied. A corrupt base
// offset could not be detected in the copy, which has new indexes and may have other adjacent batches.
func (v *segmentView) acquireChecked() error {
	return v.withIndexes(func() error {
		if err := v.acquire(); err != nil {
			return err
		}
		err := v.checkUntrusted(0, v.size, checkMode{background: true})
		if err != nil {
			v.release()
		}
		return err
	})
}

// errDoubtful means that a batch's leader epoch disagrees with the log's epoch history. Either may be corrupt, so the
// segment's header checksums (headerSums) must decide.
var errDoubtful = errors.New("the batch has an unexpected leader epoch")

// errHeaderSum is the cause in a CorruptError if the batch headers do not match headerSums.
var errHeaderSum = errors.New("the base offset or leader epoch of a batch after this position has changed")

// check verifies at least the batches that start at the positions [from, to), and returns the checked range.
func (v *segmentView) check(from, to int64, mode checkMode) (start, end int64, err error) {
	if v.headers.unknown || !v.headers.gaps {
		order := v.order()
		if !v.headers.unknown {
			order.epochs = v.epochs
		}
		if end, err = v.walk(from, to, mode, &order); !errors.Is(err, errDoubtful) {
			return from, end, err
		}
	}
	first, last := v.headers.around(from, to, v.size)
	start, order := int64(first.position), v.order()
	if end, err = v.walk(start, int64(last.position), mode, &order); err == nil && order.sum != last.sum-first.sum {
		err = &CorruptError{File: v.file.Name(), Position: start, Err: errHeaderSum}
	}
	return start, end, err
}

// walk verifies the checksums of the batches that start at the positions [from, to), and returns where they end. Their
// offsets must be consistent with the next batch, the index and the segment's end.
func (v *segmentView) walk(from, to int64, mode checkMode, order *batchOrder) (end int64, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer recoverFault(&err)
	env, file := v.segment.env, v.file
	if mode.background {
		file = env.heavy.File(file)
	}
	scan := env.bigScan()
	defer env.put(scan)
	scan.reset(file, from, v.size)
	scan.resident, scan.wanted = mode.resident, to+record.HeaderSize
	index := v.offsets[offsetEntrySize*sort.Search(len(v.offsets)/offsetEntrySize, func(i int) bool {
		return int64(offsetEntryAt(v.offsets, i).position) >= from
	}):]
	for {
		header, position, err := scan.next()
		if err != nil {
			return position, ignoreEOF(err)
		}
		if err := order.add(header, position); err != nil {
			return position, scan.corrupt(position, err)
		}
		if position >= to {
			return position, nil
		}
		batch := newNote(header)
		order.sum += headerTerm(batch.baseOffset, batch.epoch)
		if mode.first != nil {
			mode.first.add(v, batch, position)
		}
		own := offsetEntry{relative: v.segment.relative(batch.lastOffset), position: int32(position)}
		if err := scan.verify(header, position); err != nil {
			return position, err
		}
		if len(index) > 0 && int64(offsetEntryAt(index, 0).position) < scan.position {
			if offsetEntryAt(index, 0) != own {
				return position, v.mismatch(position)
			}
			index = index[offsetEntrySize:]
		}
	}
}

// batchOrder checks the offsets and leader epochs of consecutive batches of a segment.
type batchOrder struct {
	size, endOffset int64          // the segment's size and end offset
	epochs          epochs.History // the log's epochs; nil skips the comparison

	nextOffset int64
	epoch      kafka.LeaderEpoch
	sum        uint32 // the checksum of the base offsets and leader epochs of the batches that walk has verified
}

func (v *segmentView) order() batchOrder { return v.segment.order(v.size, v.endOffset) }

func (s *segment) order(size, endOffset int64) batchOrder {
	return batchOrder{size: size, endOffset: endOffset, nextOffset: s.baseOffset, epoch: kafka.NoLeaderEpoch}
}

func (o *batchOrder) add(header record.Batch, position int64) error {
	base, next, epoch := header.BaseOffset(), header.NextOffset(), header.LeaderEpoch()
	switch isLast := position+int64(header.Size()) == o.size; {
	case base < o.nextOffset:
		return fmt.Errorf("offset %d after %d", base, o.nextOffset)
	case next > o.endOffset || isLast && next != o.endOffset:
		return fmt.Errorf("the batch ends at offset %d, and the segment at %d", next, o.endOffset)
	case epoch < o.epoch:
		return fmt.Errorf("leader epoch %d after %d", epoch, o.epoch)
	case o.epochs != nil && o.epochs.At(base) != epoch: // either the batch or the epoch file may be corrupt
		return errDoubtful
	}
	o.nextOffset, o.epoch = next, epoch
	return nil
}

// endOfSearch returns the file position up to which a search has read batches. last and err are the search's results.
func (v *segmentView) endOfSearch(last batchPlace, err error) (int64, error) {
	if err == io.EOF {
		return v.size, nil
	}
	return last.end(), err
}

// checkSize returns a *CorruptError if size, the actual size of a sealed segment's file, differs from the recorded
// size.
func (s *segment) checkSize(size int64) error {
	if size == s.state.Size {
		return nil
	}
	return &CorruptError{
		File: s.path(logSuffix), Position: min(size, s.state.Size),
		Err: fmt.Errorf("it has %d bytes, expected %d", size, s.state.Size),
	}
}

package storage

import (
	"fmt"
	"io"
	"runtime/debug"
	"sort"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// checkMode says how bytes are checked.
type checkMode struct {
	always     bool // even those that were written or checked recently
	resident   bool // fail with vfs.ErrNotResident instead of waiting for the disk
	background bool // yield to live traffic
	widened    bool // the range was extended to the predecessor of its first batch
}

// checkRested checks the batches at the positions [from, to) that are not trusted. The view must be acquired.
func (v *segmentView) checkRested(from, to int64, mode checkMode) error {
	if !mode.always && v.segment.damage.Load() == nil {
		from, to = v.segment.untrusted(from, to)
	}
	if from >= to || breakage.ServeUnchecked {
		return nil
	}
	end, err := v.check(from, to, mode)
	if err == nil {
		v.segment.trust(from, end)
	}
	return err
}

// acquireChecked acquires a view for a copy of the whole segment. The copy gets new indexes and neighbours, with which
// a wrong offset could no longer be found.
func (v *segmentView) acquireChecked() error {
	return v.withIndexes(func() error {
		if err := v.acquire(); err != nil {
			return err
		}
		err := v.checkRested(0, v.size, checkMode{background: true})
		if err != nil {
			v.release()
		}
		return err
	})
}

// check verifies the batches that start at the positions [from, to), and returns where they end. A checksum covers
// neither the base offset nor the leader epoch, so these must fit the next batch, the index and the segment's end.
func (v *segmentView) check(from, to int64, mode checkMode) (end int64, err error) {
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
	order := v.order()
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
		if position == from && from > 0 && !mode.widened && order.contradicts(order.previous) {
			before, _ := findPosition(v.offsets, from-1)
			mode.widened = true
			return v.check(int64(before.position), to, mode)
		}
		if position >= to {
			return position, nil
		}
		own := offsetEntry{relative: v.segment.relative(header.LastOffset()), position: int32(position)}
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
	size, endOffset int64          // of the segment
	epochs          epochs.History // of the log; nil if they are not compared

	nextOffset int64
	previous   epochs.Start // the leader epoch and base offset of the previous batch
	begun      bool
}

func (v *segmentView) order() batchOrder {
	return batchOrder{size: v.size, endOffset: v.endOffset, epochs: v.epochs, nextOffset: v.segment.baseOffset}
}

func (o *batchOrder) add(header record.Batch, position int64) error {
	batch := epochs.Start{Epoch: header.LeaderEpoch(), StartOffset: header.BaseOffset()}
	next, isLast := header.NextOffset(), position+int64(header.Size()) == o.size
	switch {
	case batch.StartOffset < o.nextOffset:
		return fmt.Errorf("offset %d after %d", batch.StartOffset, o.nextOffset)
	case next > o.endOffset || isLast && next != o.endOffset:
		return fmt.Errorf("the batch ends at offset %d, and the segment at %d", next, o.endOffset)
	case o.begun && batch.Epoch < o.previous.Epoch:
		return fmt.Errorf("leader epoch %d after %d", batch.Epoch, o.previous.Epoch)
	// Neighbours with the same epoch confirm each other, whatever the epoch file says.
	case o.begun && batch.Epoch > o.previous.Epoch && (o.contradicts(batch) || o.contradicts(o.previous)),
		position == 0 && isLast && o.contradicts(batch):
		return fmt.Errorf("the leader epochs at offset %d do not match %s", batch.StartOffset, epochFileName)
	}
	o.nextOffset, o.previous, o.begun = next, batch, true
	return nil
}

func (o *batchOrder) contradicts(batch epochs.Start) bool {
	known := o.epochs.At(batch.StartOffset)
	return known != kafka.NoLeaderEpoch && known != batch.Epoch
}

// endOfSearch returns the position up to which a search has relied on the batches. err is that of the search.
func (v *segmentView) endOfSearch(last batchPlace, err error) (int64, error) {
	if err == io.EOF {
		return v.size, nil
	}
	return last.end(), err
}

// checkSize compares the size of a sealed segment's file with the one that the log remembers.
func (s *segment) checkSize(size int64) error {
	if size == s.state.Size {
		return nil
	}
	return &CorruptError{
		File: s.path(logSuffix), Position: min(size, s.state.Size),
		Err: fmt.Errorf("it has %d bytes, expected %d", size, s.state.Size),
	}
}

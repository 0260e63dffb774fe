package storage

import (
	"bytes"
	"context"
	"runtime/debug"

	"github.com/firnlog/firn/internal/vfs"
)

// scrubStep is how many bytes a scrub checks at a time. It releases the file between steps, so that deleting the
// segment frees its disk space.
const scrubStep = headerBlockBytes

// scrub checks a sealed segment for corruption, and rebuilds its indexes if they are wrong. Before reading each chunk
// it calls pause with the chunk's size, for rate limiting.
func (v *segmentView) scrub(ctx context.Context, pause func(bytes int64)) error {
	s := v.segment
	known := s.damage.Load()
	if err := v.checkFiles(); err != nil {
		return err
	}
	mode := checkMode{background: true}
	if v.headers.unknown {
		mode.first = &firstScrub{endOffset: s.baseOffset}
	}
	for position := int64(0); position < v.size; {
		to := min((position/scrubStep+1)*scrubStep, v.size)
		pause(to - position)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		err := v.whileOpen(func() error {
			end, err := v.checkOnDisk(position, to, mode)
			if err == nil {
				position = end
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	s.unreadableSince.Store(0)
	if known != nil && s.damage.CompareAndSwap(known, nil) {
		s.env.logger.Info("a corrupt segment is intact again", "segment", s.path(logSuffix))
	}
	return v.whileOpen(func() error {
		if saved := s.checked.Load(); saved != nil && saved.Size == v.size {
			s.noteChecked(saved.IndexCRC, saved.Headers)
		} else if mode.first != nil && v.maps != nil {
			return v.adopt(mode.first)
		}
		return nil
	})
}

func (v *segmentView) whileOpen(do func() error) error {
	return v.withIndexes(func() error {
		if err := v.open(); err != nil {
			return err
		}
		defer v.release()
		return do()
	})
}

// checkFiles checks the size of the segment's file and the validity of its index files. It accesses them by name,
// because an open file or a map would not reveal their removal.
func (v *segmentView) checkFiles() error {
	s := v.segment
	defer s.log.holdSegments()() // wait for any rewrite: its segment is in service before the files have their final names
	if !s.log.has(s) {
		return errSegmentRemoved
	}
	info, err := s.env.fs.Stat(s.path(logSuffix))
	if err != nil {
		return err
	}
	if v.maps != nil {
		if maps, err := s.mapIndexes(); err == nil {
			_ = maps.Close() // the maps are read-only, so nothing can be lost
		} else if !vfs.Shortage(err) {
			v.distrustIndexes()
		}
	}
	return s.checkSize(info.Size())
}

// checkOnDisk is like check, but evicts the range from the page cache before and after, so that it reads the disk.
// Recently written or checked bytes are not evicted, because consumers need those in memory.
func (v *segmentView) checkOnDisk(from, to int64, mode checkMode) (end int64, err error) {
	if first, last := v.segment.untrusted(from, to); first < last {
		vfs.Evict(v.file, first, last-first)
		defer vfs.Evict(v.file, first, last-first)
	}
	if _, end, err = v.check(from, to, mode); err == nil {
		v.segment.env.metrics.scrubbedBytes.Add(float64(end - from))
	}
	return end, err
}

// firstScrub accumulates the headerSums of a segment during its first scrub. It is used for segments that have
// no checkState.
type firstScrub struct {
	headers     headerSums
	endOffset   int64
	timeEntries int // number of time index entries verified so far
}

func (f *firstScrub) add(v *segmentView, batch noted, position int64) {
	f.headers.add(batch, position, f.endOffset)
	f.endOffset = batch.lastOffset + 1
	own := timeEntry{timestamp: batch.maxTimestamp, relative: v.segment.relative(batch.lastOffset)}
	if f.timeEntries < len(v.times)/timeEntrySize && timeEntryAt(v.times, f.timeEntries) == own {
		f.timeEntries++
	}
}

// adopt records the first checkState of a segment that has none. It returns errIndexMismatch if the indexes
// do not match the batches.
func (v *segmentView) adopt(found *firstScrub) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer recoverFault(&err)
	rebuilt := v.segment.afresh()
	if err := v.segment.findAborted(rebuilt); err != nil {
		return err
	}
	if found.timeEntries != len(v.times)/timeEntrySize || !bytes.Equal(rebuilt.indexes.aborted, v.aborted) {
		return errIndexMismatch
	}
	crc, err := indexCRC(v.offsets, v.times, v.aborted)
	if err == nil {
		v.segment.noteChecked(crc, found.headers)
	}
	return err
}

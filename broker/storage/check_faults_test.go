package storage

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/vfs"
)

// agingFS can make the first segment unreadable, and run a function before a rewritten segment gets its name.
type agingFS struct {
	vfs.FS
	badSector  atomic.Bool
	beforeSwap func()
}

type agingFile struct {
	vfs.File
	fs *agingFS
}

func (f *agingFS) Open(name string) (vfs.File, error) {
	file, err := f.FS.Open(name)
	if err != nil || !strings.HasSuffix(name, "00000"+logSuffix) {
		return file, err
	}
	return agingFile{file, f}, nil
}

func (f *agingFS) Rename(from, to string) error {
	if f.beforeSwap != nil && strings.HasSuffix(from, logSuffix+cleanedSuffix) {
		f.beforeSwap()
	}
	return f.FS.Rename(from, to)
}

func (f agingFile) ReadAt(p []byte, position int64) (int, error) {
	if f.fs.badSector.Load() {
		return 0, syscall.EIO
	}
	return f.File.ReadAt(p, position)
}

func (r *resting) restartAging() *agingFS {
	aging := &agingFS{FS: r.fs}
	r.fs = aging
	r.restart()
	return aging
}

// compactTo replaces the sealed segment with some of its batches.
func (r *resting) compactTo(kept ...int) {
	rewrite, err := r.Rewrite(0, 12)
	r.must(err)
	defer rewrite.Abort()
	for _, i := range kept {
		r.must(rewrite.Append(r.batches[i]))
	}
	r.must(rewrite.Commit())
}

// upgradeWithFlip starts on a segment without an index checksum, as 0.5 leaves it, after flipping a bit of an index.
func (r *resting) upgradeWithFlip(s *segment, suffix string, bit int) {
	r.must(r.manager.Close())
	r.must(r.store.Delete(r.keys.at(checkKind, s.baseOffset)))
	if !r.flip(s.path(suffix), bit) {
		r.t.Fatalf("%s has no bit %d", s.path(suffix), bit)
	}
	r.manager = nil
	r.restart()
}

func TestScrubDuringTheSwapOfACompactionFindsNoDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newResting(t)
		aging, done := r.restartAging(), make(chan struct{})
		c := NewScrubber(r.manager, 0)
		aging.beforeSwap = func() {
			c.Request()
			go func() {
				defer close(done)
				r.scrubFor(c, time.Minute)
			}()
			synctest.Wait()
		}
		r.compactTo(0, 5)
		<-done
		if err := r.Damage(); err != nil || c.Status().Failed > 0 {
			t.Errorf("an intact log has %d findings: %v", c.Status().Failed, err)
		}
	})
}

func TestCheckCountsALastingReadErrorAsDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newResting(t)
		r.restartAging().badSector.Store(true)
		c := NewScrubber(r.manager, scrubWeek)
		for range 60 {
			if _, err := r.read(ReadRequest{}); err == nil {
				t.Fatal("the bad sector was read")
			}
			r.scrubFor(c, time.Minute)
		}
		if r.Damage() == nil && r.Err() == nil {
			t.Error("reads have failed for an hour, and the log counts as healthy")
		}
	})
}

func TestCheckServesIntactBatchesDespiteAFlippedBitInTheEpochFile(t *testing.T) {
	r := newResting(t)
	name := r.partitionDir().file(epochFileName)
	data, err := vfs.ReadFile(r.fs, name)
	r.must(err)
	r.flip(name, 8*(len(data)-2)) // the second epoch starts at 7 instead of 6
	r.restart()
	if got, err := r.read(ReadRequest{MaxBytes: 1 << 20}); !bytes.Equal(got, slices.Concat(r.batches[:6]...)) {
		t.Errorf("the intact segment is not served: %v", err)
	}
}

func TestCheckServesNoFlippedOffsetOfACompactedSegment(t *testing.T) {
	r := newResting(t)
	r.compactTo(0, 2, 5)
	r.flip(r.first(logSuffix), 8*(len(r.batches[0])+7)) // base offset 4 becomes 5
	r.restart()
	if got, err := r.read(ReadRequest{Offset: 4}); err == nil && !bytes.Equal(got, r.batches[2]) {
		t.Errorf("the batch of offset 4 is served at offset %d", record.Batch(got).BaseOffset())
	}
}

func TestScrubRebuildsAWrongTransactionIndexOfAnEarlierRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newResting(t)
		producer := func(o *record.BuilderOptions) { o.ProducerID, o.ProducerEpoch, o.BaseSequence = 7, 0, 0 }
		appendTransactional(t, r.Log, inTransaction(batchOf(2, 2000, producer)), 6)
		appendTransactional(t, r.Log, record.NewEndMarker(7, 0, 2010, record.EndMarker{}), 6)
		r.must(r.Roll())
		r.upgradeWithFlip(r.segments[1], txnIndexSuffix, 8*9) // in the producer id
		r.scrubFor(NewScrubber(r.manager, scrubWeek), scrubWeek)
		if got, err := r.AbortedTransactions(12, 17); !slices.Equal(got, []AbortedTransaction{{7, 14, 16, 17}}) {
			t.Errorf("after a scrub, the aborted transactions are %v: %v", got, err)
		}
	})
}

func TestCheckRebuildsAWrongIndexOfAnEarlierReleasesActiveSegment(t *testing.T) {
	r := newResting(t)
	for range 5 {
		appendBatch(t, r.Log, batchOf(2, 2000), 6, 1)
	}
	want := readAll(t, r.Log, 12)
	r.upgradeWithFlip(r.segments[1], offsetIndexSuffix, 3*8)
	r.must(r.Roll())
	r.restart()
	if got, err := r.read(ReadRequest{Offset: 12, MaxBytes: 1 << 20}); !bytes.Equal(got, want) {
		t.Errorf("the intact segment is not served: %v", err)
	}
}

func TestCheckOfALargeSegmentWithGapsCoversOnlyTheBlocksOfTheRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newResting(t)
		var offsets []int64
		for r.Size() < 2*headerBlockBytes+1<<20 {
			for _, records := range []int{20_000, 1, 1} { // the last one has no index entry
				info, err := tryAppendWith(r.Log, batchOf(records, 1), AppendOptions{LeaderEpoch: 6, Ceiling: r.EndOffset() + 5})
				r.must(err)
				offsets = append(offsets, info.BaseOffset)
			}
		}
		r.must(r.Roll())
		r.restart()
		written := r.segments[1].headers
		r.must(r.store.Delete(r.keys.at(checkKind, 12)))
		r.restart()
		r.scrubFor(NewScrubber(r.manager, scrubWeek), time.Hour)
		r.restart()
		if len(written.marks) != 2 || !reflect.DeepEqual(r.segments[1].headers, written) {
			t.Fatalf("the scrub finds %+v instead of %+v", r.segments[1].headers, written)
		}
		middle := offsets[len(offsets)/3*2/3*3+2]
		read, err := r.Read(ReadRequest{Offset: middle, AtLeastOne: true, UpTo: r.EndOffset()})
		r.must(err)
		r.flip(r.segments[1].path(logSuffix), 8*int(read.Region.Position()+7))
		read.Region.Release()
		r.restart()
		for _, offset := range []int64{offsets[0], middle, offsets[len(offsets)-1]} {
			if _, err := r.read(ReadRequest{Offset: offset}); (err != nil) != (offset == middle) {
				t.Errorf("offset %d is flipped; the read of %d: %v", middle, offset, err)
			}
		}
	})
}

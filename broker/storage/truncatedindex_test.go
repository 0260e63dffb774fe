package storage

import (
	"errors"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/vfs"
)

const mappedTransactions = 1000

// withMappedIndexes returns a log whose sealed segment has aborted transactions, and indexes of several mapped pages.
func withMappedIndexes(t *testing.T, fsys vfs.FS) *Log {
	t.Helper()
	d := &disk{fs: fsys, store: newMemoryStore()}
	m, l := d.open(t, Config{SegmentBytes: 1 << 30}, func(o *ManagerOptions) { o.Dirs = []Directory{{Path: t.TempDir()}} })
	t.Cleanup(func() {
		if err := m.Close(); err != nil && l.dir().err() == nil {
			t.Error(err)
		}
	})
	l.Follow(0)
	var batches []byte
	for i := range int64(mappedTransactions) {
		data := batchOf(1, 1000+i, func(o *record.BuilderOptions) {
			o.ProducerID, o.ProducerEpoch, o.BaseSequence, o.Transactional = 7, 0, int32(i), true
		})
		for j, batch := range []record.Batch{data, record.NewEndMarker(7, 0, 1000+i, record.EndMarker{Type: record.Abort})} {
			batch.SetBaseOffset(2*i + int64(j))
			batch.SetLeaderEpoch(0)
			batches = append(batches, batch...)
		}
	}
	_, err := l.AppendFetched(0, batches)
	if err := errors.Join(err, l.Roll(), l.Flush()); err != nil {
		t.Fatal(err)
	}
	if !readsLateOffset(l) {
		t.Fatal("the first read failed")
	}
	return l
}

func readsLateOffset(l *Log) bool {
	result, err := l.Read(ReadRequest{Offset: 1900, MaxBytes: 100, AtLeastOne: true, UpTo: 2000})
	result.Region.Release()
	return err == nil && result.FirstOffset == 1900
}

// Beyond the end of a truncated file a map faults, and in the rest of its last page it reads as zeros.
func TestAnIndexThatIsTruncatedWhileMappedIsRebuilt(t *testing.T) {
	findsTime := func(l *Log) bool {
		found, _, err := l.OffsetForTimestamp(1950, 2000)
		return err == nil && found.Offset == 1900
	}
	listsAborted := func(l *Log) bool {
		aborted, err := l.AbortedTransactions(0, 2000)
		return err == nil && len(aborted) == mappedTransactions && aborted[mappedTransactions-1].LastOffset == 1999
	}
	uploadsOnRetry := func(l *Log) bool {
		files, err := l.SegmentFiles(0)
		if err != nil {
			files, err = l.SegmentFiles(0)
		}
		files.Data.Release()
		return err == nil && len(files.OffsetIndex) > 0
	}
	for name, c := range map[string]struct {
		suffix string
		size   int64
		works  func(*Log) bool
	}{
		"offsets":               {offsetIndexSuffix, 0, readsLateOffset},
		"times":                 {timeIndexSuffix, 0, findsTime},
		"transactions":          {txnIndexSuffix, 0, listsAborted},
		"the last transactions": {txnIndexSuffix, (mappedTransactions - 2) * txnEntrySize, listsAborted},
		"an upload":             {offsetIndexSuffix, 0, uploadsOnRetry},
	} {
		t.Run(name, func(t *testing.T) {
			l := withMappedIndexes(t, vfs.OS())
			if err := os.Truncate(segmentPath(l.partitionDir().path(), 0, c.suffix), c.size); err != nil {
				t.Fatal(err)
			}
			if !c.works(l) || l.dir().err() != nil {
				t.Errorf("the lookup failed, or the directory is offline: %v", l.dir().err())
			}
		})
	}
}

// A disk that fails causes the same fault as a truncated file. The rebuild tells them apart.
func TestAFaultInAMapOnAFailingDiskTakesTheDirectoryOffline(t *testing.T) {
	var failing atomic.Bool
	l := withMappedIndexes(t, vfs.NewFaulty(vfs.OS(), func(op vfs.Op) error {
		if failing.Load() && strings.Contains(op.String(), offsetIndexSuffix) {
			return syscall.EIO
		}
		return nil
	}))
	failing.Store(true)
	l.segments[0].maps.Load().value.offsets = truncatedMapping(t)
	if readsLateOffset(l) || l.dir().err() == nil {
		t.Error("the directory is online")
	}
}

// truncatedMapping returns a map that faults. A file system that injects faults copies files instead of mapping them.
func truncatedMapping(t *testing.T) *vfs.Mapping {
	t.Helper()
	name := t.TempDir() + "/index"
	if err := os.WriteFile(name, make([]byte, 4096), 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := vfs.OS().Open(name)
	if err != nil {
		t.Fatal(err)
	}
	mapping, err := vfs.Map(file, 4096)
	if err := errors.Join(err, file.Close(), os.Truncate(name, 0)); err != nil {
		t.Fatal(err)
	}
	return mapping
}

// Each rebuild writes the same temporary file, so that only one of two concurrent rebuilds could rename it.
func TestAnIndexThatTwoReadersNeedIsRebuiltOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newResting(t)
		var renames atomic.Int32
		r.fs = vfs.NewFaulty(r.fs, func(op vfs.Op) error {
			if op.Kind == vfs.OpRename && strings.HasSuffix(op.Name, offsetIndexSuffix+vfs.TempSuffix) {
				renames.Add(1)
			}
			if op.Kind == vfs.OpRename || op.Kind == vfs.OpSyncDir {
				time.Sleep(time.Second)
			}
			return nil
		})
		r.restart()
		r.must(r.fs.Remove(r.first(offsetIndexSuffix)))
		var readers sync.WaitGroup
		for range 2 {
			readers.Go(func() {
				if _, err := r.read(ReadRequest{Offset: 8}); err != nil {
					t.Error(err)
				}
			})
			synctest.Wait()
		}
		readers.Wait()
		if err := r.Damage(); err != nil || renames.Load() != 1 {
			t.Errorf("the index was rebuilt %d times, and the damage is: %v", renames.Load(), err)
		}
	})
}

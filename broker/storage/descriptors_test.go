package storage

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// lacking is a disk on which two of three operations fail for a reason that passes: those that need what is lacking.
// What is open can be synced.
func lacking(files vfs.FS, reason error, on *atomic.Bool) vfs.FS {
	opens := []vfs.Kind{vfs.OpCreate, vfs.OpOpen, vfs.OpList, vfs.OpSyncDir}
	needs := map[error][]vfs.Kind{
		syscall.EMFILE: opens, syscall.ENFILE: opens, syscall.ENOMEM: append([]vfs.Kind{vfs.OpWrite}, opens...),
		syscall.ENOSPC: {vfs.OpCreate, vfs.OpWrite}, syscall.EDQUOT: {vfs.OpCreate, vfs.OpWrite},
	}[reason]
	var count atomic.Int64
	return vfs.NewFaulty(files, func(op vfs.Op) error {
		if !on.Load() || !slices.Contains(needs, op.Kind) {
			return nil
		}
		if count.Add(1)%3 == 0 {
			return nil
		}
		return reason
	})
}

// A lack of descriptors, of memory or of room says nothing about the disk: what cannot be done is refused or done later,
// and no log goes offline, let alone a whole directory.
func TestWhatIsLackingForAWhileTakesNothingOffline(t *testing.T) {
	for _, reason := range []error{syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.ENOSPC, syscall.EDQUOT} {
		t.Run(reason.Error(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var on atomic.Bool
				d := newDisk()
				d.fs = lacking(d.fs, reason, &on)
				config := Config{SegmentBytes: 700, IndexIntervalBytes: 100}
				m, l := d.open(t, config, func(o *ManagerOptions) { o.MaxOpenFiles, o.MaxOpenIndexes = 2, 2 })
				stop := runManager(t, m)
				on.Store(true)
				var want []byte
				rejected := 0
				for i := range 200 {
					batch := batchOf(3, int64(1000+10*i))
					if _, err := tryAppend(l, batch, 1, int64(1000+i)); err == nil {
						want = append(want, batch...)
					} else {
						rejected++
						if kafka.CodeOf(err) != kafka.KafkaStorageError {
							t.Fatal(err)
						}
					}
					if i%20 == 19 && len(l.Segments()) > 2 {
						_, err := rewriteKeeping(t, l, 2, func(record.Batch) bool { return true })
						if err != nil && !errors.Is(err, ErrSegmentsChanged) && kafka.CodeOf(err) != kafka.KafkaStorageError {
							t.Fatal(err)
						}
					}
					if err := l.Err(); err != nil {
						t.Fatalf("after %d batches: %v", i, err)
					}
					time.Sleep(11 * time.Millisecond)
				}
				on.Store(false)
				time.Sleep(2 * time.Second) // it is flushed without anybody asking
				if l.FlushedOffset() != l.EndOffset() {
					t.Errorf("flushed up to %d of %d", l.FlushedOffset(), l.EndOffset())
				}
				if got := readAll(t, l, 0); !bytes.Equal(got, want) {
					t.Errorf("read %d bytes instead of %d", len(got), len(want))
				}
				if vfs.Full(reason) && rejected == 0 {
					t.Error("nothing was refused: the test does not lack anything")
				}
				stop()
				again, result := d.start(t, config)
				if len(result.Offline) > 0 || !result.Clean {
					t.Errorf("after a restart: %+v", result)
				}
				if err := again.Close(); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// The last descriptors are for what has begun: a segment that nobody has open yet is not opened for a reader then.
func TestTheLastDescriptorsAreKeptForFlushes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk()
		m, l := d.open(t, Config{SegmentBytes: 700})
		for i := range 20 {
			appendBatch(t, l, batchOf(3, int64(1000+10*i)), 1, 1000)
		}
		if err := l.Flush(); err != nil {
			t.Fatal(err)
		}
		l.env.files.closeIdle()
		l.env.fewDescriptors = func() error { return vfs.ErrFewDescriptors }
		began := time.Now()
		_, err := l.Read(ReadRequest{MaxBytes: 1, AtLeastOne: true, UpTo: 60})
		if took := time.Since(began); !vfs.Shortage(err) || took < shortageTimeout || took > 2*shortageTimeout {
			t.Errorf("read without descriptors: %v after %v", err, took)
		}
		if _, err := l.ReadResident(ReadRequest{MaxBytes: 1, AtLeastOne: true, UpTo: 60}); err != vfs.ErrNotResident {
			t.Errorf("read without descriptors or patience: %v", err)
		}
		if err := l.Err(); err != nil {
			t.Error(err)
		}
		l.env.fewDescriptors = func() error { return nil }
		if got := readAll(t, l, 0); len(got) == 0 {
			t.Error("nothing is read once there are descriptors again")
		}
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	})
}

// Retention makes room on a full disk. A segment that was sealed last, and cannot get its indexes for want of room, does
// not keep the older ones there.
func TestAFullDiskIsGivenRoomByRetention(t *testing.T) {
	full := false
	d := &disk{store: newMemoryStore(), fs: vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op) error {
		if full && op.Kind == vfs.OpCreate && strings.HasSuffix(op.Name, offsetIndexSuffix) {
			return syscall.ENOSPC
		}
		return nil
	})}
	m, l := d.open(t, Config{})
	seal := func() {
		appendBatch(t, l, batchOf(3, 1000), 1, 1000)
		if err := l.Roll(); err != nil {
			t.Fatal(err)
		}
	}
	seal()
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
	full = true
	seal()
	if removed, err := l.MoveLocalStart(6, "test"); removed != 1 || err != nil {
		t.Errorf("on a full disk %d segments were removed: %v", removed, err)
	}
	full = false
	if removed, err := l.MoveLocalStart(6, "test"); removed != 1 || err != nil {
		t.Errorf("then %d segments were removed: %v", removed, err)
	}
	if err := m.Close(); err != nil {
		t.Error(err)
	}
}

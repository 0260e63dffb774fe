package state

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// troubled is a database whose tables cannot be written as long as on is set.
type troubled struct {
	*DB
	reason error
	on     atomic.Bool
	tries  atomic.Int64
	fatal  atomic.Int64
	log    bytes.Buffer // of handlers, one line at a time
}

func openTroubled(t *testing.T, reason error) *troubled {
	t.Helper()
	d := &troubled{reason: reason}
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if d.on.Load() && op.Kind == errorfs.OpCreate && len(op.Path) > 4 && op.Path[len(op.Path)-4:] == tableSuffix {
			d.tries.Add(1)
			return reason
		}
		return nil
	}))
	db, err := Open(Options{
		FS: fs, Dir: "state", Logger: slog.New(slog.NewTextHandler(&d.log, &slog.HandlerOptions{Level: slog.LevelWarn})),
		OnFatal: func(error) { d.fatal.Add(1) },
	})
	if err != nil {
		t.Fatal(err)
	}
	d.DB = db
	return d
}

// fill commits more than fits into memory.
func (d *troubled) fill() error {
	value := make([]byte, 256<<10)
	for i := range 200 {
		batch := d.NewBatch()
		batch.Set(SpaceStorage, fmt.Append(nil, i), value)
		err := batch.Commit(Unsynced)
		batch.Close()
		if err != nil {
			return err
		}
	}
	return nil
}

// A flush that cannot be done is tried again without haste, the log has a line a minute, and whoever asks is told. Once it
// can be done, the commits that waited go on.
func TestAFlushThatCannotBeDone(t *testing.T) {
	for _, reason := range []error{syscall.EMFILE, syscall.ENOSPC, syscall.EDQUOT} {
		t.Run(reason.Error(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := openTroubled(t, reason)
				d.on.Store(true)
				filled := make(chan error, 1)
				go func() { filled <- d.fill() }()
				time.Sleep(2 * time.Second)
				if err := d.Trouble(); err != nil {
					t.Errorf("told of what may pass at once: %v", err)
				}
				const minutes = 5
				time.Sleep(minutes*time.Minute - 10*time.Second)
				synctest.Wait()
				select {
				case err := <-filled:
					t.Errorf("more is committed than memory holds: %v", err)
				default:
				}
				if err := d.Trouble(); err == nil {
					t.Error("nobody is told")
				}
				if tries := d.tries.Load(); tries < 60 || tries > minutes*60+20 {
					t.Errorf("%d attempts in %d minutes", tries, minutes)
				}
				if lines := bytes.Count(d.log.Bytes(), []byte("failed to flush")); lines != minutes {
					t.Errorf("%d lines in %d minutes:\n%s", lines, minutes, d.log.Bytes())
				}
				d.on.Store(false)
				if err := <-filled; err != nil {
					t.Errorf("the commits that waited: %v", err)
				}
				time.Sleep(2 * time.Second)
				if err := d.Trouble(); err != nil || d.fatal.Load() > 0 {
					t.Errorf("it is over, and still: %v, %d", err, d.fatal.Load())
				}
				closeDB(t, d.DB)
			})
		})
	}
}

// A disk that fails under the metadata is the end of the node, as there is no other.
func TestAFlushOnADiskThatFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := openTroubled(t, syscall.EIO)
		d.on.Store(true)
		if err := d.fill(); err == nil {
			t.Error("everything is committed")
		}
		if d.fatal.Load() == 0 {
			t.Error("the node is not told")
		}
		d.on.Store(false)
		if err := d.Close(); err == nil {
			t.Error("closing says that all is well")
		}
	})
}

// Without the test write, Open never returns.
func TestOpenFailsOnADiskThatCannotBeWritten(t *testing.T) {
	for _, failing := range []errorfs.OpKind{errorfs.OpFileWrite, errorfs.OpFileSync} {
		options := Options{FS: vfs.NewMem(), Dir: "state", Logger: slog.New(slog.DiscardHandler)}
		db, err := Open(options)
		if err != nil {
			t.Fatal(err)
		}
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
		options.FS = errorfs.Wrap(options.FS, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == failing {
				return syscall.EIO
			}
			return nil
		}))
		if _, err := Open(options); !errors.Is(err, syscall.EIO) {
			t.Errorf("operation %d fails, and Open returns %v", failing, err)
		}
	}
}

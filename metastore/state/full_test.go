package state

import (
	"bytes"
	"errors"
	"io/fs"
	"log/slog"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// filledFS is a disk that another program keeps full: removing the ballast frees nothing. A write that fails has
// written a part of its bytes.
type filledFS struct {
	vfs.FS
	full   atomic.Bool
	reason error
}

type filledFile struct {
	vfs.File
	disk *filledFS
}

func (d *filledFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if d.full.Load() {
		return nil, &fs.PathError{Op: "create", Path: name, Err: d.reason}
	}
	file, err := d.FS.Create(name, category)
	return filledFile{file, d}, err
}

func (f filledFile) Write(p []byte) (int, error) {
	if !f.disk.full.Load() {
		return f.File.Write(p)
	}
	n, _ := f.File.Write(p[:min(1, len(p))])
	return n, &fs.PathError{Op: "write", Err: f.disk.reason}
}

func TestACommitWaitsUntilAFullDiskHasSpace(t *testing.T) {
	for _, reason := range []error{syscall.ENOSPC, syscall.EDQUOT} {
		t.Run(reason.Error(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { outliveFullDisk(t, reason) })
		})
	}
}

func outliveFullDisk(t *testing.T, reason error) {
	mem, logger := vfs.NewCrashableMem(), slog.New(slog.DiscardHandler)
	disk := &filledFS{FS: mem, reason: reason}
	db, err := Open(Options{
		FS: NewBallast(disk, "ballast", 1<<20, logger, nil).FS(), Dir: "state", Logger: logger,
		OnFatal: func(err error) { t.Errorf("the node is told to stop: %v", err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	value := bytes.Repeat([]byte("0123456789"), 1000)
	disk.full.Store(true)
	committed := make(chan error, 1)
	go func() {
		batch := db.NewBatch()
		defer batch.Close()
		batch.Set(SpaceStorage, []byte("key"), value)
		committed <- batch.Commit(Synced)
	}()
	time.Sleep(45 * time.Second)
	if len(committed) > 0 || !errors.Is(db.Trouble(), syscall.ENOSPC) {
		t.Errorf("on a full disk %d commits have returned, and the database reports %v", len(committed), db.Trouble())
	}
	disk.full.Store(false)
	if err := errors.Join(<-committed, db.Trouble()); err != nil {
		t.Errorf("when there is space: %v", err)
	}
	crashed := mem.CrashClone(vfs.CrashCloneCfg{})
	_ = db.Close()
	if db, err = Open(Options{FS: crashed, Dir: "state", Logger: logger}); err != nil {
		t.Fatal(err)
	}
	defer closeDB(t, db)
	if got, err := db.Space(SpaceStorage).Get([]byte("key")); err != nil || !bytes.Equal(got, value) {
		t.Errorf("after a power loss the value has %d bytes: %v", len(got), err)
	}
}

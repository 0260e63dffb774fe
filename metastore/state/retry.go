package state

import (
	"strings"
	"sync/atomic"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/internal/vfs"
)

// retryingFS is a database's file system, with retries. It waits when file descriptors or memory run out, because
// Pebble would otherwise panic on failing to create a write-ahead log, or retry a flush in a busy loop. After a
// failure, it backs off before creating the next SSTable. On a full disk, writes to files other than SSTables wait for
// space, because Pebble cannot retry them.
type retryingFS struct {
	pebblevfs.FS
	trouble *trouble
	opened  atomic.Bool // the database is open
}

// tableSuffix is the file name extension of SSTables.
const tableSuffix = ".sst"

// retry repeats an operation for as long as it fails with a transient error.
func (p *retryingFS) retry(transient func(error) bool, operation func() error) error {
	for waited := false; ; waited = true {
		err := operation()
		if err == nil || !transient(err) {
			if waited {
				p.trouble.passed()
			}
			return err
		}
		p.trouble.failed(err)
		p.trouble.pause()
	}
}

func openWithRetry(p *retryingFS, open func() (pebblevfs.File, error)) (file pebblevfs.File, err error) {
	err = p.retry(func(err error) bool { return vfs.Shortage(err) || p.waitsForSpace(err) }, func() error {
		file, err = open()
		return err
	})
	return file, err
}

// Create implements vfs.FS.
func (p *retryingFS) Create(name string, category pebblevfs.DiskWriteCategory) (file pebblevfs.File, err error) {
	if !strings.HasSuffix(name, tableSuffix) {
		return p.wrapFile(openWithRetry(p, func() (pebblevfs.File, error) { return p.FS.Create(name, category) }))
	}
	p.trouble.pause()
	err = p.retry(vfs.Shortage, func() error {
		file, err = p.FS.Create(name, category)
		return err
	})
	return file, err
}

func (p *retryingFS) Open(name string, opts ...pebblevfs.OpenOption) (pebblevfs.File, error) {
	return openWithRetry(p, func() (pebblevfs.File, error) { return p.FS.Open(name, opts...) })
}

func (p *retryingFS) OpenReadWrite(
	name string, category pebblevfs.DiskWriteCategory, opts ...pebblevfs.OpenOption,
) (pebblevfs.File, error) {
	return openWithRetry(p, func() (pebblevfs.File, error) { return p.FS.OpenReadWrite(name, category, opts...) })
}

func (p *retryingFS) OpenDir(name string) (pebblevfs.File, error) {
	return openWithRetry(p, func() (pebblevfs.File, error) { return p.FS.OpenDir(name) })
}

func (p *retryingFS) ReuseForWrite(
	oldName, newName string, category pebblevfs.DiskWriteCategory,
) (pebblevfs.File, error) {
	return p.wrapFile(openWithRetry(p, func() (pebblevfs.File, error) {
		return p.FS.ReuseForWrite(oldName, newName, category)
	}))
}

func (p *retryingFS) Unwrap() pebblevfs.FS { return p.FS }

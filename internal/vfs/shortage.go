package vfs

import (
	"errors"
	"io"
	"io/fs"
	"time"

	"golang.org/x/sys/unix"

	"github.com/firnlog/firn/internal/retry"
)

// Shortage reports whether an operation failed for lack of file descriptors or memory, and can be retried. A failed
// sync never counts, because the kernel may have dropped the data.
func Shortage(err error) bool {
	return err != nil && (errors.Is(err, unix.EMFILE) || errors.Is(err, unix.ENFILE) || errors.Is(err, unix.ENOMEM)) &&
		!ofSync(err)
}

// Full reports whether an operation failed because the disk or a disk quota is full. As with Shortage, a failed sync
// never counts.
func Full(err error) bool {
	return err != nil && (errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT)) && !ofSync(err)
}

func ofSync(err error) bool {
	var failed *fs.PathError
	return errors.As(err, &failed) && (failed.Op == string(OpSync) || failed.Op == string(OpSyncData))
}

// Arguments for LeaveDescriptors. A value of n keeps 1/n of all file descriptors in reserve.
const (
	// ShareOfFiles applies to new connections on Kafka listeners, which must leave a quarter of the descriptors free for
	// files.
	ShareOfFiles = 4
	// ShareOfFlushes applies to new files, and to connections on a server.RetryingListener. They must leave an eighth of
	// the descriptors free for work in progress. That is mainly flushes, which must finish before other files can be
	// closed.
	ShareOfFlushes = 8
)

// ErrFewDescriptors is returned by LeaveDescriptors when only reserved file descriptors remain. It wraps EMFILE.
var ErrFewDescriptors error = &fs.PathError{
	Op: "open", Path: "one more file or connection", Err: unix.EMFILE,
}

// LeaveDescriptors returns ErrFewDescriptors if at most 1/share of the process's descriptors are free. It estimates the
// usage from the number of a new descriptor, since the kernel assigns the lowest free one.
func LeaveDescriptors(share int) error {
	next, err := unix.Open("/", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		if Shortage(err) {
			return ErrFewDescriptors
		}
		return nil // the usage is unknown
	}
	_ = unix.Close(next) // the descriptor was never used
	if limit := MaxDescriptors(); next >= limit-limit/share {
		return ErrFewDescriptors
	}
	return nil
}

const (
	minRetryDelay = 5 * time.Millisecond
	maxRetryDelay = 100 * time.Millisecond // short, because any completed flush can free descriptors
)

// NewRetrying returns a file system that retries an operation for as long as it fails with a Shortage, for work that
// cannot be left half done. After each failure it calls relieve, and backs off unless relieve reports that it closed a
// file. Stat, Space and operations on open files are not retried.
func NewRetrying(fsys FS, relieve func(shortage error) (closed bool)) FS {
	return &retryingFS{FS: fsys, relieve: relieve}
}

type retryingFS struct {
	FS
	relieve func(shortage error) (closed bool)
}

func patiently[T any](p *retryingFS, do func() (T, error)) (T, error) {
	backoff := retry.Backoff{Min: minRetryDelay, Max: maxRetryDelay}
	for {
		result, err := do()
		if !Shortage(err) {
			return result, err
		}
		if !p.relieve(err) {
			<-time.After(backoff.Next())
		}
	}
}

func (p *retryingFS) do(do func() error) error {
	_, err := patiently(p, func() (struct{}, error) { return struct{}{}, do() })
	return err
}

func (p *retryingFS) Create(name string) (File, error) {
	return patiently(p, func() (File, error) { return p.FS.Create(name) })
}

func (p *retryingFS) Open(name string) (File, error) {
	return patiently(p, func() (File, error) { return p.FS.Open(name) })
}

func (p *retryingFS) OpenReadWrite(name string) (File, error) {
	return patiently(p, func() (File, error) { return p.FS.OpenReadWrite(name) })
}

func (p *retryingFS) List(dir string) ([]string, error) {
	return patiently(p, func() ([]string, error) { return p.FS.List(dir) })
}

func (p *retryingFS) Lock(name string) (io.Closer, error) {
	return patiently(p, func() (io.Closer, error) { return p.FS.Lock(name) })
}

func (p *retryingFS) Remove(name string) error {
	return p.do(func() error { return p.FS.Remove(name) })
}

func (p *retryingFS) RemoveAll(name string) error {
	return p.do(func() error { return p.FS.RemoveAll(name) })
}

func (p *retryingFS) Rename(oldName, newName string) error {
	return p.do(func() error { return p.FS.Rename(oldName, newName) })
}

func (p *retryingFS) MkdirAll(dir string) error {
	return p.do(func() error { return p.FS.MkdirAll(dir) })
}

func (p *retryingFS) SyncDir(dir string) error {
	return p.do(func() error { return p.FS.SyncDir(dir) })
}

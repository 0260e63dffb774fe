package vfs

import (
	"errors"
	"io"
	"io/fs"
	"time"

	"golang.org/x/sys/unix"

	"github.com/firnlog/firn/internal/retry"
)

// Shortage reports whether an operation has failed for want of descriptors or of memory, in the process or in the whole
// system. Nothing is damaged then, nothing has happened, and the same may succeed a moment later. A sync that has
// failed is never one, whatever its reason: the system may have forgotten what it should have written.
func Shortage(err error) bool {
	return err != nil && (errors.Is(err, unix.EMFILE) || errors.Is(err, unix.ENFILE) || errors.Is(err, unix.ENOMEM)) &&
		!ofSync(err)
}

// Full reports whether an operation has failed because the disk is full, or what somebody may have of it. As with a
// Shortage, no sync is meant: what that could not write is lost.
func Full(err error) bool {
	return err != nil && (errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT)) && !ofSync(err)
}

func ofSync(err error) bool {
	var failed *fs.PathError
	return errors.As(err, &failed) && (failed.Op == string(OpSync) || failed.Op == string(OpSyncData))
}

// Shares of the descriptors that are left to others: one of so many.
const (
	// ShareOfFiles is what connections leave to files.
	ShareOfFiles = 4
	// ShareOfFlushes is what files that are opened for something new leave to what has begun and must end: flushes, above
	// all, which make that other files can be closed.
	ShareOfFlushes = 8
)

// ErrFewDescriptors is EMFILE before it happens: the descriptors that are left are for others.
var ErrFewDescriptors error = &fs.PathError{
	Op: "open", Path: "one more file or connection", Err: unix.EMFILE,
}

// LeaveDescriptors is ErrFewDescriptors if no more than one of share of all descriptors that the process may have is
// free. The system gives the lowest free one, so its number says how many are taken.
func LeaveDescriptors(share int) error {
	next, err := unix.Open("/", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		if Shortage(err) {
			return ErrFewDescriptors
		}
		return nil // it cannot be told
	}
	_ = unix.Close(next) // nothing was done with it
	if limit := MaxDescriptors(); next >= limit-limit/share {
		return ErrFewDescriptors
	}
	return nil
}

const (
	patienceMin = 5 * time.Millisecond
	patienceMax = 100 * time.Millisecond // descriptors come back with the next flush that is done
)

// NewPatient returns a file system whose operations wait out a Shortage in place of failing with it. It is for what has
// begun and cannot be left half done. relieve is told of each failure; if it has been able to close something, the
// operation is tried again at once. Operations on files that are open are not touched.
func NewPatient(fsys FS, relieve func(shortage error) (closed bool)) FS {
	return &patientFS{FS: fsys, relieve: relieve}
}

type patientFS struct {
	FS
	relieve func(shortage error) (closed bool)
}

func patiently[T any](p *patientFS, do func() (T, error)) (T, error) {
	backoff := retry.Backoff{Min: patienceMin, Max: patienceMax}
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

func (p *patientFS) do(do func() error) error {
	_, err := patiently(p, func() (struct{}, error) { return struct{}{}, do() })
	return err
}

func (p *patientFS) Create(name string) (File, error) {
	return patiently(p, func() (File, error) { return p.FS.Create(name) })
}

func (p *patientFS) Open(name string) (File, error) {
	return patiently(p, func() (File, error) { return p.FS.Open(name) })
}

func (p *patientFS) OpenReadWrite(name string) (File, error) {
	return patiently(p, func() (File, error) { return p.FS.OpenReadWrite(name) })
}

func (p *patientFS) List(dir string) ([]string, error) {
	return patiently(p, func() ([]string, error) { return p.FS.List(dir) })
}

func (p *patientFS) Lock(name string) (io.Closer, error) {
	return patiently(p, func() (io.Closer, error) { return p.FS.Lock(name) })
}

func (p *patientFS) Remove(name string) error { return p.do(func() error { return p.FS.Remove(name) }) }

func (p *patientFS) RemoveAll(name string) error {
	return p.do(func() error { return p.FS.RemoveAll(name) })
}

func (p *patientFS) Rename(oldName, newName string) error {
	return p.do(func() error { return p.FS.Rename(oldName, newName) })
}

func (p *patientFS) MkdirAll(dir string) error {
	return p.do(func() error { return p.FS.MkdirAll(dir) })
}

func (p *patientFS) SyncDir(dir string) error {
	return p.do(func() error { return p.FS.SyncDir(dir) })
}

package state

import (
	"errors"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// isFull reports whether an error says that the disk is full or a quota is used up.
func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// waitsForSpace reports whether an operation that failed is repeated until the disk has space. While the database is
// being opened it is not: the start fails with the error.
func (p *patientFS) waitsForSpace(err error) bool { return p.opened.Load() && isFull(err) }

// patientFile is a write-ahead log, a manifest or another file whose failed write Pebble cannot survive. A sync is not
// repeated: after one has failed, the kernel may have dropped the data.
type patientFile struct {
	vfs.File
	fs *patientFS
}

func (p *patientFS) patient(file vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return patientFile{File: file, fs: p}, nil
}

// Write implements vfs.File. On a full disk it waits, and continues behind the bytes that were written.
func (f patientFile) Write(data []byte) (written int, err error) {
	err = f.fs.retry(f.fs.waitsForSpace, func() error {
		n, err := f.File.Write(data[written:])
		written += n
		return err
	})
	return written, err
}

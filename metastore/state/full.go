package state

import (
	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/internal/vfs"
)

// waitsForSpace reports whether err means a full disk, so that the operation is retried until there is space. It is
// false while the database is being opened, so that startup fails with the error.
func (p *retryingFS) waitsForSpace(err error) bool { return p.opened.Load() && vfs.Full(err) }

// retryingFile is a file whose writes wait for space on a full disk. It wraps the write-ahead log, the manifest and
// other files for which Pebble treats a failed write as fatal. Syncs are not retried, because the kernel may have
// dropped the data after a failed sync.
type retryingFile struct {
	pebblevfs.File
	fs *retryingFS
}

func (p *retryingFS) wrapFile(file pebblevfs.File, err error) (pebblevfs.File, error) {
	if err != nil {
		return nil, err
	}
	return retryingFile{File: file, fs: p}, nil
}

// Write implements pebblevfs.File. On a full disk it waits for space, and then writes the remaining bytes.
func (f retryingFile) Write(data []byte) (written int, err error) {
	err = f.fs.retry(f.fs.waitsForSpace, func() error {
		n, err := f.File.Write(data[written:])
		written += n
		return err
	})
	return written, err
}

package spill

import (
	"fmt"
	"io"
	"path"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// File is a scratch file in Dir. It is created by the first write and unlinked at once, so it disappears when the
// process exits.
type File struct {
	FS  vfs.FS
	Dir string

	file vfs.File
	size int64
}

// Write appends data to the file, creating the file if necessary.
func (f *File) Write(data []byte) (n int, err error) {
	if f.file == nil {
		err = f.create()
	}
	if err == nil {
		n, err = f.file.WriteAt(data, f.size)
	}
	f.size += int64(n)
	if err != nil {
		return n, writeFailed(err)
	}
	return n, nil
}

func writeFailed(err error) error {
	return fmt.Errorf("write a scratch file: %w; choose another directory with --scratch", err)
}

func (f *File) create() error {
	name := path.Join(f.Dir, ".firn-export-"+kafka.NewUUID().Hex())
	file, err := f.FS.Create(name)
	if err != nil {
		return err
	}
	f.file = file
	return f.FS.Remove(name)
}

// ReadAt reads what Write has written.
func (f *File) ReadAt(dst []byte, position int64) (int, error) {
	if f.file == nil {
		return 0, io.EOF
	}
	return f.file.ReadAt(dst, position)
}

// Size returns the bytes written since the last Reset.
func (f *File) Size() int64 { return f.size }

// Reset makes the next Write start at the beginning of the file. It frees no disk space.
func (f *File) Reset() { f.size = 0 }

// Close frees the disk space. A later write creates a new file.
func (f *File) Close() {
	if f.file != nil {
		_ = f.file.Close() // nothing in it is needed any more
	}
	f.file, f.size = nil, 0
}

package vfs

import (
	"fmt"
	"io"
)

// Holder is a reference to the owner that keeps a region's file open, such as a log segment.
type Holder interface {
	// Release drops the reference. It is called once for each reference.
	Release()
}

// Region is a range of a file that a Holder keeps open, so that its bytes can be sent without loading them. It is a
// value and needs no allocation. All copies and slices share one reference. Release exactly one of them, once, and use
// none of them afterwards.
type Region struct {
	file     File
	position int64
	size     int64
	hold     Holder
}

// NewRegion returns the region [position, position+size) of file. It takes ownership of one reference to hold, which
// may be nil if the file is known to stay open.
func NewRegion(file File, position, size int64, hold Holder) Region {
	return Region{file: file, position: position, size: size, hold: hold}
}

// Size returns the region's length in bytes.
func (r Region) Size() int64 { return r.size }

// Position returns the byte offset of the region in its file.
func (r Region) Position() int64 { return r.position }

// File returns the region's file, or nil for the zero Region.
func (r Region) File() File { return r.file }

// ReadAt implements io.ReaderAt, with off relative to the start of the region. It returns io.EOF if the read extends
// beyond the region, and io.ErrUnexpectedEOF if the file ends before the region does.
func (r Region) ReadAt(p []byte, off int64) (int, error) {
	if off < 0 {
		return 0, fmt.Errorf("read region at %d: negative offset", off)
	}
	if off >= r.size {
		if len(p) == 0 {
			return 0, nil
		}
		return 0, io.EOF
	}
	want := int(min(int64(len(p)), r.size-off))
	n, err := r.file.ReadAt(p[:want], r.position+off)
	if n < want {
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return n, err
	}
	if want < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// Slice returns the part [offset, offset+size) of the region, which shares its reference. It panics if out of bounds.
func (r Region) Slice(offset, size int64) Region {
	if offset < 0 || size < 0 || offset > r.size-size {
		panic(fmt.Sprintf("vfs: slice [%d, %d) of a region of %d bytes", offset, offset+size, r.size))
	}
	return Region{file: r.file, position: r.position + offset, size: size, hold: r.hold}
}

// Unheld returns a copy of r whose Release does nothing. The caller remains responsible for releasing r.
func (r Region) Unheld() Region {
	r.hold = nil
	return r
}

// Release drops the Holder reference that r shares with all its copies and slices.
func (r Region) Release() {
	if r.hold != nil {
		r.hold.Release()
	}
}

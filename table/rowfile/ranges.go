package rowfile

import (
	"io"
	"os"
)

const (
	// Each read may be a request to a bucket, and the libraries ask for 4 KiB at a time. So this much is read at once from
	// a zip file, and from all columns of a Parquet row group together.
	zipReadAhead, groupReadAhead = 4 << 20, 16 << 20
)

// RandomAccess is an input that can be read by ranges, such as a bytes.Reader or an object in a bucket.
type RandomAccess interface {
	io.ReaderAt
	Size() int64
}

type localFile struct {
	*os.File
	size int64
}

// Size implements RandomAccess.
func (f localFile) Size() int64 { return f.size }

// OpenFile opens a local file for OpenDays.
func OpenFile(name string) (RandomAccess, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err != nil {
		file.Close()
		return nil, err
	}
	return localFile{file, info.Size()}, nil
}

// readAhead turns small consecutive reads into large ones. It is not safe for concurrent use.
type readAhead struct {
	in     io.ReaderAt
	end    int64 // nothing is read ahead from this position on
	step   int
	start  int64 // the position of buffer
	buffer []byte
}

// ReadAt implements io.ReaderAt.
func (r *readAhead) ReadAt(p []byte, position int64) (n int, err error) {
	if position >= r.start && position < r.start+int64(len(r.buffer)) {
		n = copy(p, r.buffer[position-r.start:])
	}
	if p, position = p[n:], position+int64(n); len(p) == 0 {
		return n, nil
	}
	size := int(min(int64(r.step), r.end-position))
	if size <= len(p) || position < 0 {
		more, err := r.in.ReadAt(p, position)
		return n + more, err
	}
	if cap(r.buffer) < size {
		r.buffer = make([]byte, size)
	}
	size, err = r.in.ReadAt(r.buffer[:size], position)
	r.start, r.buffer = position, r.buffer[:size]
	if size >= len(p) {
		err = nil
	}
	return n + copy(p, r.buffer), err
}

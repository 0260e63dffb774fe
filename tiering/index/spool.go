package index

import (
	"io"

	"github.com/firnlog/firn/tiering/segment"
)

// spoolBytes is how much a spool buffers before it writes to its file. A small index never touches the disk.
const spoolBytes = 1 << 20

// spool is an append-only temporary file whose end is in memory.
type spool struct {
	file    segment.Scratch
	written int64
	buffer  []byte
}

func (s *spool) size() int64 { return s.written + int64(len(s.buffer)) }

func (s *spool) append(data []byte) error {
	if s.buffer = append(s.buffer, data...); len(s.buffer) < spoolBytes {
		return nil
	}
	_, err := s.file.WriteAt(s.buffer, s.written)
	s.written, s.buffer = s.size(), s.buffer[:0]
	return err
}

// ReadAt implements io.ReaderAt.
func (s *spool) ReadAt(dst []byte, position int64) (n int, err error) {
	if inFile := min(s.written-position, int64(len(dst))); inFile > 0 {
		if n, err = s.file.ReadAt(dst[:inFile], position); int64(n) < inFile {
			return n, err
		}
	}
	if at := position + int64(n) - s.written; at >= 0 && at < int64(len(s.buffer)) {
		n += copy(dst[n:], s.buffer[at:])
	}
	if n < len(dst) {
		return n, io.EOF
	}
	return n, nil
}

// Object is an index that is ready for upload. It can be read for as long as its builder's scratch file exists.
type Object struct {
	Header *Header // without the positions of the pages
	header []byte
	pages  *io.SectionReader
}

// Size returns the length of the object.
func (o *Object) Size() int64 { return int64(len(o.header)) + o.pages.Size() }

// ReadAt implements io.ReaderAt.
func (o *Object) ReadAt(dst []byte, position int64) (int, error) {
	n := copy(dst, o.header[min(position, int64(len(o.header))):])
	if n == len(dst) {
		return n, nil
	}
	more, err := o.pages.ReadAt(dst[n:], position+int64(n)-int64(len(o.header)))
	return n + more, err
}

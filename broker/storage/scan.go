package storage

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/vfs"
)

// scanBufferSize is the read size for lookups: enough for one index interval and the batch headers around it.
const scanBufferSize = 8 << 10

// recoveryBufferSize is the read size for recovery and other long scans.
const recoveryBufferSize = 256 << 10

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// batchScan walks the batches of a file by their headers. It is reused, with its buffer, through a pool.
type batchScan struct {
	file       vfs.File
	position   int64 // file position of the next header
	end        int64 // file position at which the scan ends; no batch may extend past it
	resident   bool  // read only from the page cache, without waiting for the disk
	start      int64 // file position at which the scan began
	wanted     int64 // reads that begin below this position do not read ahead beyond it
	nextOffset int64 // end offset of the last batch that nextPlace has returned

	buffer      []byte
	bufferStart int64
	bufferSize  int
}

func newBatchScan(bufferSize int) *batchScan { return &batchScan{buffer: make([]byte, bufferSize)} }

// reset begins a walk over [position, end) of a file.
func (s *batchScan) reset(file vfs.File, position, end int64) {
	s.file, s.position, s.end = file, position, end
	s.start, s.wanted, s.nextOffset = position, end, 0
	s.bufferStart, s.bufferSize = 0, 0
}

// next returns the header of the next batch and its position. The header is valid until the next call. The error is
// io.EOF at the end of the scan, a *CorruptError if no valid batch begins at the position, and otherwise a read error.
func (s *batchScan) next() (header record.Batch, position int64, err error) {
	position = s.position
	if position >= s.end {
		return nil, position, io.EOF
	}
	if s.end-position < record.HeaderSize {
		return nil, position, s.corrupt(position,
			fmt.Errorf("%d bytes is too short for a batch: %w", s.end-position, record.ErrShort))
	}
	data, err := s.window(position, record.HeaderSize)
	if err != nil {
		return nil, position, err
	}
	size, err := record.SizeOf(data)
	if err != nil {
		return nil, position, s.corrupt(position, err)
	}
	if int64(size) > s.end-position {
		return nil, position, s.corrupt(position, fmt.Errorf("batch of %d bytes: %w", size, record.ErrShort))
	}
	header = record.Batch(data)
	if header.BaseOffset() < 0 || header.LastOffsetDelta() < 0 {
		return nil, position, s.corrupt(position,
			fmt.Errorf("offsets [%d, +%d]", header.BaseOffset(), header.LastOffsetDelta()))
	}
	s.position = position + int64(size)
	return header, position, nil
}

// window returns size bytes of the file at position. If they are not buffered, it refills the buffer, reading ahead.
func (s *batchScan) window(position int64, size int) ([]byte, error) {
	if position < s.bufferStart || position+int64(size) > s.bufferStart+int64(s.bufferSize) {
		want := int(min(int64(len(s.buffer)), s.end-position))
		if position < s.wanted {
			want = min(want, max(size, int(s.wanted-position)))
		}
		n, err := s.read(s.buffer[:want], position)
		if n < want && err == nil || err == io.EOF {
			err = s.corrupt(position+int64(n), io.ErrUnexpectedEOF)
		}
		if err != nil && n < size {
			return nil, fmt.Errorf("read %s at %d: %w", s.file.Name(), position, err)
		}
		s.bufferStart, s.bufferSize = position, n
	}
	from := int(position - s.bufferStart)
	return s.buffer[from : from+size], nil
}

func (s *batchScan) read(p []byte, position int64) (int, error) {
	if s.resident {
		return vfs.ReadResident(s.file, p, position)
	}
	if len(p) > scanBufferSize { // only the large buffers of recovery and other full scans
		return s.file.ReadAt(p, position)
	}
	if n, err := vfs.ReadResident(s.file, p, position); !errors.Is(err, vfs.ErrNotResident) {
		return n, err
	}
	return vfs.ReadFromDisk(s.file, p, position)
}

// verify checks the CRC of the batch that next has just returned. It reads the batch in pieces, because a corrupt
// length field could be huge. The reads may overwrite header.
func (s *batchScan) verify(header record.Batch, position int64) error {
	want, size := header.CRC(), int64(header.Size())
	sum := uint32(0)
	for at := position + crcCoveredFrom; at < position+size; {
		n := int(min(int64(len(s.buffer)), position+size-at))
		if left := s.bufferStart + int64(s.bufferSize) - at; left > 0 {
			n = min(n, int(left))
		}
		data, err := s.window(at, n)
		if err != nil {
			return err
		}
		sum = record.UpdateCRC(sum, data)
		at += int64(n)
	}
	if sum != want {
		return s.corrupt(position, fmt.Errorf("checksum %08x, expected %08x", sum, want))
	}
	return nil
}

// endMarker reads the marker in the batch that next has just returned, if it ends a transaction. The caller must use
// the returned header, because the read may overwrite the old one.
func (s *batchScan) endMarker(header record.Batch, position int64) (record.Batch, *record.EndMarker, error) {
	if !header.IsControl() {
		return header, nil, nil
	}
	if header.Size() > maxControlBatch {
		return header, nil, s.corrupt(position, fmt.Errorf("invalid control batch of %d bytes", header.Size()))
	}
	batch, err := s.window(position, header.Size())
	if err != nil {
		return header, nil, err
	}
	marker, err := endMarkerOf(batch)
	if err != nil {
		return batch, nil, s.corrupt(position, err)
	}
	return batch, marker, nil
}

// maxControlBatch is the size above which a control batch counts as corrupt. Only brokers write markers, which have
// 78 bytes.
const maxControlBatch = 4 << 10

// crcCoveredFrom is the position of a batch's attributes, the first field that its checksum covers.
const crcCoveredFrom = 21

func (s *batchScan) corrupt(position int64, reason error) error {
	return &CorruptError{File: s.file.Name(), Position: position, Err: reason}
}

func ignoreEOF(err error) error {
	if err == io.EOF {
		return nil
	}
	return err
}

// readBatch reads the whole batch of a known size at a file position.
func readBatch(file vfs.File, position int64, size int) (record.Batch, error) {
	data := make([]byte, size)
	if n, err := file.ReadAt(data, position); n < size {
		return nil, fmt.Errorf("read %s at %d: %w", file.Name(), position, err)
	}
	batch, _, err := record.Next(data)
	if err != nil {
		return nil, &CorruptError{File: file.Name(), Position: position, Err: err}
	}
	return batch, nil
}

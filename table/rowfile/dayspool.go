package rowfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// spoolHeaderBytes is the size of the header before each record in a spool, which holds its offset and length.
const spoolHeaderBytes = 16

// temporaryFile creates a temporary file and unlinks it, so that a killed process leaves nothing behind.
func temporaryFile() (*os.File, error) {
	file, err := os.CreateTemp("", "firn-import-")
	if err != nil {
		return nil, fmt.Errorf("%w; set TMPDIR to use another directory", err)
	}
	_ = os.Remove(file.Name())
	return file, nil
}

// spool is a temporary file that holds the records of the per-day export files beyond maxOpenDays.
type spool struct {
	file *os.File
	size int64
}

// add copies the current row of a file and all later ones, and returns a reader of them.
func (s *spool) add(rows *parquetFile) (_ *spooledDay, err error) {
	if s.file == nil {
		if s.file, err = temporaryFile(); err != nil {
			return nil, err
		}
	}
	start, out := s.size, bufio.NewWriter(s.file)
	var p Piece
	for ; err == nil; err = rows.advance() {
		p.text = p.text[:0]
		p.decoded = appendSpooled(p.decoded[:0], rows.take(&p).record)
		_, _ = out.Write(p.decoded) // Flush returns the error
		s.size += int64(len(p.decoded))
	}
	if err != io.EOF {
		return nil, err
	}
	if err := out.Flush(); err != nil {
		return nil, fmt.Errorf("%w; set TMPDIR to use another directory", err)
	}
	return &spooledDay{in: bufio.NewReader(io.NewSectionReader(s.file, start, s.size-start))}, nil
}

// spooledDay reads the records of one day from a spool. It holds only a small buffer.
type spooledDay struct {
	in     *bufio.Reader
	header [spoolHeaderBytes]byte // the header of the current record
}

// advance reads the next record's header and returns its offset. take must have been called for the previous record.
func (s *spooledDay) advance() (offset int64, err error) {
	_, err = io.ReadFull(s.in, s.header[:])
	return int64(binary.LittleEndian.Uint64(s.header[:])), err
}

// take copies the current record into a piece.
func (s *spooledDay) take(p *Piece) (rawRow, error) {
	start, size := len(p.text), int(binary.LittleEndian.Uint64(s.header[8:]))
	p.text = slices.Grow(p.text, size)[:start+size]
	if _, err := io.ReadFull(s.in, p.text[start:]); err != nil {
		return rawRow{}, fmt.Errorf("read a temporary file: %w", err)
	}
	in := spooled{bytes.NewBuffer(p.text[start:])}
	record := &kgo.Record{
		Offset: int64(binary.LittleEndian.Uint64(s.header[:])), Partition: int32(in.number()),
		Timestamp: time.Unix(in.number(), in.number()), Key: in.bytes(), Value: in.bytes(),
	}
	for range in.number() {
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: string(in.bytes()), Value: in.bytes()})
	}
	return rawRow{text: record.Value, record: record}, nil
}

// appendSpooled encodes a record. Only this process reads it, so the encoding may change freely.
func appendSpooled(dst []byte, r *kgo.Record) []byte {
	appendBytes := func(dst, data []byte) []byte {
		if data == nil {
			return binary.AppendVarint(dst, -1)
		}
		return append(binary.AppendVarint(dst, int64(len(data))), data...)
	}
	start := len(dst)
	dst = append(dst, make([]byte, spoolHeaderBytes)...)
	for _, n := range [...]int64{int64(r.Partition), r.Timestamp.Unix(), int64(r.Timestamp.Nanosecond())} {
		dst = binary.AppendVarint(dst, n)
	}
	dst = binary.AppendVarint(appendBytes(appendBytes(dst, r.Key), r.Value), int64(len(r.Headers)))
	for _, header := range r.Headers {
		dst = appendBytes(appendBytes(dst, []byte(header.Key)), header.Value)
	}
	binary.LittleEndian.PutUint64(dst[start:], uint64(r.Offset))
	binary.LittleEndian.PutUint64(dst[start+8:], uint64(len(dst)-start-spoolHeaderBytes))
	return dst
}

// spooled is the unread part of an encoded record.
type spooled struct{ *bytes.Buffer }

func (s spooled) number() int64 {
	n, _ := binary.ReadVarint(s.Buffer) // cannot fail on appendSpooled's output
	return n
}

func (s spooled) bytes() []byte {
	if size := s.number(); size >= 0 {
		return s.Next(int(size))
	}
	return nil
}

package rewrite

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/watchdog"
	"github.com/firnlog/firn/tiering/segment"
)

// readBytes is how much of an object is read with one request.
const readBytes = 8 << 20

// Source reads the batches of a segment object, in order. It is for one goroutine.
type Source struct {
	log    *Log
	key    string
	tail   *segment.Tail
	unit   int64  // bytes of a request: a whole number of what has a checksum
	next   int64  // position of the next request
	buffer []byte // read and not given out
	memory []byte // that buffer is a part of
}

// Next is the next batch, valid until the next call; io.EOF is the end. The checksums of the object are right, which
// were made of batches that had been checked.
func (s *Source) Next() (record.Batch, error) {
	batch, err := s.nextBatch(s.log.running)
	if err != nil && err != io.EOF {
		return nil, told(fmt.Errorf("read a batch of %s: %w", s.key, s.log.confirmMissing(err)))
	}
	return batch, err
}

func (s *Source) nextBatch(ctx context.Context) (record.Batch, error) {
	if len(s.buffer) == 0 && s.next == s.tail.DataBytes {
		return nil, io.EOF
	}
	err := s.fill(ctx, record.HeaderSize)
	size := 0
	if err == nil {
		size, err = record.SizeOf(s.buffer)
	}
	if err == nil {
		err = s.fill(ctx, size)
	}
	if err != nil {
		return nil, fmt.Errorf("at position %d: %w", s.next-int64(len(s.buffer)), err)
	}
	batch := record.Batch(s.buffer[:size:size])
	s.buffer = s.buffer[size:]
	return batch, nil
}

// seek moves a source that has read nothing to the batch at a position.
func (s *Source) seek(ctx context.Context, position int64) error {
	skipped := position % s.tail.ChunkBytes
	s.next = position - skipped
	if err := s.fill(ctx, int(skipped)); err != nil {
		return err
	}
	s.buffer = s.buffer[skipped:]
	return nil
}

// Close gives the memory back.
func (s *Source) Close() { s.buffer, s.memory = nil, nil }

// fill reads until so many bytes are there.
func (s *Source) fill(ctx context.Context, size int) error {
	for len(s.buffer) < size {
		want := min(s.unit, s.tail.DataBytes-s.next)
		if want == 0 {
			return &segment.CorruptError{Position: s.next, Err: record.ErrShort}
		}
		left := len(s.buffer)
		if need := left + int(want); cap(s.memory) < need {
			memory := make([]byte, need)
			copy(memory, s.buffer)
			s.memory = memory
		} else {
			s.memory = s.memory[:cap(s.memory)]
			copy(s.memory, s.buffer)
		}
		s.buffer = s.memory[:left+int(want)]
		if err := s.read(ctx, s.buffer[left:]); err != nil {
			s.buffer = s.buffer[:left]
			return err
		}
		s.next += want
	}
	return nil
}

func (s *Source) read(ctx context.Context, into []byte) error {
	ctx, cancel := watchdog.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return s.log.codec.Read(ctx, s.log.options.Bucket, s.key, s.tail, s.next, into)
}

func sortByFirst(all []storage.AbortedTransaction) {
	slices.SortFunc(all, func(a, b storage.AbortedTransaction) int {
		return cmp.Or(cmp.Compare(a.FirstOffset, b.FirstOffset), cmp.Compare(a.LastOffset, b.LastOffset))
	})
}

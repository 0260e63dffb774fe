package index

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Unusable reports whether an error of this package means that an index is missing or damaged, and should be rebuilt.
func Unusable(err error) bool {
	return errors.Is(err, ErrDamaged) || errors.Is(err, objectstore.ErrNotFound)
}

// headerGuess returns the number of bytes that usually hold the header, given the size of the segment's batches. A
// longer header takes another request.
func headerGuess(dataBytes int64) int64 {
	const fixed, perBlock, perPage, pagesPerBlock = 1024, 4, 2, 16
	blocks := min(dataBytes/BlockBytes+1, maxBlocks)
	return fixed + perBlock*blocks + perPage*min(pagesPerBlock*blocks, 1<<maxPageBits)
}

// ReadHeader reads the header of a segment's index. dataBytes is the size of the segment's batches.
func ReadHeader(ctx context.Context, bucket segment.Getter, of segment.Key, dataBytes int64) (*Header, error) {
	data := make([]byte, headerGuess(dataBytes))
	n, err := bucket.Get(ctx, of.IndexKey(), 0, data)
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) { // a small index is shorter than the guess
		return nil, err
	}
	length, err := headerLength(data[:n])
	if err != nil {
		return nil, err
	}
	if length > n {
		data = append(data[:n], make([]byte, length-n)...)
		if err := read(ctx, bucket, of, int64(n), data[n:]); err != nil {
			return nil, err
		}
	}
	return parseHeader(data[:length], of)
}

func read(ctx context.Context, bucket segment.Getter, of segment.Key, position int64, dst []byte) error {
	_, err := bucket.Get(ctx, of.IndexKey(), position, dst)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return err
}

// Verify reads all pages of the index, about a MiB at a time, and checks their checksums.
func (h *Header) Verify(ctx context.Context, bucket segment.Getter) error {
	var data []byte
	for number := range len(h.pages) - 1 {
		size := h.pages[number+1] - h.pages[number]
		if int64(len(data)) < size {
			data = make([]byte, min(maxPageBytes, h.Size()-h.pages[number]))
			if err := read(ctx, bucket, h.segment, h.pages[number], data); err != nil {
				return err
			}
		}
		if err := h.checkPage(number, data[:size]); err != nil {
			return err
		}
		data = data[size:]
	}
	return nil
}

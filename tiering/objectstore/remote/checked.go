package remote

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/firnlog/firn/tiering/objectstore"
)

// CheckBody returns the CRC32C to declare for a single PUT, and the body to send. A large body whose checksum the
// caller knows is verified while it is sent, which saves reading it twice.
func CheckBody(
	ctx context.Context, body io.ReaderAt, size int64, options objectstore.PutOptions,
) (io.ReaderAt, uint32, error) {
	if options.HasCRC32C && size > objectstore.CopyBufferBytes {
		return &checkedBody{body: body, size: size, want: options.CRC32C}, options.CRC32C, nil
	}
	crc, err := Verify(ctx, body, size, options)
	return body, crc, err
}

// Verify reads body and returns its CRC32C. It fails with ErrChecksum if options declares a different checksum.
func Verify(ctx context.Context, body io.ReaderAt, size int64, options objectstore.PutOptions) (uint32, error) {
	crc, err := checksum(ctx, body, 0, size)
	if err != nil {
		return 0, &BodyError{Err: err}
	}
	if options.HasCRC32C && crc != options.CRC32C {
		return 0, fmt.Errorf("%w: %w", objectstore.ErrChecksum, objectstore.ChecksumMismatch(options.CRC32C, crc))
	}
	return crc, nil
}

// checkedBody computes the checksum of a body as it is read, and withholds the last bytes on a mismatch. The request
// then stays incomplete, so even a store that ignores checksums does not create the object. It must be read
// sequentially, by one goroutine at a time, but may be read again from the start.
type checkedBody struct {
	body      io.ReaderAt
	size      int64
	next      int64 // position up to which crc is computed
	want, crc uint32
}

// ReadAt implements io.ReaderAt.
func (b *checkedBody) ReadAt(p []byte, position int64) (int, error) {
	if position == 0 {
		b.next, b.crc = 0, 0
	}
	if position != b.next {
		return 0, fmt.Errorf("the body is read at byte %d instead of %d", position, b.next)
	}
	n, err := b.body.ReadAt(p, position)
	b.next, b.crc = b.next+int64(n), crc32.Update(b.crc, objectstore.Castagnoli, p[:n])
	switch {
	case b.next >= b.size && b.crc != b.want:
		return 0, fmt.Errorf("%w: %w", objectstore.ErrChecksum, objectstore.ChecksumMismatch(b.want, b.crc))
	case b.next < b.size && n < len(p) && (err == nil || err == io.EOF):
		return n, fmt.Errorf("the body ends at byte %d, %d bytes short of its size", b.next, b.size-b.next)
	}
	return n, err
}

// checksum reads a range of body and returns its CRC32C.
func checksum(ctx context.Context, body io.ReaderAt, offset, size int64) (uint32, error) {
	crc := uint32(0)
	err := objectstore.ForEachBlock(ctx, body, offset, size, func(block []byte) error {
		crc = crc32.Update(crc, objectstore.Castagnoli, block)
		return nil
	})
	return crc, err
}

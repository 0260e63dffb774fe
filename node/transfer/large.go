package transfer

import (
	"context"
	"hash/crc32"
	"io"
	"slices"
	"sync"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// blockBytes is the size of one range request for a large object.
	blockBytes = 1 << 20
	// heldBlocks is the maximum number of blocks of one large object that are buffered in memory.
	heldBlocks = 16
)

// largeObject is an io.ReaderAt over an object in the source bucket, which it fetches in blocks. Put reads each part of
// a multipart upload sequentially in small pieces, so the unread remainder of each part's current block is cached.
type largeObject struct {
	objectstore.ObjectInfo
	ctx    context.Context // the context of the Put call
	bucket objectstore.Bucket

	mu    sync.Mutex // guards the field below
	rests []rest     // the cached remainders of partly read blocks, oldest first
}

// rest is the unread end of a block.
type rest struct {
	position int64
	data     []byte
}

// checksum reads the whole object and returns its CRC-32C.
func (o *largeObject) checksum(ctx context.Context) (checksum uint32, _ error) {
	positions := func(yield func(int64, error) bool) {
		for position := int64(0); position < o.Size; position += blockBytes {
			if !yield(position, nil) {
				return
			}
		}
	}
	for block, err := range limit.Ordered(ctx, limit.Window[int64]{Items: heldBlocks}, positions, o.get) {
		if err != nil {
			return 0, err
		}
		checksum = crc32.Update(checksum, castagnoli, block)
	}
	return checksum, nil
}

// get reads from a position to the end of its block.
func (o *largeObject) get(ctx context.Context, position int64) ([]byte, error) {
	data := make([]byte, min(blockBytes-position%blockBytes, o.Size-position))
	_, err := o.bucket.Get(ctx, o.Key, position, data)
	return data, err
}

// ReadAt implements io.ReaderAt.
func (o *largeObject) ReadAt(dst []byte, position int64) (n int, err error) {
	for n < len(dst) {
		if position >= o.Size {
			return n, io.EOF
		}
		data := o.take(position)
		if data == nil {
			if data, err = o.get(o.ctx, position); err != nil {
				return n, err
			}
		}
		copied := copy(dst[n:], data)
		n, position = n+copied, position+int64(copied)
		if copied < len(data) {
			o.keep(rest{position, data[copied:]})
		}
	}
	return n, nil
}

func (o *largeObject) take(position int64) (data []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if i := slices.IndexFunc(o.rests, func(r rest) bool { return r.position == position }); i >= 0 {
		data = o.rests[i].data
		o.rests = slices.Delete(o.rests, i, i+1)
	}
	return data
}

func (o *largeObject) keep(r rest) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.rests) == heldBlocks {
		o.rests = slices.Delete(o.rests, 0, 1)
	}
	o.rests = append(o.rests, r)
}

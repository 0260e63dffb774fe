package segment

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"runtime"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/metastore/command"
)

// Read fills dst with the uncompressed data at position, using one request, and verifies its checksums. The range must
// start at a chunk boundary, and end at one or at the end of the data. Compressed chunks are decompressed in place.
func (c *Codec) Read(ctx context.Context, bucket Getter, key string, tail *Tail, position int64, dst []byte) error {
	return c.read(ctx, tail, position, dst, func(stored []byte, at int64) error {
		_, err := bucket.Get(ctx, key, at, stored)
		return err
	})
}

func (c *Codec) read(ctx context.Context, tail *Tail, position int64, dst []byte, get func([]byte, int64) error) error {
	end := position + int64(len(dst))
	if err := tail.checkWholeChunks(position, end); err != nil {
		return err
	}
	from, to := tail.storedPosition(position), tail.storedPosition(end)
	if err := get(dst[int64(len(dst))-(to-from):], from); err != nil {
		return err
	}
	return c.unpack(ctx, tail, position, dst)
}

// ReadWhole reads a whole object in one request, verifies it, and returns its uncompressed data and its tail. memory
// must be entry.UnpackedBytes() long, and the results alias it.
func (c *Codec) ReadWhole(ctx context.Context, bucket Getter, key string, entry command.SegmentEntry, memory []byte) (
	[]byte, *Tail, error,
) {
	if _, err := bucket.Get(ctx, key, 0, memory[int64(len(memory))-entry.ObjectBytes:]); err != nil {
		return nil, nil, err
	}
	data := memory[:entry.DataBytes:entry.DataBytes]
	tail, err := ParseTailOf(key, entry.ObjectBytes, memory[entry.DataBytes:])
	if err != nil {
		return nil, nil, err
	}
	if tail.DataBytes != entry.DataBytes {
		return nil, nil, corrupt(tail.StoredBytes(), "the tail describes %d bytes of data, but the manifest lists %d",
			tail.DataBytes, entry.DataBytes)
	}
	if err := c.unpack(ctx, tail, 0, data); err != nil {
		return nil, nil, err
	}
	return data, tail, nil
}

// unpack decompresses chunks in place and verifies their checksums. On entry the stored chunks occupy the end of data;
// on return the uncompressed chunks fill it. A stored chunk is never larger than its uncompressed form, so the output
// never overwrites later stored chunks.
func (c *Codec) unpack(ctx context.Context, tail *Tail, position int64, data []byte) error {
	end := position + int64(len(data))
	rest := data[int64(len(data))-(tail.storedPosition(end)-tail.storedPosition(position)):]
	if tail.HasColumns && int64(len(data)) > tail.ChunkBytes {
		return c.unpackInParallel(ctx, tail, position, data, bytes.Clone(rest))
	}
	for index := position / tail.ChunkBytes; len(rest) > 0; index++ {
		plain, stored := tail.chunk(index)
		if err := c.unpackChunk(ctx, tail, index, data[plain.position-position:], rest); err != nil {
			return err
		}
		rest = rest[stored.size:]
	}
	return nil
}

// unpackInParallel is for columns, which take several times as long as zstd. stored must not overlap data.
func (c *Codec) unpackInParallel(ctx context.Context, tail *Tail, position int64, data, stored []byte) error {
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	first := position / tail.ChunkBytes
	errs := make([]error, chunks(int64(len(data)), tail.ChunkBytes))
	for i := range errs {
		plain, at := tail.chunk(first + int64(i))
		group.Go(func() error {
			errs[i] = c.unpackChunk(ctx, tail, first+int64(i), data[plain.position-position:],
				stored[at.position-tail.storedPosition(position):])
			return nil
		})
	}
	_ = group.Wait() // errs gives the first damaged chunk, whichever is found first
	return cmp.Or(errs...)
}

// unpackChunk decompresses and verifies the chunk at the start of src into the start of dst.
func (c *Codec) unpackChunk(ctx context.Context, tail *Tail, index int64, dst, src []byte) error {
	plain, stored := tail.chunk(index)
	chunk := dst[:plain.size]
	switch {
	case stored.size < plain.size:
		if err := c.decode(ctx, chunk, src[:stored.size], stored.position); err != nil {
			return err
		}
	case &chunk[0] != &src[0]:
		c.budget.Yield()
		copy(chunk, src)
	}
	return tail.verifyChunk(c.budget, index, chunk, stored.position)
}

// Data returns a reader of an object's unpacked data, which is not safe for concurrent use. For a packed object, the
// reader verifies each chunk and caches the last one read. Any other object is returned unchanged.
func (c *Codec) Data(ctx context.Context, object io.ReaderAt, tail *Tail) io.ReaderAt {
	if !tail.IsPacked() {
		return object
	}
	return &unpackedData{ctx: ctx, codec: c, object: object, tail: tail, index: -1}
}

type unpackedData struct {
	ctx    context.Context
	codec  *Codec
	object io.ReaderAt
	tail   *Tail
	index  int64 // the index of the chunk in memory, or −1
	memory []byte
}

// ReadAt implements io.ReaderAt.
func (d *unpackedData) ReadAt(p []byte, position int64) (n int, err error) {
	for n < len(p) {
		if position >= d.tail.DataBytes {
			return n, io.EOF
		}
		if err := d.load(position / d.tail.ChunkBytes); err != nil {
			return n, err
		}
		copied := copy(p[n:], d.memory[position%d.tail.ChunkBytes:])
		n, position = n+copied, position+int64(copied)
	}
	return n, nil
}

func (d *unpackedData) load(index int64) error {
	if index == d.index {
		return nil
	}
	if d.memory == nil {
		d.memory = make([]byte, min(d.tail.ChunkBytes, d.tail.DataBytes))
	}
	plain, _ := d.tail.chunk(index)
	d.index, d.memory = -1, d.memory[:plain.size]
	err := d.codec.read(d.ctx, d.tail, plain.position, d.memory, func(stored []byte, at int64) error {
		return readFull(d.object, stored, at)
	})
	if err == nil {
		d.index = index
	}
	return err
}

package segment

import (
	"context"
	"io"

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
	for index := position / tail.ChunkBytes; len(rest) > 0; index++ {
		plain, stored := tail.chunk(index)
		chunk := data[plain.position-position:][:plain.size]
		switch {
		case stored.size < plain.size:
			if err := c.decode(ctx, chunk, rest[:stored.size], stored.position); err != nil {
				return err
			}
		case &chunk[0] != &rest[0]:
			c.budget.Yield()
			copy(chunk, rest)
		}
		if err := tail.verifyChunk(c.budget, index, chunk, stored.position); err != nil {
			return err
		}
		rest = rest[stored.size:]
	}
	return nil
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

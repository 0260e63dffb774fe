package segment

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/tiering/segment/columns"
)

// liveBlockBytes is the zstd block size used while the broker serves live traffic. It is small because a block is
// compressed without yielding, so a live request may have to wait for one.
const liveBlockBytes = 16 << 10

// ownBlockBytes is the size from which a part of a frame is worth the tables of a zstd block.
const ownBlockBytes = 512

// Codec compresses and decompresses chunks. It is safe for concurrent use. It works on at most one chunk per CPU core
// in each direction, which bounds its memory, and allocates encoders and decoders on demand.
type Codec struct {
	budget             *heavy.Budget
	encoding, decoding *limit.Gate
	encoders, decoders sync.Pool // pools of *zstd.Encoder and *decoder
	columnEncoders     sync.Pool // of *columnEncoder
	// compress and split append a chunk to dst as a zstd frame and in columns. Tests replace them with faulty ones.
	compress func(ctx context.Context, dst, plain []byte) ([]byte, error)
	split    func(ctx context.Context, dst, plain []byte, how form) ([]byte, error)
}

// NewCodec returns a codec whose CPU work is paced by budget, which may be nil.
func NewCodec(budget *heavy.Budget) *Codec {
	cores := runtime.GOMAXPROCS(0)
	c := &Codec{budget: budget, encoding: limit.NewGate(cores), decoding: limit.NewGate(cores)}
	c.compress, c.split = c.encode, c.encodeColumns
	return c
}

// Compress appends plain to dst as a zstd frame. smaller reports whether the frame is at least 10% smaller than plain.
func (c *Codec) Compress(ctx context.Context, dst, plain []byte) (frame []byte, smaller bool, err error) {
	frame, err = c.compress(ctx, dst, plain)
	return frame, err == nil && gains(len(plain), len(frame)-len(dst)), err
}

// Decompress decompresses a frame made by Compress into plain, which must have exactly the original length.
func (c *Codec) Decompress(ctx context.Context, plain, frame []byte) error {
	return c.decode(ctx, plain, frame, 0)
}

func (c *Codec) encode(ctx context.Context, dst, plain []byte) (frame []byte, err error) {
	if err := c.encoding.Enter(ctx); err != nil {
		return nil, err
	}
	defer c.encoding.Leave()
	encoder, pooled := c.encoders.Get().(*zstd.Encoder)
	if !pooled {
		if encoder, err = newEncoder(zstd.SpeedFastest); err != nil {
			return nil, err
		}
	}
	if frame, err = c.appendFrame(dst, encoder, plain); err == nil {
		c.encoders.Put(encoder)
	}
	return frame, err
}

// newEncoder omits the checksum of a frame, because the object's tail stores one for each uncompressed chunk.
func newEncoder(level zstd.EncoderLevel) (*zstd.Encoder, error) {
	return zstd.NewWriter(nil, zstd.WithEncoderLevel(level), zstd.WithEncoderConcurrency(1),
		zstd.WithWindowSize(maxPackedChunkBytes), zstd.WithEncoderCRC(false))
}

// appendFrame compresses the concatenated parts into one frame. Each large part gets blocks, and so statistics, of its
// own, but can still refer to the parts before it.
func (c *Codec) appendFrame(dst []byte, encoder *zstd.Encoder, parts ...[]byte) (_ []byte, err error) {
	out := bytes.NewBuffer(dst)
	encoder.Reset(out)
	pending := 0
	for _, plain := range parts {
		if err == nil && len(plain) > 0 && max(pending, len(plain)) >= ownBlockBytes {
			err, pending = encoder.Flush(), 0
		}
		pending += len(plain)
		for len(plain) > 0 && err == nil {
			size, live := len(plain), c.budget.Shared()
			if live {
				size = min(size, liveBlockBytes)
			}
			size = c.budget.Step(size)
			if _, err = encoder.Write(plain[:size]); err == nil && live && size < len(plain) {
				err = encoder.Flush()
			}
			plain = plain[size:]
		}
	}
	if err := errors.Join(err, encoder.Close()); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// decoder holds the reusable state for decompressing one chunk.
type decoder struct {
	zstd   *zstd.Decoder
	frame  []byte
	input  bytes.Reader
	parts  []byte
	joiner *columns.Joiner
}

// decode decompresses frame into plain; the two may overlap. It returns a *CorruptError unless the frame decompresses
// to exactly len(plain) bytes. position locates the chunk in that error.
func (c *Codec) decode(ctx context.Context, plain, frame []byte, position int64) (err error) {
	if err := c.decoding.Enter(ctx); err != nil {
		return err
	}
	defer c.decoding.Leave()
	d, pooled := c.decoders.Get().(*decoder)
	if !pooled {
		d = &decoder{}
		d.zstd, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxPackedChunkBytes),
			zstd.WithDecoderMaxMemory(maxPackedChunkBytes))
		if err != nil {
			return err
		}
	}
	defer c.decoders.Put(d)
	d.frame = append(d.frame[:0], frame...)
	if len(frame) > 0 && frame[0] == modeColumns {
		err = c.join(d, plain)
	} else {
		d.input.Reset(d.frame)
		err = d.fill(c.budget, plain)
	}
	if err != nil {
		// The cause is not wrapped: io.ErrUnexpectedEOF would mean that the object is too short.
		return corrupt(position, "the chunk does not decompress to %d bytes: %s", len(plain), err.Error())
	}
	return nil
}

// fill decompresses d.input into plain, and fails if any data is left over. It works block by block, so it decodes at
// most one block more than plain can hold.
func (d *decoder) fill(budget *heavy.Budget, plain []byte) error {
	if err := d.zstd.Reset(&d.input); err != nil {
		return err
	}
	for len(plain) > 0 {
		size := len(plain)
		if budget.Shared() {
			size = min(size, liveBlockBytes)
		}
		n, err := io.ReadFull(d.zstd, plain[:budget.Step(size)])
		if err != nil {
			return err
		}
		plain = plain[n:]
	}
	var more [1]byte
	switch n, err := d.zstd.Read(more[:]); {
	case n > 0 || err == nil:
		return fmt.Errorf("its frame of %d bytes has more", len(d.frame))
	case err != io.EOF:
		return err
	}
	return nil
}

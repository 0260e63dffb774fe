package segment

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/klauspost/compress/zstd"

	"github.com/firnlog/firn/tiering/segment/columns"
)

// A chunk in columns is stored as: the byte modeColumns, with which no zstd frame starts; the checksum of the rest, 4
// bytes; the size of its parts, 4 bytes; and a zstd frame of the parts.
const (
	modeColumns       = 1
	atColumnsChecksum = 1
	atColumnsSize     = 5
	atColumnsFrame    = 9
)

// form is a way to compress a chunk.
type form int

const (
	formZstd   form = iota
	formFields      // columns, with JSON split into its fields
	formWhole       // columns, with whole keys and values, which is smaller if fields repeat each other
)

// columnEncoder holds the reusable state for splitting one chunk.
type columnEncoder struct {
	splitter columns.Splitter
	zstd     *zstd.Encoder
}

// encodeColumns appends a chunk in columns to dst. It appends nothing if the chunk has no records that can be split.
func (c *Codec) encodeColumns(ctx context.Context, dst, plain []byte, how form) (_ []byte, err error) {
	if err := c.encoding.Enter(ctx); err != nil {
		return nil, err
	}
	defer c.encoding.Leave()
	e, pooled := c.columnEncoders.Get().(*columnEncoder)
	if !pooled {
		e = &columnEncoder{splitter: columns.Splitter{Yield: c.budget.Yield}}
		if e.zstd, err = newEncoder(zstd.SpeedDefault); err != nil {
			return nil, err
		}
	}
	parts, size := e.splitter.Split(plain, how == formWhole)
	if parts != nil {
		start := len(dst)
		dst = binary.BigEndian.AppendUint32(append(dst, modeColumns, 0, 0, 0, 0), uint32(size))
		if dst, err = c.appendFrame(dst, e.zstd, parts...); err != nil {
			return nil, err
		}
		binary.BigEndian.PutUint32(dst[start+atColumnsChecksum:], crc32.Checksum(dst[start+atColumnsSize:], castagnoli))
	}
	c.columnEncoders.Put(e)
	return dst, nil
}

// join restores plain from the chunk in columns in d.frame.
func (c *Codec) join(d *decoder, plain []byte) error {
	if len(d.frame) <= atColumnsFrame ||
		binary.BigEndian.Uint32(d.frame[atColumnsChecksum:]) != crc32.Checksum(d.frame[atColumnsSize:], castagnoli) {
		return errors.New("its stored bytes do not have their checksum")
	}
	size := binary.BigEndian.Uint32(d.frame[atColumnsSize:])
	if size > columns.MaxBytes {
		return fmt.Errorf("its columns have %d bytes", size)
	}
	d.parts = slices.Grow(d.parts[:0], int(size))[:size]
	d.input.Reset(d.frame[atColumnsFrame:])
	if err := d.fill(c.budget, d.parts); err != nil {
		return err
	}
	if d.joiner == nil {
		d.joiner = &columns.Joiner{Yield: c.budget.Yield}
	}
	return d.joiner.Join(plain, d.parts)
}

// chooser compresses the chunks of one object, each in the smallest form that it finds.
type chooser struct {
	codec   *Codec
	options PackOptions
	best    form // of the last chunk for which all forms were tried
	chunks  int
	// estimates is set if only the size of the result is used, which needs no check.
	estimates bool
	declined  bool // the options have ruled out columns for a chunk

	stored, other, unpacked []byte
}

// compress returns the stored form of a chunk, which is valid until the next call, or nil if the chunk does not shrink
// enough. It has decompressed the result with the readers' code, and compared it with the chunk.
func (c *chooser) compress(ctx context.Context, chunk []byte) (_ []byte, err error) {
	if c.stored, err = c.codec.compress(ctx, c.stored[:0], chunk); err != nil {
		return nil, err
	}
	if c.options.Columns == nil || !c.options.Columns() {
		c.declined = true
	} else {
		stored, err := c.inColumns(ctx, chunk)
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err != nil:
			c.options.OnFault(err)
		case stored != nil:
			return stored, nil
		}
	}
	if !gains(len(chunk), len(c.stored)) {
		return nil, nil
	}
	return c.stored, c.check(ctx, chunk, c.stored)
}

// inColumns returns nil unless columns are at least 3% smaller than the zstd frame in c.stored, because they take
// longer to read. It tries all forms on every tryEvery-th chunk, and uses the best until the next.
func (c *chooser) inColumns(ctx context.Context, chunk []byte) (stored []byte, err error) {
	defer func() {
		if cause := recover(); cause != nil { // no content of a record may stop the broker, or its uploads
			stored, err = nil, fmt.Errorf("panic: %v", cause)
		}
	}()
	all := c.chunks%tryEvery == 0
	c.chunks++
	if all {
		c.best = formZstd
	}
	limit := len(c.stored) - len(c.stored)/32
	for _, how := range []form{formFields, formWhole} {
		if !all && how != c.best {
			continue
		}
		start := len(stored)
		if c.other, err = c.codec.split(ctx, c.other[:start], chunk, how); err != nil {
			return nil, err
		}
		size := len(c.other) - start
		if size == 0 {
			break
		}
		if size < limit && gains(len(chunk), size) {
			stored, limit, c.best = c.other[:copy(c.other, c.other[start:])], size, how
		}
	}
	if stored == nil {
		return nil, nil
	}
	return stored, c.check(ctx, chunk, stored)
}

func (c *chooser) check(ctx context.Context, chunk, stored []byte) error {
	if c.estimates {
		return nil
	}
	c.unpacked = slices.Grow(c.unpacked[:0], len(chunk))[:len(chunk)]
	if err := c.codec.decode(ctx, c.unpacked, stored, 0); err != nil {
		// Do not wrap the *CorruptError: the segment itself is intact.
		return fmt.Errorf("the compressor's output is invalid: %s", err.Error())
	}
	for step := range c.codec.budget.Steps(c.unpacked) {
		if !bytes.HasPrefix(chunk, step) {
			return fmt.Errorf("the compressor's output does not decompress to its %d bytes of input", len(c.unpacked))
		}
		chunk = chunk[len(step):]
	}
	return nil
}

package rowfile

import (
	"bytes"
	"compress/bzip2"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/golang/snappy"
	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/zstd"
)

const (
	// usualBlockBytes is how much of a block is decompressed into memory before its size is known. A larger block is
	// measured first, so that one beyond the limit takes little memory.
	usualBlockBytes = 4 << 20
	// maxSnappyRatio is above the best that the format allows: 64 bytes from 3.
	maxSnappyRatio = 22
)

var errLargeBlock = fmt.Errorf("the block is larger than %d MiB, or corrupt: write the file with smaller blocks",
	maxAvroBlockBytes>>20)

// avroCodec decompresses a block. The result uses the memory of dst or of block.
type avroCodec func(dst, block []byte) ([]byte, error)

func (c *Cache) avroCodec(name string) (avroCodec, error) {
	switch name {
	case "", "null":
		return func(_, block []byte) ([]byte, error) { return block, nil }, nil
	case "snappy":
		return decompressSnappy, nil
	case "deflate":
		return streamCodec(c.borrowFlate).decompress, nil
	case "zstandard":
		return streamCodec(func(in io.Reader) (io.Reader, func(), error) {
			return borrowZstd(&c.blockZstd, in, zstd.WithDecoderMaxWindow(maxAvroBlockBytes))
		}).decompress, nil
	case "bzip2":
		return streamCodec(func(in io.Reader) (io.Reader, func(), error) {
			return bzip2.NewReader(in), func() {}, nil
		}).decompress, nil
	}
	return nil, fmt.Errorf("the codec %.40q is not supported: rewrite the file with deflate, snappy, zstandard or bzip2, "+
		"as `avro-tools recodec` does", name)
}

func (c *Cache) borrowFlate(in io.Reader) (_ io.Reader, release func(), err error) {
	decoder, pooled := c.blockFlate.Get().(io.Reader)
	if pooled {
		err = decoder.(flate.Resetter).Reset(in, nil)
	} else {
		decoder = flate.NewReader(in)
	}
	return decoder, func() { c.blockFlate.Put(decoder) }, err
}

func corruptBlock(err error) error {
	// The cause is not wrapped: the block is complete, so io.ErrUnexpectedEOF does not mean a truncated file.
	return errors.New("the file is corrupt: the block cannot be decompressed: " + err.Error())
}

// decompressSnappy is an avroCodec. The block ends with a checksum of the decompressed bytes.
func decompressSnappy(dst, block []byte) ([]byte, error) {
	end := max(len(block)-crc32.Size, 0)
	size, err := snappy.DecodedLen(block[:end])
	switch {
	case err != nil:
		return nil, corruptBlock(err)
	case size > maxAvroBlockBytes:
		return nil, errLargeBlock
	case size > maxSnappyRatio*end:
		return nil, corruptBlock(snappy.ErrCorrupt)
	}
	if dst, err = snappy.Decode(dst[:cap(dst)], block[:end]); err != nil {
		return nil, corruptBlock(err)
	}
	if crc32.ChecksumIEEE(dst) != binary.BigEndian.Uint32(block[end:]) {
		return nil, errors.New("the file is corrupt: the block has a wrong checksum")
	}
	return dst, nil
}

// streamCodec returns a decompressor for in, and a function to call after its use.
type streamCodec func(in io.Reader) (plain io.Reader, release func(), err error)

// decompress is an avroCodec.
func (open streamCodec) decompress(dst, block []byte) ([]byte, error) {
	dst, more, err := open.read(dst, block, max(usualBlockBytes, cap(dst)), 4*len(block))
	if size := len(dst) + int(more); err == nil && size > maxAvroBlockBytes {
		return nil, errLargeBlock
	} else if err == nil && more > 0 {
		dst, _, err = open.read(dst, block, size, size)
	}
	if err != nil {
		return nil, corruptBlock(err)
	}
	return dst, nil
}

// read decompresses up to limit bytes into the memory of dst. It counts the rest until the block exceeds
// maxAvroBlockBytes.
func (open streamCodec) read(dst, block []byte, limit, expected int) (_ []byte, more int64, err error) {
	plain, release, err := open(bytes.NewReader(block))
	if err != nil {
		return nil, 0, err
	}
	defer release()
	if dst, err = readUpTo(dst[:0], plain, limit, expected); err == nil {
		more, err = io.CopyN(io.Discard, plain, int64(maxAvroBlockBytes+1-len(dst)))
	}
	if err == io.EOF {
		err = nil
	}
	return dst, more, err
}

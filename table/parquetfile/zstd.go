package parquetfile

import (
	"github.com/klauspost/compress/zstd"
	library "github.com/parquet-go/parquet-go/compress/zstd"
)

const (
	// zstdBlockBytes is zstd's maximum block size. A page that fits in one block compresses faster, because the encoder
	// keeps no history.
	zstdBlockBytes = 128 << 10
	// zstdWindowBytes is the zstd window size. It is about the size of a page with one record of the default maximum size.
	zstdWindowBytes = 1 << 20
)

// zstdCodec is a Parquet codec that uses zstd's fastest level with full-size blocks. It is not safe for concurrent use.
type zstdCodec struct {
	library.Codec
	encoder *zstd.Encoder
}

// Encode implements compress.Codec.
func (c *zstdCodec) Encode(dst, src []byte) (_ []byte, err error) {
	if c.encoder == nil {
		// Set the window size first, or SpeedFastest halves the block size. Skip zstd's checksum, because Parquet pages have
		// their own.
		c.encoder, err = zstd.NewWriter(nil, zstd.WithWindowSize(zstdWindowBytes), zstd.WithEncoderLevel(zstd.SpeedFastest),
			zstd.WithEncoderConcurrency(1), zstd.WithZeroFrames(true), zstd.WithEncoderCRC(false))
		if err != nil {
			return nil, err
		}
	}
	return c.encoder.EncodeAll(src, dst[:0]), nil
}

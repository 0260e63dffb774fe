package record

import (
	"fmt"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/firnlog/firn/broker/record/greedy"
)

// DefaultLevel selects the default compression level of a codec.
const DefaultLevel = 0

// compressor compresses the records of batches, reusing its encoders from one batch to the next. It is not safe for
// concurrent use.
type compressor struct {
	sink      sink
	gzip      *gzip.Writer
	gzipLevel int
	zstd      *zstd.Encoder
	zstdLevel zstd.EncoderLevel
	lz4       *greedy.Compressor
	lz4HC     *lz4.CompressorHC
}

// sink is the gzip writer's destination. It lets the writer be reused without retaining its output.
type sink struct{ data []byte }

// Write implements io.Writer.
func (s *sink) Write(data []byte) (int, error) {
	s.data = append(s.data, data...)
	return len(data), nil
}

// append compresses src and appends it to dst. Levels are Kafka's (gzip −1 and 1–9, lz4 1–17, zstd −131072 to 22), 0
// is the codec's default, and other values are clamped. Snappy has no levels.
func (c *compressor) append(dst, src []byte, codec Codec, level int) ([]byte, error) {
	switch codec {
	case None:
		return append(dst, src...), nil
	case Gzip:
		return c.appendGzip(dst, src, level)
	case Snappy:
		return appendSnappy(dst, src), nil
	case LZ4:
		return c.appendLZ4(dst, src, level)
	case Zstd:
		return c.appendZstd(dst, src, level)
	}
	return nil, fmt.Errorf("%s does not exist", codec)
}

func (c *compressor) appendGzip(dst, src []byte, level int) ([]byte, error) {
	if level <= DefaultLevel {
		level = gzip.DefaultCompression // −1, which is also Kafka's default
	}
	level = min(level, gzip.BestCompression)
	c.sink.data = dst
	defer func() { c.sink.data = nil }()
	if c.gzip == nil || c.gzipLevel != level {
		writer, err := gzip.NewWriterLevel(&c.sink, level)
		if err != nil {
			return nil, err
		}
		c.gzip, c.gzipLevel = writer, level
	} else {
		c.gzip.Reset(&c.sink)
	}
	if _, err := c.gzip.Write(src); err != nil {
		return nil, err
	}
	if err := c.gzip.Close(); err != nil {
		return nil, err
	}
	return c.sink.data, nil
}

func (c *compressor) appendZstd(dst, src []byte, level int) ([]byte, error) {
	// The library maps zstd levels to four speeds: up to 2 (including negative levels), 3–5, 6–9, and above.
	speed := zstd.SpeedDefault
	if level != DefaultLevel {
		speed = zstd.EncoderLevelFromZstd(level)
	}
	if c.zstd == nil || c.zstdLevel != speed {
		// Omit the zstd checksum, because the batch has its own.
		encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(speed),
			zstd.WithEncoderCRC(false))
		if err != nil {
			return nil, err
		}
		c.zstd, c.zstdLevel = encoder, speed
	}
	return c.zstd.EncodeAll(src, dst), nil
}

// compressors is a pool of reusable compressors. The zero value is ready to use.
type compressors struct{ pool sync.Pool }

func (p *compressors) get() *compressor {
	if c, ok := p.pool.Get().(*compressor); ok {
		return c
	}
	return new(compressor)
}

func (p *compressors) put(c *compressor) { p.pool.Put(c) }

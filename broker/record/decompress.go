package record

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

const (
	// readChunk is the read size for gzip and zstd: large enough to amortize the calls, small enough for the CPU
	// cache.
	readChunk = 64 << 10
	// maxDecompressed limits the decompressed size of one batch. It matches franz-go's limit, and is far above any
	// reasonable batch.size. Without a limit, a megabyte of input could keep a core busy for minutes.
	maxDecompressed = 1 << 30
	// maxZstdWindow is the largest window that is decompressed as a stream. The decoder allocates the whole window up
	// front, so the size that a frame declares cannot be trusted. Levels up to 19 need no more.
	maxZstdWindow = 8 << 20
	// maxZstdWhole limits the decompressed size of a zstd frame whose window exceeds maxZstdWindow. Such a frame is
	// decompressed into memory all at once.
	maxZstdWhole = 128 << 20
	// maxKeptBuffer is the largest buffer kept for the next batch. It is the largest lz4 block; larger buffers are
	// rare.
	maxKeptBuffer = 4 << 20
)

var (
	errTooMuch   = errors.New("the decompressed size exceeds the limit for one batch")
	errTruncated = errors.New("compressed data is truncated")
)

// source decompresses the records of one batch piece by piece. It holds one block or window of the codec at a time,
// except for zstd frames with a large window (see maxZstdWhole). Sizes that the data declares are checked against
// limits before memory is allocated.
type source struct {
	codec    Codec
	produced int64
	limit    int64
	plain    []byte // the data for codec None, until next returns it
	input    bytes.Reader
	buffer   []byte // gzip and zstd read into it; lz4 and snappy decode a block into it
	gzip     *gzip.Reader
	zstd     *zstd.Decoder
	whole    []byte // the decompressed content of a zstd frame with a large window
	isWhole  bool
	lz4      lz4Frame
	snappy   snappyStream
}

// reset starts decompressing the records of a batch.
func (s *source) reset(codec Codec, data []byte, limit int64) error {
	s.codec, s.produced, s.limit = codec, 0, limit
	switch codec {
	case None:
		s.plain = data
		return nil
	case Gzip:
		return s.resetGzip(data)
	case Snappy:
		return s.snappy.reset(data)
	case LZ4:
		return s.lz4.reset(data)
	case Zstd:
		return s.resetZstd(data)
	}
	return fmt.Errorf("%s does not exist", codec)
}

// next returns the next non-empty piece of decompressed data, or io.EOF. The piece is valid until the following call.
func (s *source) next() ([]byte, error) {
	piece, err := s.piece()
	if err != nil {
		return nil, err
	}
	s.produced += int64(len(piece))
	if s.produced > s.limit {
		return nil, errTooMuch
	}
	return piece, nil
}

func (s *source) piece() (piece []byte, err error) {
	switch s.codec {
	case Gzip:
		return s.read(s.gzip)
	case Snappy:
		piece, s.buffer, err = s.snappy.next(s.buffer)
		return piece, err
	case LZ4:
		piece, s.buffer, err = s.lz4.next(s.buffer)
		return piece, err
	case Zstd:
		if s.isWhole {
			return take(&s.whole)
		}
		return s.read(s.zstd)
	}
	return take(&s.plain)
}

// take returns *data and sets it to nil. It returns io.EOF if *data is empty.
func take(data *[]byte) ([]byte, error) {
	piece := *data
	*data = nil
	if len(piece) == 0 {
		return nil, io.EOF
	}
	return piece, nil
}

func (s *source) read(from io.Reader) ([]byte, error) {
	s.buffer = slices.Grow(s.buffer[:0], readChunk)
	for {
		n, err := from.Read(s.buffer[:readChunk])
		if n > 0 {
			// If an error came with the data, the next Read returns it again.
			return s.buffer[:n], nil
		}
		if err != nil {
			return nil, err
		}
	}
}

func (s *source) resetGzip(data []byte) error {
	s.input.Reset(data)
	if s.gzip == nil {
		s.gzip = new(gzip.Reader)
	}
	return s.gzip.Reset(&s.input)
}

func (s *source) resetZstd(data []byte) error {
	var header zstd.Header
	if err := header.Decode(data); err != nil {
		return err
	}
	window := header.WindowSize
	if header.SingleSegment {
		window = header.FrameContentSize
	}
	s.isWhole = window > maxZstdWindow
	if s.isWhole {
		return s.decodeWhole(data)
	}
	s.input.Reset(data)
	if s.zstd == nil {
		decoder, err := zstd.NewReader(&s.input, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
			zstd.WithDecoderMaxWindow(maxZstdWindow))
		s.zstd = decoder
		return err
	}
	return s.zstd.Reset(&s.input)
}

// decodeWhole decompresses a zstd frame with a large window in one piece. Such frames are rare (levels 20 to 22), so
// it uses a temporary decoder.
func (s *source) decodeWhole(data []byte) error {
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxMemory(uint64(min(s.limit, maxZstdWhole))))
	if err != nil {
		return err
	}
	defer decoder.Close()
	s.whole, err = decoder.DecodeAll(data, nil)
	if errors.Is(err, zstd.ErrDecoderSizeExceeded) {
		return errTooMuch
	}
	return err
}

// release drops the references to the batch and any oversized buffer.
func (s *source) release() error {
	s.plain, s.whole = nil, nil
	if cap(s.buffer) > maxKeptBuffer {
		s.buffer = nil
	}
	s.input.Reset(nil)
	s.lz4, s.snappy = lz4Frame{}, snappyStream{}
	if s.zstd != nil {
		return s.zstd.Reset(nil)
	}
	return nil
}

// sources is a pool of reusable decompressors. The zero value is ready to use.
type sources struct{ pool sync.Pool }

func (p *sources) get() *source {
	if s, ok := p.pool.Get().(*source); ok {
		return s
	}
	return new(source)
}

func (p *sources) put(s *source) {
	// A source that cannot be released is left to the garbage collector.
	if s.release() == nil {
		p.pool.Put(s)
	}
}

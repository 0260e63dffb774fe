package rowfile

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/snappy"
)

const (
	xerialMagic       = "\x82SNAPPY\x00"
	xerialHeaderBytes = 16
	// maxXerialBlockBytes is well above the 32 KiB that snappy-java puts into a block.
	maxXerialBlockBytes = 8 << 20
)

// xerialReader reads the stream format of snappy-java: a header, and blocks with their sizes. Package xerial decodes
// only whole buffers.
type xerialReader struct {
	in                  countedReader
	stored, plain, rest []byte
}

// unpackXerial returns the content of in, which need not be in that format.
func unpackXerial(in io.Reader) io.Reader {
	buffered := bufio.NewReader(in)
	if head, err := buffered.Peek(xerialHeaderBytes); err != nil || string(head[:len(xerialMagic)]) != xerialMagic {
		return buffered
	}
	_, _ = buffered.Discard(xerialHeaderBytes) // they are in the buffer
	return &xerialReader{in: countedReader{in: buffered}}
}

func (x *xerialReader) Read(p []byte) (n int, err error) {
	for len(x.rest) == 0 && err == nil {
		err = x.readBlock()
	}
	n = copy(p, x.rest)
	x.rest = x.rest[n:]
	return n, err
}

func (x *xerialReader) readBlock() (err error) {
	if _, err := x.in.in.Peek(1); err != nil {
		return err
	}
	if x.stored, err = x.in.take(x.stored, 4); err != nil {
		return err
	}
	size := int64(binary.BigEndian.Uint32(x.stored))
	if x.stored, err = x.in.take(x.stored, min(size, maxXerialBlockBytes)); err != nil {
		return err
	}
	if plain, _ := snappy.DecodedLen(x.stored); max(int64(plain), size) > maxXerialBlockBytes {
		return errors.New("the file is corrupt: a Snappy block is too large")
	}
	if x.plain, err = snappy.Decode(x.plain[:cap(x.plain)], x.stored); err != nil {
		return fmt.Errorf("the file is corrupt: %w", err)
	}
	x.rest = x.plain
	return nil
}

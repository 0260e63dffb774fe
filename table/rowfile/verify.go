package rowfile

import (
	"bufio"
	"fmt"
	"io"
)

// verifyPacked decompresses a whole file and discards the result. A checksum follows the data that it covers, and a
// flipped bit can change rows without any other sign, so no row may be used before this has succeeded.
func verifyPacked(file RandomAccess, options Options, sink *sinkFormat) error {
	r := &Reader{options: options, sink: sink}
	defer r.Close()
	in := io.NewSectionReader(file, 0, file.Size())
	content, err := r.unpack(in, bufio.NewReaderSize(in, pieceBytes))
	if err != nil {
		return err
	}
	// Only Read is passed on, because lz4 does not allow WriteTo after it.
	if size, err := io.Copy(io.Discard, struct{ io.Reader }{content.buffered}); err != nil {
		return fmt.Errorf("after %d bytes of content: %w; the rows of a compressed file are imported only after its "+
			"checksum has passed, so replace it, or decompress and check it yourself", size, damaged(err))
	}
	return nil
}

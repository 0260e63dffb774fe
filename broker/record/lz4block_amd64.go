//go:build !purego

package record

import "github.com/pierrec/lz4/v4"

// decodeLZ4Block is lz4.UncompressBlock, in less time. It may write to all of dst. The library decodes the end of the
// block and all from the first unsound sequence on, so the library alone refuses blocks.
func decodeLZ4Block(dst, src []byte) (int, error) {
	written, read := decodeLZ4Front(dst, src)
	n, err := lz4.UncompressBlockWithDict(src[read:], dst[written:], dst[:written])
	if err != nil {
		return 0, err
	}
	return written + n, nil
}

// decodeLZ4Front decodes whole sequences while they are sound and far from the ends of dst and src. That saves most
// checks of bounds.
//
//go:noescape
func decodeLZ4Front(dst, src []byte) (written, read int)

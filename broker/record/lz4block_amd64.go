//go:build !purego

package record

import "github.com/pierrec/lz4/v4"

// decodeLZ4Block is a faster lz4.UncompressBlock. It may write to all of dst. The assembly fast path stops near the end
// of the block or at the first invalid sequence, and the lz4 package decodes the rest, so all errors come from that
// package.
func decodeLZ4Block(dst, src []byte) (int, error) {
	written, read := decodeLZ4Front(dst, src)
	n, err := lz4.UncompressBlockWithDict(src[read:], dst[written:], dst[:written])
	if err != nil {
		return 0, err
	}
	return written + n, nil
}

// decodeLZ4Front decodes whole sequences while they are valid and far from the ends of dst and src. That saves most
// bounds checks.
//
//go:noescape
func decodeLZ4Front(dst, src []byte) (written, read int)

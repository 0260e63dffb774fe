//go:build !amd64 || purego

package record

import (
	"hash/crc32"

	"github.com/pierrec/lz4/v4"
)

// checksum is the CRC-32C of data. It relies on the standard library keeping one table for Castagnoli's polynomial.
func checksum(data []byte) uint32 { return crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)) }

func decodeLZ4Block(dst, src []byte) (int, error) { return lz4.UncompressBlock(src, dst) }

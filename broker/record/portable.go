//go:build !amd64 || purego

package record

import (
	"hash/crc32"

	"github.com/pierrec/lz4/v4"
)

// UpdateCRC adds data to a CRC-32C. It relies on the standard library keeping one table for Castagnoli's polynomial.
func UpdateCRC(crc uint32, data []byte) uint32 {
	return crc32.Update(crc, crc32.MakeTable(crc32.Castagnoli), data)
}

func decodeLZ4Block(dst, src []byte) (int, error) { return lz4.UncompressBlock(src, dst) }

//go:build !amd64 || purego

package record

import (
	"hash/crc32"

	"github.com/pierrec/lz4/v4"
)

// UpdateCRC returns the result of adding data to the CRC-32C crc. Calling MakeTable each time is cheap, because the
// standard library caches the Castagnoli table.
func UpdateCRC(crc uint32, data []byte) uint32 {
	return crc32.Update(crc, crc32.MakeTable(crc32.Castagnoli), data)
}

func decodeLZ4Block(dst, src []byte) (int, error) { return lz4.UncompressBlock(src, dst) }

//go:build !purego

package record

import (
	"hash/crc32"

	"golang.org/x/sys/cpu"
)

const (
	crcStride = 128 // bytes that crcOfStrides takes at a time
	// crcMinStrided is a length from which strides gain more than their last step costs.
	crcMinStrided = 2 << 10
)

// UpdateCRC adds data to a CRC-32C. A processor can compute it with the CRC32 instruction or by carry-less
// multiplication. The standard library uses only the first; here both work at once, each on half of the bytes.
func UpdateCRC(crc uint32, data []byte) uint32 {
	// AVX2 is not used: it tells processors that multiply fast from older ones.
	if len(data) >= crcMinStrided && cpu.X86.HasAVX2 && cpu.X86.HasPCLMULQDQ && cpu.X86.HasSSE42 {
		whole := len(data) - len(data)%crcStride
		crc, data = crcOfStrides(data[:whole], crc), data[whole:]
	}
	return crc32.Update(crc, crc32.MakeTable(crc32.Castagnoli), data) // the library keeps one such table
}

// crcOfStrides is UpdateCRC for one or more whole strides.
//
//go:noescape
func crcOfStrides(data []byte, crc uint32) uint32

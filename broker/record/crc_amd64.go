//go:build !purego

package record

import (
	"hash/crc32"

	"golang.org/x/sys/cpu"
)

const (
	crcStride = 128 // bytes that crcOfStrides takes at a time
	// crcMinStrided is the shortest input for which crcOfStrides is used. Below it, the function's final combining step
	// costs more than the function saves.
	crcMinStrided = 2 << 10
)

// UpdateCRC returns the result of adding data to the CRC-32C crc. The standard library uses only the CRC32 instruction.
// For long inputs on suitable CPUs, UpdateCRC runs that instruction and carry-less multiplication in parallel, each on
// half of the bytes.
func UpdateCRC(crc uint32, data []byte) uint32 {
	// AVX2 instructions are not used. The flag only identifies CPUs with fast carry-less multiplication.
	if len(data) >= crcMinStrided && cpu.X86.HasAVX2 && cpu.X86.HasPCLMULQDQ && cpu.X86.HasSSE42 {
		whole := len(data) - len(data)%crcStride
		crc, data = crcOfStrides(data[:whole], crc), data[whole:]
	}
	return crc32.Update(crc, crc32.MakeTable(crc32.Castagnoli), data) // MakeTable returns a cached table for Castagnoli
}

// crcOfStrides adds data to the CRC-32C crc. len(data) must be a positive multiple of crcStride.
//
//go:noescape
func crcOfStrides(data []byte, crc uint32) uint32

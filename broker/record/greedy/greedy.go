package greedy

import (
	"encoding/binary"
	"math/bits"
)

// Style is a compressor together with its framing. Segment objects store these numbers.
type Style uint8

const (
	// None is no compression.
	None Style = iota
	// LZ4 is what the Java client, librdkafka and firn send at the default level.
	LZ4
	// SnappyJava is what the Java client sends.
	SnappyJava
	// SnappyC is what librdkafka sends.
	SnappyC
	// SnappyGo is what the broker writes with github.com/golang/snappy.
	SnappyGo
	// Styles is the number of styles.
	Styles
)

// minMatch is the number of bytes that are hashed, and so the length of the shortest match.
const minMatch = 4

// Compressor holds a hash table of positions in a block. It is not safe for concurrent use. The zero value is ready.
type Compressor struct{ table [1 << snappyTableBits]uint16 }

// Append compresses src and appends it to dst. style must be below Styles.
func (c *Compressor) Append(dst, src []byte, style Style) []byte {
	switch style {
	case None:
		return append(dst, src...)
	case LZ4:
		return AppendLZ4Frame(dst, src, c.appendLZ4Block)
	case SnappyC:
		return c.appendSnappy(dst, src, style)
	}
	return c.appendXerial(dst, src, style)
}

func word(src []byte, at int) uint32 { return binary.LittleEndian.Uint32(src[at : at+4]) }

// matchEnd returns the first position from at on where src differs from the bytes that are distance before it.
func matchEnd(src []byte, at, distance int) int {
	for ; at+8 <= len(src); at += 8 {
		earlier := binary.LittleEndian.Uint64(src[at-distance : at-distance+8])
		if differ := binary.LittleEndian.Uint64(src[at:at+8]) ^ earlier; differ != 0 {
			return at + bits.TrailingZeros64(differ)/8
		}
	}
	for at < len(src) && src[at] == src[at-distance] {
		at++
	}
	return at
}

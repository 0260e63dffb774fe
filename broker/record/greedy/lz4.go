package greedy

import (
	"encoding/binary"
	"slices"
)

const (
	// lz4Header starts a frame of independent blocks of 64 KiB, without checksums or a content size.
	lz4Header     = "\x04\x22\x4d\x18\x60\x40\x82"
	lz4BlockBytes = 64 << 10
	lz4Stored     = 1 << 31 // in a block's size: the block is not compressed
	lz4TableBits  = 13
	// The block format requires that no match starts in the last 12 bytes, and that the last 5 bytes are literals.
	lz4MatchMargin   = 12
	lz4LiteralMargin = 5
	// lz4Extended, as a length in a token, says that more bytes of the length follow.
	lz4Extended = 15
)

// AppendLZ4Frame appends src to dst as a frame like that of Kafka's Java producer. appendBlock compresses one block. If
// it appends nothing, or at least as much as its input, the block is stored uncompressed.
func AppendLZ4Frame(dst, src []byte, appendBlock func(dst, block []byte) []byte) []byte {
	dst = append(dst, lz4Header...)
	for block := range slices.Chunk(src, lz4BlockBytes) {
		start := len(dst) + 4
		dst = appendBlock(append(dst, 0, 0, 0, 0), block)
		size := uint32(len(dst) - start)
		if size == 0 || int(size) >= len(block) {
			dst, size = append(dst[:start], block...), uint32(len(block))|lz4Stored
		}
		binary.LittleEndian.PutUint32(dst[start-4:], size)
	}
	return append(dst, 0, 0, 0, 0)
}

func lz4Hash(word uint32) uint32 { return word * 2654435761 >> (32 - lz4TableBits) }

// appendLZ4Block takes the first match that the table offers at each position, and extends it in both directions.
func (c *Compressor) appendLZ4Block(dst, src []byte) []byte {
	table := (*[1 << lz4TableBits]uint16)(c.table[:])
	clear(table[:])
	last := len(src) - lz4MatchMargin // the last position at which a match may start
	done := 0
	for at, misses := 1, 0; ; {
		// After 65 misses in a row, the search takes longer and longer steps.
		next := at + max(1, (misses+63)>>6)
		if next > last+1 {
			break
		}
		here := word(src, at)
		slot := &table[lz4Hash(here)]
		match := int(*slot)
		*slot = uint16(at)
		if word(src, match) != here {
			at, misses = next, misses+1
			continue
		}
		end := matchEnd(src[:len(src)-lz4LiteralMargin], at+minMatch, at-match)
		for at > done && match > 0 && src[at-1] == src[match-1] {
			at, match = at-1, match-1
		}
		length := end - at - minMatch
		dst = appendLZ4Literals(dst, src[done:at], length)
		dst = append(dst, byte(at-match), byte((at-match)>>8))
		if length >= lz4Extended {
			dst = appendLZ4Length(dst, length)
		}
		table[lz4Hash(word(src, end-2))] = uint16(end - 2)
		at, done, misses = end, end, -1 // the position right after a match does not count as a miss
	}
	return appendLZ4Literals(dst, src[done:], 0)
}

// appendLZ4Literals appends the token of a sequence, and its literals.
func appendLZ4Literals(dst, literals []byte, matchLength int) []byte {
	dst = append(dst, byte(min(len(literals), lz4Extended)<<4|min(matchLength, lz4Extended)))
	if len(literals) >= lz4Extended {
		dst = appendLZ4Length(dst, len(literals))
	}
	return append(dst, literals...)
}

func appendLZ4Length(dst []byte, length int) []byte {
	for length -= lz4Extended; length >= 255; length -= 255 {
		dst = append(dst, 255)
	}
	return append(dst, byte(length))
}

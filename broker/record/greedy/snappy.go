package greedy

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

const (
	// xerialHeader starts the framing of the Java client, in which each block has its size before it.
	xerialHeader     = "\x82SNAPPY\x00\x00\x00\x00\x01\x00\x00\x00\x01"
	xerialBlockBytes = 32 << 10
	// snappyFragmentBytes is the size of the parts of a block that are compressed independently.
	snappyFragmentBytes = 64 << 10
	snappyTableBits     = 14
	snappyMinTableBits  = 8
	snappyMargin        = 15 // no match starts in the last bytes of a fragment
)

func (c *Compressor) appendXerial(dst, src []byte, style Style) []byte {
	dst = append(dst, xerialHeader...)
	for block := range slices.Chunk(src, xerialBlockBytes) {
		start := len(dst) + 4
		dst = c.appendSnappy(append(dst, 0, 0, 0, 0), block, style)
		binary.BigEndian.PutUint32(dst[start-4:], uint32(len(dst)-start))
	}
	return dst
}

func (c *Compressor) appendSnappy(dst, src []byte, style Style) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(src)))
	for fragment := range slices.Chunk(src, snappyFragmentBytes) {
		dst = c.appendSnappyFragment(dst, fragment, style)
	}
	return dst
}

// appendSnappyFragment takes the first match that the table offers at each position, and extends it forwards. The
// styles differ in which bits of the hash they use, and in how fast the steps grow where nothing matches.
func (c *Compressor) appendSnappyFragment(dst, src []byte, style Style) []byte {
	tableBits := min(max(bits.Len(uint(len(src)-1)), snappyMinTableBits), snappyTableBits)
	shift, mask := uint(32-tableBits), uint32(1)<<tableBits-1
	if style == SnappyJava {
		shift = 32 - snappyTableBits
	}
	slotOf := func(word uint32) *uint16 { return &c.table[word*0x1e35a7bd>>(shift&31)&mask&(1<<snappyTableBits-1)] }
	clear(c.table[:mask+1])
	limit, done := len(src)-snappyMargin, 0
	for at, skip := 1, 32; ; {
		step := max(1, skip>>5)
		if at+step > limit {
			break
		}
		here := word(src, at)
		slot := slotOf(here)
		match := int(*slot)
		*slot = uint16(at)
		if word(src, match) != here {
			at, skip = at+step, skip+1
			if style != SnappyC {
				skip += step - 1
			}
			continue
		}
		end := matchEnd(src, at+minMatch, at-match)
		dst = appendSnappyCopy(appendSnappyLiteral(dst, src[done:at]), at-match, end-at)
		at, done, skip = end, end, 31
		if end < limit { // the position right after a match does not count as a miss
			*slotOf(word(src, end-1)) = uint16(end - 1)
		}
	}
	return appendSnappyLiteral(dst, src[done:])
}

func appendSnappyLiteral(dst, literal []byte) []byte {
	switch n := len(literal) - 1; {
	case n < 0:
		return dst
	case n < 60:
		dst = append(dst, byte(n<<2))
	case n < 1<<8:
		dst = append(dst, 60<<2, byte(n))
	default:
		dst = append(dst, 61<<2, byte(n), byte(n>>8))
	}
	return append(dst, literal...)
}

func appendSnappyCopy(dst []byte, distance, length int) []byte {
	for length > 64 {
		part := 64
		if length < 64+minMatch {
			part = 64 - minMatch
		}
		dst, length = append(dst, byte((part-1)<<2|2), byte(distance), byte(distance>>8)), length-part
	}
	if length < 12 && distance < 1<<11 {
		return append(dst, byte(distance>>8<<5|(length-minMatch)<<2|1), byte(distance))
	}
	return append(dst, byte((length-1)<<2|2), byte(distance), byte(distance>>8))
}

package index

import (
	"encoding/binary"
	"hash/crc32"
	"math/bits"

	"github.com/firnlog/firn/tiering/objectstore"
)

// A page holds the entries whose hashes start with the page's number. Their values are sorted and Rice-coded: each
// distance to the previous value is split into a high part in unary and a low part of riceBits bits.

// riceBits returns the size of the low part for a page with count values. It is the logarithm of their mean distance.
func (h *Header) riceBits(count int) int { return max(h.valueBits()-bits.Len(uint(count)), 0) }

// pageChecksum returns the checksum of a page. It includes the salt and the page's number, so that it also detects an
// index that was rebuilt after its header was read.
func (h *Header) pageChecksum(number int, page []byte) uint32 {
	seed := binary.BigEndian.AppendUint16(h.salt[:], uint16(number))
	return crc32.Update(crc32.Checksum(seed, objectstore.Castagnoli), objectstore.Castagnoli, page)
}

// encodePage overwrites dst with a page. Its entries are sorted and distinct.
func (h *Header) encodePage(dst []byte, number int, entries []entry) []byte {
	w := bitWriter{data: binary.AppendUvarint(dst[:0], uint64(len(entries)))}
	low, blockBits, previous := h.riceBits(len(entries)), h.blockBits(), uint64(0)
	for _, e := range entries {
		value := h.hashInPage(e.hash())<<blockBits | uint64(e.block())
		for range (value - previous) >> low {
			w.write(1, 1)
		}
		w.write((value-previous)&(1<<low-1), low+1) // the leading zero ends the high part
		previous = value
	}
	w.write(0, -w.count&7)
	return binary.BigEndian.AppendUint32(w.data, h.pageChecksum(number, w.data))
}

func (h *Header) pageOf(hash uint32) int { return int(uint64(hash) >> (hashBits - h.pageBits)) }

func (h *Header) hashInPage(hash uint32) uint64 { return uint64(hash) & (1<<(hashBits-h.pageBits) - 1) }

func (h *Header) checkPage(number int, page []byte) error {
	end := len(page) - checksumBytes
	if end < 1 || h.pageChecksum(number, page[:end]) != binary.BigEndian.Uint32(page[end:]) {
		return damaged("the checksum of page %d does not match", number)
	}
	return nil
}

// decodePage checks a page, and calls visit with each entry's hashInPage and block.
func (h *Header) decodePage(number int, page []byte, visit func(hash uint64, block int)) error {
	if err := h.checkPage(number, page); err != nil {
		return err
	}
	f := fields{rest: page[:len(page)-checksumBytes]}
	count := int(f.number(8 * int64(len(page))))
	r, low, blockBits, value := bitReader{data: f.rest}, h.riceBits(count), h.blockBits(), uint64(0)
	for range count {
		for r.read(1) == 1 && value>>h.valueBits() == 0 {
			value += 1 << low
		}
		value += r.read(low)
		block := int(value & (1<<blockBits - 1))
		if f.bad = r.short || value>>h.valueBits() != 0 || block >= len(h.blocks); f.bad {
			break
		}
		visit(value>>blockBits, block)
	}
	if f.bad || len(r.data) > 0 {
		return damaged("page %d is malformed", number)
	}
	return nil
}

// bitWriter appends numbers of up to 56 bits, the most significant bit first.
type bitWriter struct {
	data    []byte
	pending uint64 // its lowest count bits are not in data yet
	count   int
}

func (w *bitWriter) write(value uint64, size int) {
	w.pending, w.count = w.pending<<size|value, w.count+size
	for ; w.count >= 8; w.count -= 8 {
		w.data = append(w.data, byte(w.pending>>(w.count-8)))
	}
}

// bitReader reads what bitWriter has written. Past the end, it returns 0 and sets short.
type bitReader struct {
	data    []byte
	pending uint64
	count   int
	short   bool
}

func (r *bitReader) read(size int) uint64 {
	for ; r.count < size; r.count += 8 {
		if len(r.data) == 0 {
			r.short = true
			return 0
		}
		r.pending, r.data = r.pending<<8|uint64(r.data[0]), r.data[1:]
	}
	r.count -= size
	return r.pending >> r.count & (1<<size - 1)
}

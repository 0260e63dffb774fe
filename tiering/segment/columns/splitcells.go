package columns

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"math"
	"math/bits"
	"slices"
	"strings"
)

const (
	// maxDictionary lets the indexes of a column fit into two bytes.
	maxDictionary = 1<<16 - 1
	// maxPattern is the size of the longest cell that is examined for digits.
	maxPattern = 256
	// minCells is the size of the smallest column for which anything but text pays.
	minCells = 8
)

// cellWriter chooses how the cells of each column are stored.
type cellWriter struct {
	records []byte
	worked  func(size int)
	entries int // of all dictionaries
	table   []uint16
}

// encoded is one way to store cells, with an estimate of its compressed size in bits.
type encoded struct {
	layout
	cost float64
}

func (e *encoded) add(other encoded) {
	e.directory, e.parts = append(e.directory, other.directory...), append(e.parts, other.parts...)
	e.cost += other.cost
}

func (w *cellWriter) bytes(cell span) []byte {
	w.worked(int(cell.end - cell.start))
	return w.records[cell.start:cell.end]
}

func (w *cellWriter) write(out *layout, cells []span) {
	best := planes(nil, false)
	indexes, entries := w.dictionary(cells)
	typed, found := w.typed(cells)
	if found {
		best.add(typed)
	}
	if indexes != nil {
		indexed := planes(indexes, false)
		stored, isTyped := w.typed(entries)
		if !isTyped {
			stored = w.text(entries)
		}
		indexed.add(stored)
		if !found || indexed.cost < best.cost {
			best, w.entries = indexed, w.entries+len(entries)
		}
	} else if !found {
		best.add(w.text(cells))
	}
	out.directory, out.parts = append(out.directory, best.directory...), append(out.parts, best.parts...)
}

// dictionary returns nil unless at least a quarter of the cells repeat an earlier one.
func (w *cellWriter) dictionary(cells []span) (indexes []int64, entries []span) {
	if len(cells) < minCells {
		return nil, nil
	}
	limit := min(len(cells)-len(cells)/4, maxDictionary, maxEntries-w.entries)
	w.table = append(w.table[:0], make([]uint16, 2<<bits.Len(uint(limit)))...)
	seed, mask := maphash.MakeSeed(), uint64(len(w.table)-1)
	indexes = make([]int64, len(cells))
	for i, cell := range cells {
		text := w.bytes(cell)
		slot := maphash.Bytes(seed, text) & mask
		for ; w.table[slot] != 0; slot = (slot + 1) & mask {
			if entry := entries[w.table[slot]-1]; bytes.Equal(w.records[entry.start:entry.end], text) {
				break
			}
		}
		if indexes[i] = int64(w.table[slot]); indexes[i] == 0 {
			if len(entries) == limit {
				return nil, nil
			}
			entries = append(entries, cell)
			w.table[slot] = uint16(len(entries))
		}
	}
	return indexes, entries
}

func (w *cellWriter) text(cells []span) (out encoded) {
	size := 0
	for _, cell := range cells {
		size += int(cell.end-cell.start) + 2
	}
	data := make([]byte, 0, size)
	for _, cell := range cells {
		data = appendText(data, w.bytes(cell))
	}
	out.number(kindText)
	out.part(data)
	out.cost = 4 * float64(len(data))
	return out
}

// typed stores cells as numbers or digits, if all of them have one form.
func (w *cellWriter) typed(cells []span) (out encoded, found bool) {
	if len(cells) < minCells {
		return out, false
	}
	if out, found = w.numbers(cells); found {
		return out, true
	}
	pattern, holes, decimal := w.pattern(cells)
	switch {
	case len(holes) == 0:
		return out, false
	case decimal && len(holes) <= maxDigits:
		values := make([]int64, len(cells))
		for i, cell := range cells {
			text := w.bytes(cell)
			for _, at := range holes {
				values[i] = 10*values[i] + int64(text[at]-'0')
			}
		}
		out.number(kindDigits)
		out.directory = appendText(out.directory, pattern)
		out.add(cheapest(values))
		return out, true
	}
	size := (len(holes) + 1) / 2
	data := make([]byte, len(cells)*size)
	for i, cell := range cells {
		text := w.bytes(cell)
		for digit, at := range holes {
			data[i*size+digit/2] |= (text[at]&15 + text[at]>>6*9) << (4 - digit%2*4)
		}
	}
	out.number(kindHex)
	out.directory = appendText(out.directory, pattern)
	out.part(data)
	out.cost = 8 * float64(len(data))
	return out, true
}

// numbers stores cells that are a common prefix and a decimal number, all with the same number of decimal places.
func (w *cellWriter) numbers(cells []span) (out encoded, found bool) {
	first := w.bytes(cells[0])
	prefix := first[:max(bytes.IndexAny(first, "0123456789"), 0)]
	if string(prefix) == "-" {
		prefix = nil
	}
	scale := 0
	if point := bytes.IndexByte(first[len(prefix):], '.'); point >= 0 {
		scale = len(first) - len(prefix) - point - 1
	}
	var values []int64
	for _, cell := range cells {
		text, hasPrefix := bytes.CutPrefix(w.bytes(cell), prefix)
		value, valid := parseNumber(text, scale)
		if !hasPrefix || !valid {
			return out, false
		}
		values = append(slices.Grow(values, len(cells)-len(values)), value)
	}
	out.number(kindNumber)
	out.directory = appendText(out.directory, prefix)
	out.number(scale)
	out.add(cheapest(values))
	return out, true
}

// parseNumber accepts only what appendNumber writes.
func parseNumber(text []byte, scale int) (value int64, valid bool) {
	text, negative := bytes.CutPrefix(text, []byte("-"))
	point, digits := len(text), len(text)
	if scale > 0 {
		point, digits = len(text)-scale-1, len(text)-1
	}
	if point < 1 || digits > maxDigits || point > 1 && text[0] == '0' {
		return 0, false
	}
	for at, b := range text {
		switch {
		case at != point && b-'0' <= 9:
			value = 10*value + int64(b-'0')
		case at != point || b != '.':
			return 0, false
		}
	}
	if negative {
		return -value, value != 0
	}
	return value, true
}

// pattern finds the positions at which cells of one size differ. It returns none unless they hold only hexadecimal
// digits in lower case. decimal reports whether all are decimal digits.
func (w *cellWriter) pattern(cells []span) (pattern []byte, holes []int, decimal bool) {
	first := w.bytes(cells[0])
	if len(first) > maxPattern || bytes.IndexByte(first, hole) >= 0 {
		return nil, nil, false
	}
	pattern, decimal = bytes.Clone(first), true
	for _, cell := range cells[1:] {
		text := w.bytes(cell)
		if len(text) != len(first) {
			return nil, nil, false
		}
		for at, b := range text {
			if b == first[at] {
				continue
			}
			if b-'0' > 9 && b-'a' > 5 {
				return nil, nil, false
			}
			pattern[at], decimal = hole, decimal && b <= '9'
		}
	}
	for at, b := range first {
		if pattern[at] != hole {
			continue
		}
		if strings.IndexByte(hexDigits, b) < 0 {
			return nil, nil, false
		}
		holes, decimal = append(holes, at), decimal && b <= '9'
	}
	return pattern, holes, decimal
}

func cheapest(values []int64) encoded {
	plain, delta := planes(values, false), planes(values, true)
	if delta.cost < plain.cost {
		return delta
	}
	return plain
}

// planes stores values as type numbers reads them.
func planes(values []int64, delta bool) (out encoded) {
	out.number(len(values))
	if len(values) == 0 {
		return out
	}
	base, flag := slices.Min(values), 0
	if delta {
		base, flag = values[0], 1
	}
	stored, all, previous := make([]uint64, len(values)), uint64(1), base
	for i, value := range values {
		stored[i] = uint64(value - base)
		if delta {
			stored[i], previous = zigzag(value-previous), value
		}
		all |= stored[i]
	}
	width := (bits.Len64(all) + 7) / 8
	out.number(width - 1)
	out.number(flag)
	out.directory = binary.AppendVarint(out.directory, base)
	for shift := 0; shift < 8*width; shift += 8 {
		plane := make([]byte, len(stored))
		var counts [256]int
		for i, value := range stored {
			plane[i] = byte(value >> (shift & 63))
			counts[plane[i]]++
		}
		for _, count := range counts {
			if count > 0 {
				out.cost += float64(count) * math.Log2(float64(len(plane))/float64(count))
			}
		}
		out.parts = append(out.parts, plane)
	}
	return out
}

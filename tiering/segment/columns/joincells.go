package columns

import (
	"strconv"
)

// cells reads the cells of a column in order.
type cells struct {
	// indexes has, for each cell, 0 if it is new, or else the number of an earlier new cell. Without it, all are new.
	indexes numbers
	entries []span // in Joiner.dictionary

	kind    int
	pattern []byte // the fixed text of all cells; for kindNumber, their prefix
	scale   int    // the number of digits after the decimal point
	numbers numbers
	data    reader
}

// span is a range of a buffer.
type span struct{ start, end uint32 }

// numbers is a sequence of integers of one width, stored as planes: all low bytes, then all second bytes, and so on.
type numbers struct {
	planes    []byte
	count, at int
	delta     bool
	base      int64 // is added to each number; with delta, it is the previous result
}

func (n *numbers) open(directory, rest *reader) {
	if n.count = directory.below(MaxBytes + 1); n.count > 0 {
		n.planes = rest.take(uint64(n.count * (1 + directory.below(8))))
		n.delta, n.base = directory.below(2) == 1, directory.varint()
	}
}

func (n *numbers) next() (_ int64, found bool) {
	if n.at >= n.count {
		return 0, false
	}
	var stored uint64
	for at, shift := n.at, 0; at < len(n.planes); at, shift = at+n.count, shift+8 {
		stored |= uint64(n.planes[at]) << (shift & 63)
	}
	n.at++
	if !n.delta {
		return n.base + int64(stored), true
	}
	n.base += unzigzag(stored)
	return n.base, true
}

func (c *cells) open(directory, rest *reader) {
	c.indexes.open(directory, rest)
	if c.kind = directory.below(kinds); c.kind != kindText {
		c.pattern = directory.text()
	}
	if c.kind == kindNumber {
		c.scale = directory.below(maxDigits)
	}
	if c.kind == kindNumber || c.kind == kindDigits {
		c.numbers.open(directory, rest)
	} else {
		c.data.data = rest.take(directory.uvarint())
	}
}

func (j *Joiner) appendCell(out []byte, c *cells) []byte {
	if c.indexes.count == 0 {
		return j.appendNewCell(out, c)
	}
	index, found := c.indexes.next()
	if found && index > 0 && index <= int64(len(c.entries)) {
		entry := c.entries[index-1]
		return append(out, j.dictionary[entry.start:entry.end]...)
	}
	j.entries++
	if !found || index != 0 || j.entries > maxEntries {
		j.failed = true
		return out
	}
	start := len(j.dictionary)
	j.dictionary = j.appendNewCell(j.dictionary, c)
	c.entries = append(c.entries, span{uint32(start), uint32(len(j.dictionary))})
	if len(j.dictionary) > MaxBytes {
		j.failed = true
	}
	return append(out, j.dictionary[start:]...)
}

func (j *Joiner) appendNewCell(out []byte, c *cells) []byte {
	start, found := len(out), true
	out = append(out, c.pattern...)
	var number int64
	switch c.kind {
	case kindText:
		out = append(out, c.data.text()...)
	case kindNumber:
		number, found = c.numbers.next()
		out = appendNumber(out, number, c.scale)
	case kindDigits:
		number, found = c.numbers.next()
		for at, rest := len(out)-1, uint64(number); at >= start; at-- {
			if out[at] == hole {
				out[at], rest = '0'+byte(rest%10), rest/10
			}
		}
	case kindHex:
		found = fillHex(out[start:], &c.data)
	}
	if !found || c.data.failed {
		j.failed = true
	}
	return out
}

// appendNumber appends number divided by 10 to the power of scale, with exactly scale digits after the point.
func appendNumber(out []byte, number int64, scale int) []byte {
	if scale == 0 {
		return strconv.AppendInt(out, number, 10)
	}
	rest := uint64(number)
	if number < 0 {
		out, rest = append(out, '-'), -rest
	}
	var digits [maxDigits + 3]byte
	at := len(digits)
	for place := 0; place <= scale || rest > 0; place++ {
		if place == scale {
			at--
			digits[at] = '.'
		}
		at--
		digits[at], rest = '0'+byte(rest%10), rest/10
	}
	return append(out, digits[at:]...)
}

const hexDigits = "0123456789abcdef"

// fillHex fills the holes of a cell with two digits from each byte, the high one first. It fails if there is no hole.
func fillHex(cell []byte, from *reader) bool {
	digits := 0
	for at, b := range cell {
		if b != hole {
			continue
		}
		if digits/2 >= len(from.data) {
			return false
		}
		cell[at] = hexDigits[from.data[digits/2]>>(4-digits%2*4)&15]
		digits++
	}
	from.data = from.data[(digits+1)/2:]
	return digits > 0
}

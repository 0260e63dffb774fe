package columns

import (
	"bytes"
	"encoding/binary"
	"math"
	"strconv"
	"time"

	"github.com/firnlog/firn/internal/jsonscan"
)

// convert converts a JSON scalar whose type differs from that of column n to cell bits. fits is false if no lossless
// conversion is supported for the value, which includes every string with escape sequences.
func (r *Rows) convert(n *node, value []byte) (bits uint64, fits bool) {
	if len(value) == 0 || value[0] == '{' || value[0] == '[' || bytes.IndexByte(value, '\\') >= 0 {
		return 0, false
	}
	switch text := bytes.Trim(value, `"`); {
	case n.kind == JSON:
		return r.keep(value), true
	case n.kind == String:
		return r.keep(text), true
	case n.kind == Boolean:
		return bit(string(text) == "true"), string(text) == "true" || string(text) == "false"
	case n.kind == LocalTimestamp:
		return r.localTime(string(text) + "T00:00:00")
	case n.utc:
		return r.looseTimestamp(n, text)
	case isNumber(text):
		return r.convertNumber(n, text)
	}
	return 0, false
}

func isNumber(text []byte) bool {
	return len(text) > 0 && beginsNumber(text[0]) && jsonscan.SkipNumber(text, 0) == len(text)
}

func (r *Rows) convertNumber(n *node, text []byte) (bits uint64, fits bool) {
	isWhole := !bytes.ContainsAny(text, ".eE")
	switch n.kind {
	case Decimal:
		return r.decimal(n, text)
	case Int, Long:
		value, fits := parseLong(text, isWhole)
		return uint64(value), fits && (n.kind == Long || value == int64(int32(value)))
	case Double:
		f, fits := parseDouble(text, isWhole)
		if fits && !isWhole { // accept the number only if its digits survive a round trip through float64
			given, _ := significand(text)
			printed, _ := significand(strconv.AppendFloat(nil, f, 'e', -1, 64))
			fits = bytes.Equal(given, printed)
		}
		return math.Float64bits(f), fits
	}
	return 0, false
}

// significand returns the digits of a number without leading and trailing zeros, and the position of the decimal point
// relative to their start.
func significand(number []byte) (digits []byte, whole int) {
	if at := bytes.IndexAny(number, "eE"); at >= 0 {
		exponent, _ := strconv.ParseInt(string(number[at+1:]), 10, 16) // ParseInt saturates on overflow
		number, whole = number[:at], int(exponent)
	}
	before, after, _ := bytes.Cut(bytes.TrimPrefix(number, []byte("-")), []byte("."))
	digits = bytes.TrimLeft(append(bytes.Clone(before), after...), "0")
	return bytes.TrimRight(digits, "0"), whole + len(digits) - len(after)
}

// looseTimestamp parses a value that its schema declares as a timestamp. It also accepts a space instead of the T,
// lower-case letters, and a missing zone, which means UTC.
func (r *Rows) looseTimestamp(n *node, text []byte) (bits uint64, fits bool) {
	text = bytes.Replace(bytes.ToUpper(text), []byte(" "), []byte("T"), 1)
	if bits, fits = r.fromText(text, n); fits {
		return bits, true
	}
	return r.localTime(string(text))
}

// convertDatum is like convert, but takes the scalar at index at of a Tree. It does not convert binary values.
func (r *Rows) convertDatum(t *Tree, at int, n *node) (bits uint64, fits bool) {
	switch d := t.Data[at]; d.Type.Type {
	case Binary, Struct, List, Map:
		return 0, false
	case Float:
		r.name = appendPlainFloat(r.name[:0], float64(math.Float32frombits(uint32(d.Bits))), 32)
	case Double:
		r.name = appendPlainFloat(r.name[:0], math.Float64frombits(d.Bits), 64)
	default:
		r.name = t.AppendJSON(r.name[:0], at)
	}
	return r.convert(n, r.name)
}

// appendPlainFloat appends f as text. Like PostgreSQL for a double, it uses no exponent for magnitudes in [1e-4, 1e15).
func appendPlainFloat(dst []byte, f float64, size int) []byte {
	if magnitude := math.Abs(f); 1e-4 <= magnitude && magnitude < 1e15 {
		return strconv.AppendFloat(dst, f, 'f', -1, size)
	}
	return appendFloat(dst, f, size)
}

// Converter converts stored cells from a column's former type to its current type (see Column.Former). The zero value
// is ready to use.
type Converter struct {
	tree   Tree
	source SourceType
	target node
}

// Convert converts a cell's Bits from a Former column to the column that replaced it, and reports whether the value
// is preserved. Byte values are stored in rows.
func (c *Converter) Convert(rows *Rows, bits uint64, from, to *Column) (_ uint64, fits bool) {
	if to.Former != from {
		if bits, fits = c.Convert(rows, bits, from, to.Former); !fits {
			return 0, false
		}
		from = to.Former
	}
	c.source = SourceType{Type: from.Type, Scale: from.Scale, Unit: time.Microsecond}
	t := &c.tree
	switch {
	case from.Type == Date:
		c.source.Unit = Day
	case from.Type == Decimal && from.Precision <= LongPrecision:
		t.Bytes = binary.BigEndian.AppendUint64(t.Bytes[:0], bits)
		bits = Span(0, len(t.Bytes))
	case from.hasBytes():
		t.Bytes = append(t.Bytes[:0], rows.Bytes(Cell{Bits: bits})...)
		bits = Span(0, len(t.Bytes))
	}
	t.Data = append(t.Data[:0], Datum{Type: &c.source, Bits: bits})
	c.target.kind, c.target.precision, c.target.scale = to.Type, to.Precision, to.Scale
	if bits, fits = rows.treeScalar(t, 0, &c.target); fits {
		return bits, true
	}
	return rows.convertDatum(t, 0, &c.target)
}

// hasBytes reports whether the column's cells refer to a range in Rows.bytes.
func (c *Column) hasBytes() bool {
	return c.Type == String || c.Type == Binary || c.Type == JSON || c.Type == UUID ||
		c.Type == Decimal && c.Precision > LongPrecision
}

package columns

import (
	"bytes"
	"encoding/base64"
	"math"
	"math/big"
	"strconv"
	"time"

	"github.com/firnlog/firn/internal/jsonscan"
)

const microsPerDay = 24 * 60 * 60 * 1000 * microsPerMilli

// schemaScalar reads the next JSON value, whose first byte is c, for the conversions that only a record's schema calls
// for, such as to Int, Float, Decimal, Binary or Date. fits is false if the column cannot hold the value.
func (r *Rows) schemaScalar(column *node, c byte) (bits uint64, fits bool) {
	s := &r.scanner
	switch kind := column.kind; {
	case c == '"':
		text, escaped := s.text()
		if escaped {
			if r.name, fits = unescape(r.name[:0], text); !fits {
				return 0, false
			}
			text = r.name
		}
		return r.parseText(column, text)
	case !beginsNumber(c):
	case kind == Int:
		n, fits := s.long()
		return uint64(n), fits && n == int64(int32(n))
	case kind == Float:
		text, whole := s.number()
		if column.exact {
			f, fits := parseDouble(text, whole)
			return uint64(math.Float32bits(float32(f))), fits && float64(float32(f)) == f
		}
		f, err := strconv.ParseFloat(string(text), 32)
		return uint64(math.Float32bits(float32(f))), err == nil
	case kind == Decimal:
		text, _ := s.number()
		return r.decimal(column, text)
	}
	return 0, false
}

func (r *Rows) parseText(column *node, text []byte) (bits uint64, fits bool) {
	switch column.kind {
	case Binary:
		start := len(r.bytes)
		decoded, err := base64.StdEncoding.AppendDecode(r.bytes, text)
		if err == nil {
			r.bytes = decoded
		}
		return r.since(start), err == nil
	case Decimal:
		if len(text) > 0 && beginsNumber(text[0]) && jsonscan.SkipNumber(text, 0) == len(text) {
			return r.decimal(column, text)
		}
	case Float, Double:
		if name := string(text); r.declared != nil && (name == "NaN" || name == "Infinity" || name == "-Infinity") {
			f, _ := strconv.ParseFloat(name, 64)
			if column.kind == Float {
				return uint64(math.Float32bits(float32(f))), true
			}
			return math.Float64bits(f), true
		}
	case UUID:
		return r.parseUUID(text)
	case Date:
		t, err := time.Parse(time.DateOnly, string(text))
		return uint64(t.UnixMicro() / microsPerDay), err == nil
	case TimeOfDay:
		return r.localTime("1970-01-01T" + string(text))
	case LocalTimestamp:
		return r.localTime(string(text))
	}
	return 0, false
}

// localTime parses a date and time without a zone into microseconds. It sets r.partial if that truncates the value.
func (r *Rows) localTime(text string) (bits uint64, fits bool) {
	t, err := time.Parse("2006-01-02T15:04:05", text)
	r.partial = err == nil && t.Nanosecond()%int(time.Microsecond) != 0
	return uint64(t.UnixMicro()), err == nil
}

// DecimalBytes returns the number of bytes needed to store any unscaled decimal of the given precision in two's
// complement.
func DecimalBytes(precision int) int {
	return int(math.Ceil((float64(precision)*(math.Ln10/math.Ln2) + 1) / 8))
}

// decimal converts a valid JSON number to the cell bits of a Decimal column. fits is false if the number exceeds the
// column's precision or scale.
func (r *Rows) decimal(column *node, text []byte) (bits uint64, fits bool) {
	shift := column.scale
	if at := bytes.IndexAny(text, "eE"); at >= 0 {
		exponent, err := strconv.ParseInt(string(text[at+1:]), 10, 16)
		if err != nil {
			return 0, false
		}
		text, shift = text[:at], shift+int(exponent)
	}
	text, negative := bytes.CutPrefix(text, []byte("-"))
	whole, fraction, _ := bytes.Cut(text, []byte("."))
	all := string(whole) + string(fraction)
	significant := bytes.TrimRight([]byte(all), "0")
	shift += len(whole) - len(significant)
	if significant = bytes.TrimLeft(significant, "0"); len(significant) == 0 {
		significant, shift = []byte("0"), 0
	}
	if shift < 0 || len(significant)+shift > column.precision {
		return 0, false
	}
	var unscaled big.Int
	_, fits = unscaled.SetString(string(significant)+string(bytes.Repeat([]byte("0"), shift)), 10)
	if negative {
		unscaled.Neg(&unscaled)
	}
	if column.precision <= LongPrecision {
		return uint64(unscaled.Int64()), fits
	}
	size := DecimalBytes(column.precision)
	if unscaled.Sign() < 0 {
		unscaled.Add(&unscaled, new(big.Int).Lsh(big.NewInt(1), uint(size*8)))
	}
	return r.keep(unscaled.FillBytes(make([]byte, size))), fits
}

// entries reads a JSON object into the Map column n. It returns false, and adds no cell, if any entry does not fit
// completely, a key is repeated, or the object exceeds maxListCells.
func (r *Rows) entries(n *node, repetition uint8) bool {
	s, key, value := &r.scanner, n.children[0], n.children[1]
	if !s.enter('}') {
		r.fill(n, Cell{Repetition: repetition, Definition: n.definition})
		return true
	}
	marks, other, misses, fits, seen := r.mark(n), len(r.other), len(r.misses), true, map[string]bool{}
	for more := true; more; more = fits && s.more('}') {
		name, _ := s.name()
		start := len(r.bytes)
		r.bytes, fits = unescape(r.bytes, name)
		name = r.bytes[start:]
		r.put(key.first, Cell{Bits: r.since(start), Repetition: repetition, Definition: n.definition + 1})
		fits = fits && !seen[string(name)] && r.read(value, repetition) && !r.partial && len(r.other) == other &&
			(len(r.Leaves[n.first].Cells)-r.marks[marks])*(n.end-n.first) <= maxListCells
		seen[string(name)], repetition = true, n.repetition
	}
	if !fits {
		r.rewind(n, marks)
		r.misses, r.other, r.partial = r.misses[:misses], r.other[:other], false
	}
	r.marks = r.marks[:marks]
	return fits
}

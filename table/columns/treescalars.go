package columns

import (
	"encoding/binary"
	"math"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/firnlog/firn/internal/schema/logical"
)

// The range [firstMicros, endMicros) covers the years 1 to 9999 in Unix microseconds. Decoded dates and timestamps
// outside it are treated as misfits, because many readers fail on them.
const (
	firstMicros = -62_135_596_800_000_000
	endMicros   = 253_402_300_800_000_000
)

// treeScalar converts t.Data[at] to cell bits for the leaf column n. fits is false if the column cannot hold the value.
// A time that is finer than microseconds is truncated, and sets r.partial.
func (r *Rows) treeScalar(t *Tree, at int, n *node) (bits uint64, fits bool) {
	d := &t.Data[at]
	if n.kind == JSON {
		start := len(r.bytes)
		r.bytes = t.AppendJSON(r.bytes, at)
		return r.since(start), true
	}
	switch d.Type.Type {
	case Boolean:
		return d.Bits, n.kind == Boolean
	case Int, Long:
		return r.fromInteger(int64(d.Bits), n)
	case Float:
		if n.kind == Double {
			return math.Float64bits(float64(math.Float32frombits(uint32(d.Bits)))), true
		}
		return d.Bits, n.kind == Float
	case Double:
		return fromDouble(math.Float64frombits(d.Bits), n)
	case String:
		return r.fromText(t.Content(at), n)
	case Binary: // Avro promotes bytes to a string
		if n.kind == Binary || n.kind == String && utf8.Valid(t.Content(at)) ||
			n.kind == UUID && len(t.Content(at)) == UUIDBytes {
			return r.keep(t.Content(at)), true
		}
	case Decimal:
		return r.fromDecimal(t.Content(at), d.Type.Scale, n)
	case TimeOfDay:
		return r.fromTimeOfDay(int64(d.Bits), d.Type.Unit, n)
	case n.kind:
		return r.fromCount(int64(d.Bits), d.Type.Unit, n)
	}
	return 0, false
}

func (r *Rows) fromInteger(value int64, n *node) (bits uint64, fits bool) {
	const exactIntegers = 1 << 53
	switch n.kind {
	case Long:
		return uint64(value), true
	case Int:
		return uint64(value), value == int64(int32(value))
	case Decimal:
		r.name = strconv.AppendInt(r.name[:0], value, 10)
		return r.decimal(n, r.name)
	}
	bits, fits = fromDouble(float64(value), n)
	return bits, fits && -exactIntegers <= value && value <= exactIntegers
}

func fromDouble(value float64, n *node) (bits uint64, fits bool) {
	if n.kind == Float {
		return uint64(math.Float32bits(float32(value))), float64(float32(value)) == value || math.IsNaN(value)
	}
	return math.Float64bits(value), n.kind == Double
}

func (r *Rows) fromText(text []byte, n *node) (bits uint64, fits bool) {
	switch n.kind {
	case String, Binary:
		return r.keep(text), true
	case Timestamp:
		micros, fits := n.clock.parse(text)
		r.partial = fits && isFinerThanMicros(text)
		return uint64(micros), fits
	case Float, Double:
		return 0, false
	}
	return r.parseText(n, text)
}

// fromCount converts a date or time, given as a count of units, to cell bits: days for a Date, and otherwise
// microseconds. It sets r.partial if it drops nanoseconds. fits is false if the value is out of range.
func (r *Rows) fromCount(count int64, unit time.Duration, n *node) (bits uint64, fits bool) {
	micros, finer := count, int64(0)
	if unit == time.Nanosecond {
		if micros, finer = count/int64(time.Microsecond), count%int64(time.Microsecond); finer < 0 {
			micros--
		}
	} else {
		if math.Abs(float64(count)*float64(unit.Microseconds())) > 2*endMicros {
			return 0, false // far out of range; the multiplication could overflow
		}
		micros *= unit.Microseconds()
	}
	if micros < firstMicros || micros >= endMicros || n.kind == TimeOfDay && uint64(micros) >= microsPerDay {
		return 0, false
	}
	r.partial = finer != 0
	if n.kind == Date {
		return uint64(count), true
	}
	return uint64(micros), true
}

func (r *Rows) fromDecimal(unscaled []byte, scale int, n *node) (bits uint64, fits bool) {
	value, small := smallInteger(unscaled)
	switch {
	case small && scale == 0 && (n.kind == Long || n.kind == Int):
		return r.fromInteger(value, n)
	case n.kind != Decimal && n.kind != String:
		return 0, false
	case n.kind == String || !small || scale != n.scale:
		r.name = logical.AppendDecimal(r.name[:0], unscaled, scale)
		return r.fromText(r.name, n)
	case n.precision <= LongPrecision:
		limit := int64(math.Pow10(n.precision))
		return uint64(value), -limit < value && value < limit
	}
	var wide [16]byte
	binary.BigEndian.PutUint64(wide[:], uint64(value>>63))
	binary.BigEndian.PutUint64(wide[8:], uint64(value))
	return r.keep(wide[len(wide)-DecimalBytes(n.precision):]), true
}

// smallInteger reads a big-endian two's complement, and reports whether it fits 64 bits.
func smallInteger(complement []byte) (value int64, fits bool) {
	if len(complement) > 0 {
		value = int64(int8(complement[0])) >> 8
	}
	for _, b := range complement {
		if value<<8>>8 != value {
			return 0, false
		}
		value = value<<8 | int64(b)
	}
	return value, true
}

package iceberg

import (
	"bytes"
	"encoding/binary"
	"math"
	"unicode/utf8"
)

// BoolBound encodes a bound of a boolean column.
func BoolBound(v bool) []byte {
	if v {
		return []byte{1}
	}
	return []byte{0}
}

// IntBound encodes a bound of an int or date column.
func IntBound(v int32) []byte { return binary.LittleEndian.AppendUint32(nil, uint32(v)) }

// LongBound encodes a bound of a long column, or of a time or timestamp column in microseconds.
func LongBound(v int64) []byte { return binary.LittleEndian.AppendUint64(nil, uint64(v)) }

// FloatBound encodes a bound of a float column. NaN is never a bound, and -0 sorts before +0.
func FloatBound(v float32) []byte { return binary.LittleEndian.AppendUint32(nil, math.Float32bits(v)) }

// DoubleBound encodes a bound of a double column. NaN is never a bound, and -0 sorts before +0.
func DoubleBound(v float64) []byte { return binary.LittleEndian.AppendUint64(nil, math.Float64bits(v)) }

// DecimalBound encodes a bound of a decimal column, given the unscaled value in big-endian two's complement.
func DecimalBound(unscaled []byte) []byte {
	for len(unscaled) > 1 && (unscaled[0] == 0 && unscaled[1] < 0x80 || unscaled[0] == 0xff && unscaled[1] >= 0x80) {
		unscaled = unscaled[1:]
	}
	return bytes.Clone(unscaled)
}

// LowerBound returns a lower bound of at most limit bytes for a string or binary value. It is never nil.
func LowerBound(value []byte, isText bool, limit int) []byte {
	if len(value) > limit {
		for isText && limit > 0 && !utf8.RuneStart(value[limit]) {
			limit--
		}
		value = value[:limit]
	}
	return append([]byte{}, value...)
}

// UpperBound returns an upper bound of about limit bytes for a string or binary value, or nil if there is none.
func UpperBound(value []byte, isText bool, limit int) []byte {
	bound := LowerBound(value, isText, limit)
	if len(bound) == len(value) {
		return bound
	}
	for len(bound) > 0 {
		if !isText {
			if bound[len(bound)-1]++; bound[len(bound)-1] != 0 {
				return bound
			}
			bound = bound[:len(bound)-1]
			continue
		}
		last, size := utf8.DecodeLastRune(bound)
		bound = bound[:len(bound)-size]
		if last++; last == 0xd800 { // surrogates are not valid in UTF-8
			last = 0xe000
		}
		if last <= utf8.MaxRune {
			return utf8.AppendRune(bound, last)
		}
	}
	return nil
}

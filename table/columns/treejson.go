package columns

import (
	"bytes"
	"encoding/base64"
	"math"
	"math/big"
	"strconv"
	"time"
)

const (
	// Day is the unit of a Date.
	Day = 24 * time.Hour
	// MaxPlainScale is the highest decimal scale that AppendDecimal writes without an exponent. It equals PostgreSQL's
	// maximum scale.
	MaxPlainScale = 16383
)

// AppendJSON appends t.Data[at] to dst as compact JSON. Bytes are written in base64. Dates, times and decimals are
// strings, except for out-of-range dates and times and Integer decimals. Upsert keys are stored in this form, so it
// must not change.
func (t *Tree) AppendJSON(dst []byte, at int) []byte {
	d := t.Data[at]
	if d.Type == nil {
		return append(dst, "null"...)
	}
	switch d.Type.Type {
	case Boolean:
		return strconv.AppendBool(dst, d.Bits != 0)
	case Int, Long:
		return strconv.AppendInt(dst, int64(d.Bits), 10)
	case Float:
		return appendFloat(dst, float64(math.Float32frombits(uint32(d.Bits))), 32)
	case Double:
		return appendFloat(dst, math.Float64frombits(d.Bits), 64)
	case String:
		return AppendString(dst, t.Content(at))
	case Binary:
		return append(base64.StdEncoding.AppendEncode(append(dst, '"'), t.Content(at)), '"')
	case Decimal:
		if d.Type.Integer {
			return AppendDecimal(dst, t.Content(at), 0)
		}
		return append(AppendDecimal(append(dst, '"'), t.Content(at), d.Type.Scale), '"')
	case Struct:
		if d.Type.Tag != "" {
			return append(t.appendStruct(appendName(append(dst, '{'), d.Type.Tag), d), '}')
		}
		return t.appendStruct(dst, d)
	case List:
		dst = append(dst, '[')
		for element := t.First(at); element != 0; element = t.Next(element) {
			dst = append(t.AppendJSON(dst, element), ',')
		}
		return CloseList(dst, ']')
	case Map:
		dst = append(dst, '{')
		for entry := t.First(at); entry != 0; entry = t.Next(entry) {
			dst = append(t.AppendJSON(append(t.AppendJSON(dst, entry), ':'), entry+1), ',')
		}
		return CloseList(dst, '}')
	}
	return AppendTime(dst, d.Type.Type, int64(d.Bits), d.Type.Unit)
}

// appendStruct appends a struct as a JSON object. It omits nulls, so that a key stays the same when its schema gains an
// optional field.
func (t *Tree) appendStruct(dst []byte, d Datum) []byte {
	dst = append(dst, '{')
	for i := range d.Type.Members {
		if at := int(d.Bits) + i; t.Data[at].Type != nil {
			dst = append(t.AppendJSON(appendName(dst, d.Type.Members[i].Name), at), ',')
		}
	}
	return CloseList(dst, '}')
}

func appendName(dst []byte, name string) []byte {
	return append(AppendString(dst, []byte(name)), ':')
}

func appendFloat(dst []byte, f float64, size int) []byte {
	switch {
	case math.IsNaN(f):
		return append(dst, `"NaN"`...)
	case math.IsInf(f, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(f, -1):
		return append(dst, `"-Infinity"`...)
	}
	return strconv.AppendFloat(dst, f, 'g', -1, size)
}

// AppendTime appends a count of units as the JSON string of a date or time, or as a number if it is out of range.
func AppendTime(dst []byte, kind Type, count int64, unit time.Duration) []byte {
	var t time.Time
	switch {
	case kind == TimeOfDay && (count < 0 || count >= int64(Day/unit)), kind == Date && count != int64(int32(count)):
		return strconv.AppendInt(dst, count, 10)
	case kind == Date:
		t = time.Unix(count*int64(Day/time.Second), 0)
	default:
		perSecond := int64(time.Second / unit)
		t = time.Unix(count/perSecond, count%perSecond*int64(unit))
	}
	layout := time.RFC3339Nano
	switch kind {
	case Date:
		layout = time.DateOnly
	case TimeOfDay:
		layout = "15:04:05.999999999"
	case LocalTimestamp:
		layout = "2006-01-02T15:04:05.999999999"
	}
	return append(t.UTC().AppendFormat(append(dst, '"'), layout), '"')
}

// AppendDecimal appends the digits of a decimal whose unscaled value is a big-endian two's complement.
func AppendDecimal(dst, unscaled []byte, scale int) []byte {
	var n big.Int
	if n.SetBytes(unscaled); len(unscaled) > 0 && int8(unscaled[0]) < 0 {
		dst = append(dst, '-')
		n.Sub(new(big.Int).Lsh(big.NewInt(1), uint(8*len(unscaled))), &n)
	}
	digits := n.Append(make([]byte, 0, MaxPrecision), 10)
	switch point := len(digits) - scale; {
	case scale == 0:
		return append(dst, digits...)
	case scale < 0 || scale > MaxPlainScale:
		return strconv.AppendInt(append(append(dst, digits...), 'E'), int64(-scale), 10)
	case point > 0:
		return append(append(append(dst, digits[:point]...), '.'), digits[point:]...)
	default:
		return append(append(append(dst, "0."...), bytes.Repeat([]byte("0"), -point)...), digits...)
	}
}

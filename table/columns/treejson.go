package columns

import (
	"encoding/base64"
	"math"
	"strconv"
	"time"

	"github.com/firnlog/firn/internal/schema/logical"
)

// Day is the unit of a Date.
const Day = logical.Day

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
			return logical.AppendDecimal(dst, t.Content(at), 0)
		}
		return append(logical.AppendDecimal(append(dst, '"'), t.Content(at), d.Type.Scale), '"')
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

// AppendTime is logical.AppendTime for a column type.
func AppendTime(dst []byte, kind Type, count int64, unit time.Duration) []byte {
	return logical.AppendTime(dst, logical.Kind(kind), count, unit)
}

package logical

import (
	"bytes"
	"math/big"
	"strconv"
	"time"
)

// MaxPlainScale is the highest decimal scale that AppendDecimal writes without an exponent. It equals PostgreSQL's
// maximum scale.
const MaxPlainScale = 16383

// Count converts the fields of a Protobuf message of type Date or TimeOfDay to a count of t.Unit. valid is false if a
// field is out of range, which includes a partial date, whose year, month or day is 0.
func (t Type) Count(field func(index int) int64) (count int64, valid bool) {
	if t.Kind == Date {
		year, month, day := int(field(0)), time.Month(field(1)), int(field(2))
		date := time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
		return date.Unix() / int64(Day/time.Second), year > 0 && date.Month() == month && date.Day() == day
	}
	for i, limit := range [...]int64{24, 60, 60, int64(time.Second)} {
		part := field(i)
		if part < 0 || part >= limit {
			return 0, false
		}
		count = count*limit + part
	}
	return count, true
}

// AppendTime appends a count of units as the JSON string of a date or time, or as a number if it is out of range.
func AppendTime(dst []byte, kind Kind, count int64, unit time.Duration) []byte {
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
	n.SetBytes(unscaled)
	if len(unscaled) > 0 && int8(unscaled[0]) < 0 {
		dst = append(dst, '-')
		n.Sub(new(big.Int).Lsh(big.NewInt(1), uint(8*len(unscaled))), &n)
	}
	digits := n.Append(make([]byte, 0, defaultPrecision), 10)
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

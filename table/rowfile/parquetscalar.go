package rowfile

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/format"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/table/columns"
)

// scalar converts the values of a primitive Parquet type to JSON.
type scalar struct {
	write  func(dst []byte, value parquet.Value) []byte
	moment func(value parquet.Value) time.Time // converts a value to a time.Time; nil except for date and time types
	binary bool                                // written as base64
	// True if the logical type is missing or unsupported, except for INT96, which is read as a timestamp.
	opaque bool
}

// The layouts of times without a zone.
const (
	timeOfDay = "15:04:05.999999999"
	localTime = "2006-01-02T" + timeOfDay
)

const (
	secondsPerDay = 24 * 60 * 60
	// maxScale caps the decimal scale read from a file. It is far above the 76 digits of the widest decimal type in use.
	maxScale = 1000
)

func logicalType(t parquet.Type) any {
	if logical := t.LogicalType(); logical != nil {
		return logical.Value
	}
	return nil
}

func newScalar(t parquet.Type) scalar {
	switch logical := logicalType(t).(type) {
	case *format.StringType, *format.EnumType:
		return scalar{write: func(dst []byte, v parquet.Value) []byte { return columns.AppendString(dst, v.ByteArray()) }}
	case *format.JsonType:
		return scalar{write: appendEmbedded}
	case *format.UUIDType:
		return scalar{write: appendUUID}
	case *format.Float16Type:
		return scalar{write: appendHalf}
	case *format.DecimalType:
		return decimals(int(min(max(logical.Scale, 0), maxScale)))
	case *format.DateType:
		return moments(time.DateOnly, func(v parquet.Value) time.Time { return time.Unix(integer(v)*secondsPerDay, 0) })
	case *format.TimeType:
		return moments(timeOfDay, sinceEpoch(logical.Unit))
	case *format.TimestampType:
		if logical.IsAdjustedToUTC {
			return moments(time.RFC3339Nano, sinceEpoch(logical.Unit))
		}
		return moments(localTime, sinceEpoch(logical.Unit))
	case *format.IntType:
		if !logical.IsSigned {
			return scalar{write: appendUnsigned}
		}
		return scalar{write: appendPhysical}
	case *format.NullType:
		return scalar{write: appendPhysical}
	}
	if t.Kind() == parquet.Int96 {
		return moments(time.RFC3339Nano, julianTime)
	}
	return scalar{write: appendPhysical, binary: isBytes(t.Kind()), opaque: true}
}

// julianTime reads a timestamp of Spark and Hive: nanoseconds of the day, and a signed Julian day number. Spark
// computes both from microseconds in 64 bits, which overflow for its latest times. The same arithmetic undoes that.
func julianTime(v parquet.Value) time.Time {
	const epochDay = 2_440_588
	parts := v.Int96()
	days, nanos := int64(int32(parts[2]))-epochDay, int64(parts[1])<<32|int64(parts[0])
	return time.UnixMicro(days*secondsPerDay*1e6 + nanos/1e3).Add(time.Duration(nanos % 1e3))
}

// annotationOf returns the name of a column's logical or converted type, or "".
func annotationOf(element *format.SchemaElement) string {
	switch converted := element.ConvertedType; {
	case element.LogicalType.Value != nil:
		name, _, _ := strings.Cut(element.LogicalType.String(), "(") // the parameters can be very long
		return name
	case converted.Valid && converted.V == deprecated.Interval:
		return "INTERVAL"
	case converted.Valid && converted.V == deprecated.Bson:
		return "BSON"
	case converted.Valid:
		return fmt.Sprintf("with the converted type %d", converted.V)
	}
	return ""
}

func appendUUID(dst []byte, v parquet.Value) []byte {
	id := v.ByteArray()
	return fmt.Appendf(dst, `"%x-%x-%x-%x-%x"`, id[:4], id[4:6], id[6:8], id[8:10], id[10:])
}

func isBytes(kind parquet.Kind) bool {
	return kind == parquet.ByteArray || kind == parquet.FixedLenByteArray
}

func integer(v parquet.Value) int64 {
	if v.Kind() == parquet.Int32 {
		return int64(v.Int32())
	}
	return v.Int64()
}

func appendPhysical(dst []byte, v parquet.Value) []byte {
	switch v.Kind() {
	case parquet.Boolean:
		return strconv.AppendBool(dst, v.Boolean())
	case parquet.Int32, parquet.Int64:
		return strconv.AppendInt(dst, integer(v), 10)
	case parquet.Float:
		return appendFloat(dst, float64(v.Float()), 32)
	case parquet.Double:
		return appendFloat(dst, v.Double(), 64)
	}
	return append(base64.StdEncoding.AppendEncode(append(dst, '"'), v.ByteArray()), '"')
}

func appendUnsigned(dst []byte, v parquet.Value) []byte {
	if v.Kind() == parquet.Int32 {
		return strconv.AppendUint(dst, uint64(v.Uint32()), 10)
	}
	return strconv.AppendUint(dst, v.Uint64(), 10)
}

func appendEmbedded(dst []byte, v parquet.Value) []byte {
	if jsonscan.Valid(v.ByteArray()) {
		return append(dst, v.ByteArray()...)
	}
	return columns.AppendString(dst, v.ByteArray())
}

// appendFloat appends a JSON number. NaN and the infinities become strings, as in Spark.
func appendFloat(dst []byte, number float64, bits int) []byte {
	switch size := math.Abs(number); {
	case math.IsNaN(number):
		return append(dst, `"NaN"`...)
	case math.IsInf(number, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(number, -1):
		return append(dst, `"-Infinity"`...)
	case size != 0 && size < 1e-6 || size >= 1e18:
		return strconv.AppendFloat(dst, number, 'e', -1, bits)
	}
	return strconv.AppendFloat(dst, number, 'f', -1, bits)
}

// appendHalf appends an IEEE 754 half-precision float (a sign bit, 5 exponent bits and 10 fraction bits) as JSON.
func appendHalf(dst []byte, v parquet.Value) []byte {
	half := uint32(binary.LittleEndian.Uint16(v.ByteArray()))
	single := half>>15<<31 | half&0x7fff<<13
	if half>>10&0x1f == 0x1f {
		single |= 0xff << 23
	}
	return appendFloat(dst, math.Ldexp(float64(math.Float32frombits(single)), 127-15), 32)
}

func decimals(scale int) scalar {
	divisor := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(scale)), nil)
	return scalar{write: func(dst []byte, v parquet.Value) []byte {
		var unscaled big.Int
		if !isBytes(v.Kind()) {
			unscaled.SetInt64(integer(v))
		} else if digits := v.ByteArray(); unscaled.SetBytes(digits).BitLen() == 8*len(digits) { // negative
			unscaled.Sub(&unscaled, new(big.Int).Lsh(big.NewInt(1), uint(8*len(digits))))
		}
		return append(dst, new(big.Rat).SetFrac(&unscaled, divisor).FloatString(scale)...)
	}}
}

func moments(layout string, moment func(parquet.Value) time.Time) scalar {
	return scalar{moment: moment, write: func(dst []byte, v parquet.Value) []byte {
		return appendMoment(dst, moment(v), layout)
	}}
}

func appendMoment(dst []byte, moment time.Time, layout string) []byte {
	if layout == timeOfDay && moment.Equal(time.Unix(secondsPerDay, 0)) { // PostgreSQL and DuckDB allow the end of the day
		return append(dst, `"24:00:00"`...)
	}
	return append(moment.UTC().AppendFormat(append(dst, '"'), layout), '"')
}

func sinceEpoch(unit format.TimeUnit) func(parquet.Value) time.Time {
	step := int64(unit.Value.Duration())
	perSecond := int64(time.Second) / step
	return func(v parquet.Value) time.Time { return time.Unix(integer(v)/perSecond, integer(v)%perSecond*step) }
}

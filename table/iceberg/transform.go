package iceberg

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

const (
	microsPerHour = int64(time.Hour / time.Microsecond)
	microsPerDay  = 24 * microsPerHour
	// anyDecimal stands for all decimal types.
	anyDecimal = "decimal"
)

// The names of Iceberg's partition transforms. bucket and truncate take a parameter, as in bucket[16].
const (
	transformBucket   = "bucket"
	transformTruncate = "truncate"
	transformIdentity = "identity"
	transformYear     = "year"
	transformMonth    = "month"
	transformDay      = "day"
	transformHour     = "hour"
	// Void is the transform whose result is always null.
	Void = "void"
)

// Transform computes a partition field from a column of a known type.
type Transform struct {
	name           string
	number         int64  // the bucket count or truncation width
	source, result string // the input and output types; source may be anyDecimal
}

// NewTransform parses a transform, such as bucket[16], for a column of the type source. Floating-point columns are not
// supported.
func NewTransform(text, source string) (Transform, error) {
	name, number, _ := strings.Cut(strings.TrimSuffix(text, "]"), "[")
	t := Transform{name: name, source: source, result: Int}
	if _, _, is := ParseDecimal(source); is {
		t.source = anyDecimal
	}
	truncated, instants := []string{Int, Long, anyDecimal, String, Binary}, []string{Timestamp, TimestampTZ}
	hashed := slices.Concat(truncated, instants, []string{Date, Time, UUID})
	var types []string
	switch name {
	case transformIdentity, Void:
		types, t.result = slices.Concat(hashed, []string{Boolean}), source
	case transformBucket:
		types = hashed
	case transformTruncate:
		types, t.result = truncated, source
	case transformYear, transformMonth:
		types = slices.Concat(instants, []string{Date})
	case transformDay:
		types, t.result = slices.Concat(instants, []string{Date}), Date
	case transformHour:
		types = instants
	}
	var err error
	t.number, err = strconv.ParseInt(number, 10, 32)
	switch counted := name == transformBucket || name == transformTruncate; {
	case types == nil || counted != (err == nil && t.number > 0):
		return t, fmt.Errorf("the transform %.40q is unknown", text)
	case !slices.Contains(types, t.source):
		return t, fmt.Errorf("it has the type %s, but %s requires one of %s", source, name, strings.Join(types, ", "))
	}
	return t, nil
}

// Apply returns the partition value for a column's value, whose bytes it may share.
func (t *Transform) Apply(v Value) Value {
	switch {
	case v.Kind == NullKind || t.name == Void:
		return Value{}
	case t.name == transformIdentity:
		return v
	case t.name == transformTruncate:
		return t.truncate(v)
	case t.name == transformBucket:
		var long [8]byte
		data := v.Bytes
		if v.Kind == NumberKind {
			data = binary.LittleEndian.AppendUint64(long[:0], uint64(v.Number))
		}
		return NumberValue(int64(murmur3(data)&math.MaxInt32) % t.number)
	case t.name == transformHour:
		return NumberValue(int64(int32(floorDivide(v.Number, microsPerHour))))
	case t.source != Date:
		v.Number = floorDivide(v.Number, microsPerDay)
	}
	if t.name == transformDay {
		return v
	}
	year, month, _ := time.Unix(v.Number*(microsPerDay/1e6), 0).UTC().Date()
	if t.name == transformYear {
		return NumberValue(int64(year - 1970))
	}
	return NumberValue(int64(year-1970)*12 + int64(month-1))
}

func (t *Transform) truncate(v Value) Value {
	switch t.source {
	case Int: // it overflows as in Iceberg's Java library
		return NumberValue(int64(int32(floorDivide(v.Number, t.number) * t.number)))
	case Long:
		return NumberValue(floorDivide(v.Number, t.number) * t.number)
	case Binary:
		return BytesValue(v.Bytes[:min(int64(len(v.Bytes)), t.number)])
	case String:
		end := 0
		for left := t.number; left > 0 && end < len(v.Bytes); left-- {
			_, size := utf8.DecodeRune(v.Bytes[end:])
			end += size
		}
		return BytesValue(v.Bytes[:end])
	}
	n := v.unscaled()
	return unscaledValue(n.Sub(n, new(big.Int).Mod(n, big.NewInt(t.number))))
}

func floorDivide(n, by int64) int64 {
	if n < 0 {
		return (n+1)/by - 1
	}
	return n / by
}

// murmur3 returns the 32-bit MurmurHash3 (x86 variant, seed 0) of data, which Iceberg prescribes for the bucket
// transform.
func murmur3(data []byte) (hash uint32) {
	scramble := func(block []byte) uint32 {
		return bits.RotateLeft32(binary.LittleEndian.Uint32(block)*0xcc9e2d51, 15) * 0x1b873593
	}
	size := uint32(len(data))
	for ; len(data) >= 4; data = data[4:] {
		hash = bits.RotateLeft32(hash^scramble(data), 13)*5 + 0xe6546b64
	}
	var tail [4]byte
	copy(tail[:], data)
	hash ^= scramble(tail[:]) ^ size
	hash = (hash ^ hash>>16) * 0x85ebca6b
	hash = (hash ^ hash>>13) * 0xc2b2ae35
	return hash ^ hash>>16
}

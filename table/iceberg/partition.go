package iceberg

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"math/big"
)

// Partition identifies a partition of a table.
type Partition struct {
	SpecID int
	Values Tuple
}

// Partition returns the file's partition.
func (f *DataFile) Partition() Partition { return Partition{f.SpecID, f.Values} }

// SetPartition sets the partition of a new file. A delete file must be in the same partition as its data file.
func (f *DataFile) SetPartition(p Partition) { f.SpecID, f.Values = p.SpecID, p.Values }

// Kind says which member of a Value is valid.
type Kind byte

// The kinds of values.
const (
	NullKind   Kind = iota
	NumberKind      // a boolean, an integer, or a date or time in days or microseconds
	BytesKind       // a string, binary or UUID, or a decimal's unscaled value as a big-endian two's complement
)

// Value is the value of a column or a partition field. It stays the same if the column's type is promoted.
type Value struct {
	Kind   Kind
	Number int64
	Bytes  []byte
}

// NumberValue returns a value of NumberKind.
func NumberValue(n int64) Value { return Value{Kind: NumberKind, Number: n} }

// BytesValue returns a value of BytesKind.
func BytesValue(data []byte) Value { return Value{Kind: BytesKind, Bytes: data} }

// DecimalValue returns the Value of a decimal, given its unscaled value in big-endian two's complement. It strips
// redundant leading sign bytes.
func DecimalValue(complement []byte) Value {
	for len(complement) > 1 && int8(complement[0]) == int8(complement[1])>>7 {
		complement = complement[1:]
	}
	return BytesValue(complement)
}

// Tuple is the encoded values of a partition, one for each field of its spec. Each is a Kind followed by a varint,
// which is either the number or the length of the bytes that follow.
type Tuple string

// Append appends the value to the bytes of a Tuple.
func (v Value) Append(tuple []byte) []byte {
	if v.Kind == BytesKind {
		v.Number = int64(len(v.Bytes))
	}
	return append(binary.AppendVarint(append(tuple, byte(v.Kind)), v.Number), v.Bytes...)
}

// DayTuple returns the Tuple for a partition spec whose only field is a day. day counts from the Unix epoch, and nil
// means null.
func DayTuple(day *int32) Tuple {
	if day == nil {
		return Tuple(Value{}.Append(nil))
	}
	return Tuple(NumberValue(int64(*day)).Append(nil))
}

// Split decodes the tuple's values. It returns nil if the tuple is empty or corrupt.
func (t Tuple) Split() (values []Value) {
	for rest := []byte(t); len(rest) > 0; {
		n, size := binary.Varint(rest[1:])
		v := Value{Kind: Kind(rest[0]), Number: n}
		if size <= 0 || v.Kind > BytesKind {
			return nil
		}
		rest = rest[1+size:]
		if v.Kind == BytesKind {
			if n < 0 || n > int64(len(rest)) {
				return nil
			}
			v, rest = BytesValue(rest[:n:n]), rest[n:]
		}
		values = append(values, v)
	}
	return values
}

// Compare orders the tuples of one spec, so that earlier times come first.
func (t Tuple) Compare(other Tuple) int {
	a, b := t.Split(), other.Split()
	for i := range min(len(a), len(b)) {
		if order := a[i].compare(b[i]); order != 0 {
			return order
		}
	}
	return cmp.Compare(len(a), len(b))
}

// compare orders two values as Iceberg does, except that decimals are compared bytewise rather than numerically.
func (v Value) compare(other Value) int {
	return cmp.Or(cmp.Compare(v.Kind, other.Kind), cmp.Compare(v.Number, other.Number),
		bytes.Compare(v.Bytes, other.Bytes))
}

// MarshalText implements encoding.TextMarshaler.
func (t Tuple) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, []byte(t)), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *Tuple) UnmarshalText(text []byte) error {
	data, err := hex.AppendDecode(nil, text)
	*t = Tuple(data)
	if err == nil && len(data) > 0 && t.Split() == nil {
		return errors.New("invalid partition values")
	}
	return err
}

func (v Value) unscaled() *big.Int {
	n := new(big.Int).SetBytes(v.Bytes)
	if len(v.Bytes) > 0 && int8(v.Bytes[0]) < 0 {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(v.Bytes))))
	}
	return n
}

func unscaledValue(n *big.Int) Value { return DecimalValue(complementOf(n, n.BitLen()/8+1)) }

// complementOf encodes n as size bytes of big-endian two's complement. n must fit.
func complementOf(n *big.Int, size int) []byte {
	if n.Sign() < 0 {
		n = new(big.Int).Add(n, new(big.Int).Lsh(big.NewInt(1), uint(8*size)))
	}
	return n.FillBytes(make([]byte, size))
}

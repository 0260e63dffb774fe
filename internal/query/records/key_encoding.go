package records

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// KeyEncoding says how a user writes a key's bytes as text. The zero value is KeyText.
type KeyEncoding string

// The encodings of keys. The numbers are those of Kafka's serializers of the same names, which are big-endian.
const (
	KeyText   KeyEncoding = "text"
	KeyHex    KeyEncoding = "hex"
	KeyBase64 KeyEncoding = "base64" // standard or URL-safe, with or without padding
	KeyShort  KeyEncoding = "short"
	KeyInt    KeyEncoding = "int"
	KeyLong   KeyEncoding = "long"
	KeyFloat  KeyEncoding = "float"
	KeyDouble KeyEncoding = "double"
)

// KeyEncodings returns the names of all encodings, the default first.
func KeyEncodings() []string {
	return []string{"text", "hex", "base64", "short", "int", "long", "float", "double"}
}

// Check returns an error for an unknown encoding.
func (e KeyEncoding) Check() error {
	if !slices.Contains(KeyEncodings(), string(e)) {
		return fmt.Errorf("unknown key encoding %q: use one of %s", e, strings.Join(KeyEncodings(), ", "))
	}
	return nil
}

// IsText reports whether keys are written as they are stored.
func (e KeyEncoding) IsText() bool { return e == "" || e == KeyText }

// IsNumber reports whether keys are numbers.
func (e KeyEncoding) IsNumber() bool { return e.width() > 0 }

// width returns the size of a number in bytes, or 0.
func (e KeyEncoding) width() int {
	switch e {
	case KeyShort:
		return 2
	case KeyInt, KeyFloat:
		return 4
	case KeyLong, KeyDouble:
		return 8
	default:
		return 0
	}
}

// Parse returns the stored bytes of a key, which are never nil. Its error does not quote the key.
func (e KeyEncoding) Parse(text []byte) (key []byte, err error) {
	key = []byte{}
	var bits uint64
	switch e {
	case KeyHex:
		key, err = hex.AppendDecode(key, text)
	case KeyBase64:
		encoding := base64.RawStdEncoding
		if bytes.ContainsAny(text, "-_") {
			encoding = base64.RawURLEncoding
		}
		key, err = encoding.AppendDecode(key, bytes.TrimRight(text, "="))
	case KeyShort, KeyInt, KeyLong:
		var number int64
		number, err = strconv.ParseInt(string(text), 10, 8*e.width())
		bits = uint64(number)
	case KeyFloat, KeyDouble:
		var number float64
		number, err = strconv.ParseFloat(string(text), 8*e.width())
		bits = math.Float64bits(number)
		if e == KeyFloat {
			bits = uint64(math.Float32bits(float32(number)))
		}
	default:
		key = append(key, text...)
	}
	if err != nil {
		return nil, fmt.Errorf("the key is not valid %s", e)
	}
	if e.IsNumber() {
		key = binary.BigEndian.AppendUint64(key, bits)[8-e.width():]
	}
	return key, nil
}

// Append appends a stored key as text. A key whose size does not fit the number is appended as it is.
func (e KeyEncoding) Append(dst, key []byte) []byte {
	switch {
	case e == KeyHex:
		return hex.AppendEncode(dst, key)
	case e == KeyBase64:
		return base64.StdEncoding.AppendEncode(dst, key)
	case !e.IsNumber() || len(key) != e.width():
		return append(dst, key...)
	case e == KeyFloat:
		return strconv.AppendFloat(dst, float64(math.Float32frombits(binary.BigEndian.Uint32(key))), 'g', -1, 32)
	case e == KeyDouble:
		return strconv.AppendFloat(dst, math.Float64frombits(binary.BigEndian.Uint64(key)), 'g', -1, 64)
	}
	number := int64(int8(key[0]))
	for _, next := range key[1:] {
		number = number<<8 | int64(next)
	}
	return strconv.AppendInt(dst, number, 10)
}

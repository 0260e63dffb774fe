package schema

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/avro"
)

// appendAvroLeaf appends the Avro encoding of a primitive, enum or fixed value, given as a JSON value or a field's
// default. fits is false if the value does not match the type.
func appendAvroLeaf(dst []byte, node *avro.SchemaNode, value any) (_ []byte, fits bool) {
	text, isText := value.(string)
	switch node.Type {
	case "null":
		return dst, value == nil
	case "boolean":
		truth, fits := value.(bool)
		if truth {
			return append(dst, 1), true
		}
		return append(dst, 0), fits
	case "int", "long":
		n, fits := avroInteger(node.LogicalType, value)
		return binary.AppendVarint(dst, n), fits && (node.Type == "long" || n == int64(int32(n)))
	case "float":
		n, err := strconv.ParseFloat(numberText(value), 32)
		return binary.LittleEndian.AppendUint32(dst, math.Float32bits(float32(n))), err == nil
	case "double":
		n, err := strconv.ParseFloat(numberText(value), 64)
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(n)), err == nil
	case "string":
		return appendSized(dst, text), isText
	case "enum":
		index := slices.Index(node.Symbols, text)
		return binary.AppendVarint(dst, int64(index)), isText && index >= 0
	case "bytes":
		data, fits := avroBytes(node, value)
		return appendSized(dst, data), fits
	case "fixed":
		data, fits := avroBytes(node, value)
		return append(dst, data...), fits && len(data) == node.Size
	}
	return dst, false
}

// describeAvro describes, for an error message, the values that appendAvroLeaf accepts for a type.
func describeAvro(node *avro.SchemaNode) string {
	switch {
	case node.Type == "enum":
		return "one of " + strings.Join(node.Symbols, ", ")
	case node.LogicalType == "decimal":
		return fmt.Sprintf("a decimal of at most %d digits, %d of them after the point", node.Precision, node.Scale)
	case node.LogicalType != "":
		return node.Type + " (" + node.LogicalType + ")"
	case node.Type == "fixed":
		return fmt.Sprintf(`a string of %d characters up to \u00ff`, node.Size)
	case node.Type == "bytes":
		return `a string of characters up to \u00ff`
	}
	return node.Type
}

func appendSized[Text string | []byte](dst []byte, text Text) []byte {
	return append(binary.AppendVarint(dst, int64(len(text))), text...)
}

// numberText returns the text of a number, including the strings "NaN", "Infinity" and "-Infinity". It returns "" for
// other values.
func numberText(value any) string {
	switch value := value.(type) {
	case json.Number:
		return string(value)
	case int32, int64, float32, float64:
		return fmt.Sprint(value)
	case string:
		if value == "NaN" || value == "Infinity" || value == "-Infinity" {
			return value
		}
	}
	return ""
}

// avroInteger converts a JSON value to an Avro int or long. It also accepts a date or timestamp as text, if the type
// can hold it exactly.
func avroInteger(logical string, value any) (n int64, fits bool) {
	text, isText := value.(string)
	if !isText {
		n, err := strconv.ParseInt(numberText(value), 10, 64)
		return n, err == nil
	}
	if local, is := strings.CutPrefix(logical, "local-"); is {
		logical, text = local, strings.Replace(text, " ", "T", 1)+"Z"
	} else if unit, is := strings.CutPrefix(logical, "time-"); is {
		logical, text = "timestamp-"+unit, "1970-01-01T"+text+"Z"
	}
	moment, err := time.Parse(time.RFC3339, text)
	switch logical {
	case "date":
		const secondsPerDay = 24 * 60 * 60
		moment, err = time.Parse(time.DateOnly, text)
		return moment.Unix() / secondsPerDay, err == nil
	case "timestamp-millis":
		return moment.UnixMilli(), err == nil && time.UnixMilli(moment.UnixMilli()).Equal(moment)
	case "timestamp-micros":
		return moment.UnixMicro(), err == nil && time.UnixMicro(moment.UnixMicro()).Equal(moment)
	case "timestamp-nanos":
		return moment.UnixNano(), err == nil && time.Unix(0, moment.UnixNano()).Equal(moment)
	}
	return 0, false
}

// avroBytes converts a JSON value to the content of an Avro bytes or fixed value, according to the logical type. fits
// is false if it cannot be converted.
func avroBytes(node *avro.SchemaNode, value any) (data []byte, fits bool) {
	if data, isDefault := value.([]byte); isDefault {
		return data, true
	}
	text, isText := value.(string)
	switch logical := node.LogicalType; {
	case logical == "decimal", logical == "big-decimal":
		if !isText {
			text = numberText(value)
		}
		return avroDecimal(node, text)
	case logical == "uuid" && node.Size == uuidBytes:
		return parseUUID(text)
	case logical == "duration" && node.Size == durationBytes:
		object, _ := value.(map[string]any)
		for _, unit := range []string{"months", "days", "milliseconds"} {
			if n, err := strconv.ParseUint(numberText(object[unit]), 10, 32); err == nil {
				data = binary.LittleEndian.AppendUint32(data, uint32(n))
			}
		}
		return data, len(object) == 3
	}
	for _, char := range text {
		if char > math.MaxUint8 {
			return nil, false
		}
		data = append(data, byte(char))
	}
	return data, isText
}

// avroDecimal encodes a decimal number. It never rounds: fits is false if the type cannot hold the number exactly.
func avroDecimal(node *avro.SchemaNode, text string) (data []byte, fits bool) {
	unscaled, scale, fits := parseDecimal(text)
	if !fits || node.Size > maxDecimalBytes {
		return nil, false
	}
	if node.LogicalType == "big-decimal" {
		return binary.AppendVarint(appendSized(nil, twosComplement(unscaled, 0)), int64(scale)), true
	}
	power := func(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(max(n, 0))), nil) }
	unscaled.Mul(unscaled, power(node.Scale-scale))
	_, lost := unscaled.QuoRem(unscaled, power(scale-node.Scale), new(big.Int))
	return twosComplement(unscaled, node.Size), lost.Sign() == 0 && unscaled.CmpAbs(power(node.Precision)) < 0
}

func parseDecimal(text string) (unscaled *big.Int, scale int, ok bool) {
	digits, exponent, scientific := strings.Cut(strings.ToLower(text), "e")
	shift, err := strconv.ParseInt(exponent, 10, 16)
	whole, fraction, _ := strings.Cut(digits, ".")
	if scientific && err != nil || len(text) > maxPrecision || strings.ContainsAny(fraction, "+-") {
		return nil, 0, false
	}
	unscaled, ok = new(big.Int).SetString(whole+fraction, 10)
	return unscaled, len(fraction) - int(shift), ok
}

// twosComplement returns the shortest big-endian two's-complement encoding of n that is at least size bytes long.
func twosComplement(n *big.Int, size int) []byte {
	if n.Sign() >= 0 {
		return n.FillBytes(make([]byte, max(n.BitLen()/8+1, size)))
	}
	data := twosComplement(new(big.Int).Not(n), size)
	for i := range data {
		data[i] = ^data[i]
	}
	return data
}

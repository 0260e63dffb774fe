package jsonschema

import (
	"encoding/json"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/schema/jsontree"
)

const (
	// maxDigits limits the length and the exponent of a number, which bounds the cost of arbitrary-precision arithmetic.
	// Every float64 fits.
	maxDigits   = 400
	numberRange = "a number with at most 400 digits and an exponent of at most 400"
	// bytesPerStep is the number of bytes of text that can be processed for one budget step.
	bytesPerStep = 32
)

// exact converts a json.Number to a rational number. It returns nil if value is not a number or exceeds maxDigits.
func exact(value any) *big.Rat {
	text, ok := value.(json.Number)
	if !ok || len(text) > maxDigits {
		return nil
	}
	if i := strings.IndexAny(string(text), "eE"); i >= 0 {
		if exponent, err := strconv.Atoi(string(text[i+1:])); err != nil || exponent > maxDigits || exponent < -maxDigits {
			return nil
		}
	}
	number, _ := new(big.Rat).SetString(string(text))
	return number
}

func typeOf(value any) typeSet {
	switch value.(type) {
	case nil:
		return nullType
	case bool:
		return booleanType
	case string:
		return stringType
	case []any:
		return arrayType
	case *jsontree.Object:
		return objectType
	}
	if number := exact(value); number != nil && number.IsInt() {
		return integerType
	}
	return fractionType
}

// keyOf returns a canonical map key for a JSON value. Equal values, such as 1 and 1.0, have the same key.
func keyOf(value any) string { return string(appendKey(nil, value)) }

func appendKey(dst []byte, tree any) []byte {
	switch value := tree.(type) {
	case []any:
		dst = append(dst, '[')
		for _, element := range value {
			dst = appendKey(dst, element)
		}
	case *jsontree.Object:
		dst = append(dst, '{')
		for _, key := range slices.Sorted(slices.Values(value.Keys)) {
			dst = appendKey(appendKey(dst, key), value.Values[key])
		}
	default:
		if number := exact(value); number != nil {
			dst = append(dst, number.RatString()...)
		} else {
			dst = append(dst, jsontree.Print(value)...)
		}
	}
	return append(dst, ';')
}

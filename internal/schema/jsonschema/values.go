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
	// maxDigits bounds the length and the exponent of a number, since arithmetic is exact. Every double fits.
	maxDigits   = 400
	numberRange = "a number with at most 400 digits and an exponent of at most 400"
	// bytesPerStep converts the length of a text to steps of a budget.
	bytesPerStep = 32
)

// exact returns the value of a number, or nil if it is no number or out of range.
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

// keyOf returns a text that is the same for equal values, such as 1 and 1.0.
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

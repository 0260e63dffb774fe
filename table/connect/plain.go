package connect

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"strconv"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/schema/logical"
	"github.com/firnlog/firn/table/columns"
)

// maxDoubleBytes is the length of a number with 17 digits and a decimal point. appendPlain reformats longer doubles,
// because columns.Rows rejects more than 17 significant digits.
const maxDoubleBytes = 18

// appendPlain appends a valid JSON value to dst, converting logical types such as dates and decimals to the strings
// that columns.Rows parses. A value that contradicts its schema is appended unchanged, so that it becomes a misfit.
func (s *Schema) appendPlain(dst, value []byte) []byte {
	if s == nil {
		return append(dst, value...)
	}
	switch s.form {
	case formNested:
		return s.appendNested(dst, value)
	case formCount:
		if n, err := strconv.ParseInt(string(value), 10, 64); err == nil {
			return columns.AppendTime(dst, s.column.Type, n, s.unit)
		}
	case formUTC:
		if text, found := bytes.CutSuffix(value, []byte(`Z"`)); found {
			return append(append(dst, text...), '"')
		}
	case formDouble:
		if len(value) <= maxDoubleBytes {
			break
		}
		if f, err := strconv.ParseFloat(string(value), 64); err == nil {
			return strconv.AppendFloat(dst, f, 'e', -1, 64)
		}
	case formDecimal:
		return appendDecimal(dst, value, value, s.scale)
	case formVariableDecimal:
		if scale, err := strconv.ParseInt(string(member(value, "scale")), 10, 32); err == nil {
			return appendDecimal(dst, value, member(value, "value"), int(scale))
		}
	}
	return append(dst, value...)
}

func (s *Schema) appendNested(dst, value []byte) []byte {
	switch kind := s.column.Type; {
	case value[0] == '{' && kind != columns.List:
		dst = append(dst, '{')
		jsonscan.Members(value, func(name, value []byte) {
			child := s.Values
			if kind == columns.Struct {
				child = s.byField[string(jsonscan.Unquote(name))]
			}
			dst = append(child.appendPlain(append(append(dst, name...), ':'), value), ',')
		})
		return columns.CloseList(dst, '}')
	case value[0] == '[' && kind == columns.List:
		dst = append(dst, '[')
		elements(value, func(element []byte) { dst = append(s.Items.appendPlain(dst, element), ',') })
		return columns.CloseList(dst, ']')
	case value[0] == '[' && kind == columns.Map:
		return s.appendPairs(dst, value)
	}
	return append(dst, value...)
}

// appendPairs converts an array of [key, value] pairs, Connect's encoding of a map with non-string keys, to a JSON
// object and appends it. A malformed array is appended unchanged.
func (s *Schema) appendPairs(dst, value []byte) []byte {
	object, valid := append(dst, '{'), true //nolint:gocritic // dst is still needed if the value is invalid
	elements(value, func(element []byte) {
		var pair [][]byte
		elements(element, func(part []byte) { pair = append(pair, part) })
		if valid = valid && len(pair) == 2; !valid {
			return
		}
		key := s.Keys.appendPlain(nil, pair[0])
		if key[0] != '"' {
			key, _ = json.Marshal(string(key)) // never fails for a string
		}
		object = append(s.Values.appendPlain(append(append(object, key...), ':'), pair[1]), ',')
	})
	if !valid {
		return append(dst, value...)
	}
	return columns.CloseList(object, '}')
}

// appendDecimal appends a decimal as a JSON string, which fits both a decimal and a text column. unscaled is the base64
// unscaled value, or the decimal as a JSON number. If it is invalid, the original JSON value in whole is appended
// instead.
func appendDecimal(dst, whole, unscaled []byte, scale int) []byte {
	if jsonscan.SkipNumber(unscaled, 0) == len(unscaled) { // decimal.format=NUMERIC
		return append(append(append(dst, '"'), unscaled...), '"')
	}
	var buffer [32]byte
	complement, err := base64.StdEncoding.AppendDecode(buffer[:0], jsonscan.Unquote(unscaled))
	if err != nil || len(complement) == 0 {
		return append(dst, whole...)
	}
	return append(logical.AppendDecimal(append(dst, '"'), complement, scale), '"')
}

// elements calls visit for each element of a valid JSON array. It does nothing for other JSON values.
func elements(array []byte, visit func([]byte)) {
	if array[0] != '[' {
		return
	}
	for at := jsonscan.SkipSpace(array, 1); at < len(array)-1; {
		end := jsonscan.SkipValue(array, at)
		visit(array[at:end])
		at = jsonscan.SkipSpace(array, jsonscan.SkipSpace(array, end)+1)
	}
}

// member returns the raw value of the named member of a JSON object, or nil if it is missing or the input is not an
// object.
func member(object []byte, wanted string) (found []byte) {
	if jsonscan.ByteAt(object, 0) == '{' {
		jsonscan.Members(object, func(name, value []byte) {
			if string(jsonscan.Unquote(name)) == wanted {
				found = value
			}
		})
	}
	return found
}

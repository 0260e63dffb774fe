package jsontree

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// MaxDepth limits the nesting depth of arrays and objects. It is enough for 100 nested optional Avro records.
const MaxDepth = 400

// Object is a JSON object that preserves the order of its keys. Each value in a tree is nil, a bool, a string, a
// json.Number, a []any or an *Object.
type Object struct {
	Keys   []string
	Values map[string]any
}

// Set replaces the value of a key, or appends the key.
func (o *Object) Set(key string, value any) {
	if o.Values == nil {
		o.Values = map[string]any{}
	}
	if !o.Has(key) {
		o.Keys = append(o.Keys, key)
	}
	o.Values[key] = value
}

// Has reports whether the object has a key.
func (o *Object) Has(key string) bool {
	_, found := o.Values[key]
	return found
}

// String returns the value of a key, or "" if it is missing or not a string.
func (o *Object) String(key string) string {
	text, _ := o.Values[key].(string)
	return text
}

// Strings returns the elements of value and true if it is an array of strings.
func Strings(value any) ([]string, bool) {
	list, ok := value.([]any)
	texts := make([]string, len(list))
	for i, element := range list {
		if texts[i], ok = element.(string); !ok {
			return nil, false
		}
	}
	return texts, ok
}

// Parse parses one JSON value. A repeated key keeps its last value.
func Parse(text []byte) (any, error) {
	if err := json.Unmarshal(text, new(json.RawMessage)); err != nil {
		line := 1
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			line += bytes.Count(text[:max(syntax.Offset-1, 0)], []byte("\n"))
		}
		return nil, fmt.Errorf("invalid JSON in line %d: %w", line, err)
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return parse(decoder, 1)
}

func parse(decoder *json.Decoder, depth int) (any, error) {
	token, err := decoder.Token()
	opening, nested := token.(json.Delim)
	if !nested {
		return token, err
	}
	if depth > MaxDepth {
		return nil, fmt.Errorf("the JSON is nested more than %d levels deep", MaxDepth)
	}
	var list []any
	for decoder.More() {
		element, err := parse(decoder, depth+1)
		if err != nil {
			return nil, err
		}
		list = append(list, element)
	}
	if _, err := decoder.Token(); err != nil || opening == '[' {
		return list, err
	}
	object := new(Object)
	for pair := range slices.Chunk(list, 2) {
		key, _ := pair[0].(string)
		object.Set(key, pair[1])
	}
	return object, nil
}

// Sorted returns a copy of a tree with the keys of all objects sorted.
func Sorted(tree any) any {
	switch value := tree.(type) {
	case []any:
		list := make([]any, len(value))
		for i, element := range value {
			list[i] = Sorted(element)
		}
		return list
	case *Object:
		object := new(Object)
		for _, key := range slices.Sorted(slices.Values(value.Keys)) {
			object.Set(key, Sorted(value.Values[key]))
		}
		return object
	}
	return tree
}

// Print returns a tree as JSON without white space and with only the escapes that JSON requires.
func Print(tree any) string { return string(appendValue(nil, tree)) }

func appendValue(dst []byte, tree any) []byte {
	switch value := tree.(type) {
	case bool:
		return strconv.AppendBool(dst, value)
	case json.Number:
		return append(dst, value...)
	case string:
		return appendString(dst, value)
	case []any:
		dst = append(dst, '[')
		for _, element := range value {
			dst = append(appendValue(dst, element), ',')
		}
		return append(bytes.TrimSuffix(dst, []byte(",")), ']')
	case *Object:
		dst = append(dst, '{')
		for _, key := range value.Keys {
			dst = append(appendString(dst, key), ':')
			dst = append(appendValue(dst, value.Values[key]), ',')
		}
		return append(bytes.TrimSuffix(dst, []byte(",")), '}')
	}
	return append(dst, "null"...)
}

func appendString(dst []byte, text string) []byte {
	dst = append(dst, '"')
	for _, c := range []byte(text) {
		if c >= ' ' && c != '"' && c != '\\' {
			dst = append(dst, c)
		} else if i := strings.IndexByte("\"\\\b\f\n\r\t", c); i >= 0 {
			dst = append(dst, '\\', `"\bfnrt`[i])
		} else {
			dst = fmt.Appendf(dst, `\u%04X`, c)
		}
	}
	return append(dst, '"')
}

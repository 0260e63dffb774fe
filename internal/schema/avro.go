package schema

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"

	"github.com/twmb/avro"
)

const (
	maxPrecision  = 1 << 16 // the library's limit
	uuidBytes     = 16
	durationBytes = 12
)

func newAvro(text string, referred []source) (*decoder, error) {
	var types avro.SchemaCache
	for _, other := range referred {
		if _, err := parseAvro(&types, other.text); err != nil {
			return nil, fmt.Errorf("read %s: %w", other.name, err)
		}
	}
	parsed, err := parseAvro(&types, text)
	if err != nil {
		return nil, fmt.Errorf("parse the schema: %w", err)
	}
	all := newAvroTypes(parsed.Root())
	return &decoder{kind: Avro, decode: func(frame Frame) ([]byte, error) {
		data := frame.Payload
		if all.root.Type == "bytes" { // which serializers write without a length
			data = append(binary.AppendVarint(nil, int64(len(data))), data...)
		}
		return all.toJSON(data)
	}}, nil
}

// parseAvro parses a schema as leniently as a registry may have: with any names, and without checking attributes that
// decoding does not need.
func parseAvro(types *avro.SchemaCache, text string) (*avro.Schema, error) {
	var tree any
	if err := json.Unmarshal([]byte(text), &tree); err != nil {
		return nil, err
	}
	simplifyAvro(tree)
	simple, err := json.Marshal(tree)
	if err != nil {
		return nil, err
	}
	return types.Parse(string(simple), avro.WithLaxNames(func(string) error { return nil }))
}

// simplifyAvro removes from a schema, a field or a list of either what does not affect decoding.
func simplifyAvro(tree any) {
	switch node := tree.(type) {
	case []any:
		for _, element := range node {
			simplifyAvro(element)
		}
	case map[string]any:
		logical := hasLogicalValue(node)
		for attribute, value := range node {
			switch attribute {
			case "type", "fields", "items", "values":
				simplifyAvro(value)
			case "name", "namespace", "symbols", "size":
			case "logicalType", "precision", "scale":
				if !logical {
					delete(node, attribute)
				}
			default:
				delete(node, attribute)
			}
		}
	}
}

// hasLogicalValue tells whether a type has a valid logical type that is shown otherwise than its underlying bytes. The
// specification says to ignore an invalid one.
func hasLogicalValue(node map[string]any) bool {
	size, _ := node["size"].(float64)
	isBytes, isFixed := node["type"] == "bytes", node["type"] == "fixed"
	switch node["logicalType"] {
	case "decimal":
		precision, _ := node["precision"].(float64)
		scale, numeric := node["scale"].(float64)
		fits := isBytes || isFixed && precision <= (8*size-1)*math.Log10(2)
		whole := precision == math.Trunc(precision) && scale == math.Trunc(scale) && (numeric || node["scale"] == nil)
		return fits && whole && 0 <= scale && max(scale, 1) <= precision && precision <= maxPrecision
	case "big-decimal":
		return isBytes
	case "uuid":
		return isFixed && size == uuidBytes
	case "duration":
		return isFixed && size == durationBytes
	}
	return false
}

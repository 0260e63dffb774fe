package schema

import (
	"encoding/hex"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strings"

	"github.com/twmb/avro"
)

// maxJSONBytes ends a value whose field names or decimal places multiply its size.
const maxJSONBytes = 16 * MaxBytes

// avroWriter writes decoded values as JSON. Unlike Avro's own JSON encoding it shows a decimal, a UUID and a duration
// as such, and not as their bytes.
type avroWriter struct {
	named map[string]*avro.SchemaNode // records, enums and fixed types by their full names
	// primitives encode the leaves, by their type.
	primitives map[string]*avro.Schema
}

func newAvroWriter(root *avro.SchemaNode) avroWriter {
	w := avroWriter{named: map[string]*avro.SchemaNode{}, primitives: map[string]*avro.Schema{}}
	for _, name := range []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"} {
		w.primitives[name] = avro.MustParse(`"` + name + `"`)
	}
	w.primitives["enum"], w.primitives["fixed"] = w.primitives["string"], w.primitives["bytes"]
	w.collect(root)
	return w
}

func (w avroWriter) collect(node *avro.SchemaNode) {
	if node == nil {
		return
	}
	if isNamed(node) {
		w.named[branchName(node)] = node
	}
	w.collect(node.Items)
	w.collect(node.Values)
	for i := range node.Fields {
		w.collect(&node.Fields[i].Type)
	}
	for i := range node.Branches {
		w.collect(&node.Branches[i])
	}
}

func isNamed(node *avro.SchemaNode) bool {
	return slices.Contains([]string{"record", "error", "enum", "fixed"}, node.Type)
}

// branchName is the tag of a type in a union: its full name, or else its kind.
func branchName(node *avro.SchemaNode) string {
	switch {
	case !isNamed(node):
		return node.Type
	case node.Namespace == "" || strings.Contains(node.Name, "."):
		return strings.TrimPrefix(node.Name, ".")
	}
	return node.Namespace + "." + node.Name
}

// resolve follows a reference to a named type from within a namespace.
func (w avroWriter) resolve(node *avro.SchemaNode, namespace string) *avro.SchemaNode {
	if w.primitives[node.Type] != nil || node.Items != nil || node.Values != nil || node.Branches != nil || isNamed(node) {
		return node
	}
	if found := w.named[namespace+"."+node.Type]; found != nil && !strings.Contains(node.Type, ".") {
		return found
	}
	if found := w.named[strings.TrimPrefix(node.Type, ".")]; found != nil {
		return found
	}
	return node
}

// appendValue appends a value that was decoded with tagged unions.
func (w avroWriter) appendValue(dst []byte, node *avro.SchemaNode, namespace string, value any) (_ []byte, err error) {
	if len(dst) > maxJSONBytes {
		return nil, fmt.Errorf("its JSON has more than %d MiB", maxJSONBytes>>20)
	}
	node = w.resolve(node, namespace)
	switch value := value.(type) {
	case nil:
		return append(dst, "null"...), nil
	case map[string]any:
		return w.appendObject(dst, node, namespace, value)
	case []any:
		if node.Items == nil {
			break
		}
		dst = append(dst, '[')
		for i := 0; i < len(value) && err == nil; i++ {
			dst, err = w.appendValue(separate(dst, i), node.Items, namespace, value[i])
		}
		return append(dst, ']'), err
	case *big.Rat:
		digits, _ := value.FloatPrec() // a big-decimal has no scale in its schema
		return append(dst, value.FloatString(max(digits, node.Scale))...), nil
	case [16]byte:
		text := hex.EncodeToString(value[:])
		return fmt.Appendf(dst, `"%s-%s-%s-%s-%s"`, text[:8], text[8:12], text[12:16], text[16:20], text[20:]), nil
	case avro.Duration:
		return fmt.Appendf(dst, `{"months":%d,"days":%d,"milliseconds":%d}`, value.Months, value.Days,
			value.Milliseconds), nil
	}
	if primitive := w.primitives[node.Type]; primitive != nil {
		return primitive.AppendEncodeJSON(dst, value)
	}
	return nil, fmt.Errorf("a value of type %s cannot be shown", node.Type)
}

// appendObject appends a union without its tag, a map, or a record.
func (w avroWriter) appendObject(dst []byte, node *avro.SchemaNode, namespace string, object map[string]any,
) (_ []byte, err error) {
	member := func(i int, name string, of *avro.SchemaNode) {
		if err == nil {
			dst, err = w.primitives["string"].AppendEncodeJSON(separate(dst, i), name)
		}
		if err == nil {
			dst, err = w.appendValue(append(dst, ':'), of, namespace, object[name])
		}
	}
	switch node.Type {
	case "map":
		dst = append(dst, '{')
		for i, key := range slices.Sorted(maps.Keys(object)) {
			member(i, key, node.Values)
		}
		return append(dst, '}'), err
	case "record", "error":
		name := branchName(node)
		dst, namespace = append(dst, '{'), name[:max(strings.LastIndexByte(name, '.'), 0)]
		for i := range node.Fields {
			member(i, node.Fields[i].Name, &node.Fields[i].Type)
		}
		return append(dst, '}'), err
	}
	for i := range node.Branches {
		branch := w.resolve(&node.Branches[i], namespace)
		if value, tagged := object[branchName(branch)]; tagged {
			return w.appendValue(dst, branch, namespace, value)
		}
	}
	return nil, fmt.Errorf("a value of type %s cannot be shown", node.Type)
}

func separate(dst []byte, index int) []byte {
	if index > 0 {
		return append(dst, ',')
	}
	return dst
}

package schema

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/avro"

	"github.com/firnlog/firn/internal/jsonscan"
)

var errTooComplex = errors.New("it is nested too deeply, or matching it to the schema's unions takes too many steps")

// mismatchError says why a part of a JSON value does not fit its Avro type.
type mismatchError struct {
	path   []string // the path to the mismatch, innermost element first
	reason string
}

func (m *mismatchError) Error() string {
	if len(m.path) == 0 {
		return m.reason
	}
	path := slices.Clone(m.path)
	slices.Reverse(path)
	return fmt.Sprintf("field %.200s: %s", strings.TrimPrefix(strings.Join(path, ""), "."), m.reason)
}

func (m *mismatchError) within(step string) *mismatchError {
	m.path = append(m.path, step)
	return m
}

func expected(wanted string, value any) *mismatchError {
	var got string
	switch value := value.(type) {
	case nil:
		got = "null"
	case map[string]any:
		got = "an object"
	case []any:
		got = "an array"
	case string:
		got = fmt.Sprintf("%.40q", value)
	case json.Number:
		got = fmt.Sprintf("%.40s", value)
	default:
		got = fmt.Sprint(value)
	}
	return &mismatchError{reason: fmt.Sprintf("expected %.500s, not %s", wanted, got)}
}

// avroEncoding converts one JSON value to Avro's binary encoding.
type avroEncoding struct {
	*avroTypes
	out   []byte
	steps int64 // the remaining work budget; without one, nested unions could take exponential time
	depth int
	// inBase64 is true if the JSON has bytes in Base64, rather than as one character each.
	inBase64 bool

	inOrder bool // a union takes the first branch that accepts a value, as for a default
}

// encodeDefault returns the encoding of a field's default.
func (t *avroTypes) encodeDefault(field *avro.SchemaField, namespace string) (data []byte, fits bool) {
	e := avroEncoding{avroTypes: t, steps: MaxBytes, inOrder: true}
	fits = e.value(&field.Type, namespace, field.Default) == nil
	return e.out, fits
}

func checkSurrogates(text []byte) error {
	if half := jsonscan.UnpairedSurrogate(text); half != "" {
		return fmt.Errorf("%s is an unpaired surrogate, which is not valid text", half)
	}
	return nil
}

// encode is the inverse of toJSON. It also accepts the tagged unions of Avro's own JSON encoding.
func (t *avroTypes) encode(dst, text []byte, inBase64 bool) ([]byte, error) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	var value any
	if err := decoder.Decode(&value); err != nil {
		return nil, err
	}
	if err := checkSurrogates(text); err != nil {
		return nil, err
	}
	const baseSteps, stepsPerByte = 100_000, 100
	e := avroEncoding{avroTypes: t, out: dst, steps: baseSteps + stepsPerByte*int64(len(text)), inBase64: inBase64}
	switch failure := e.value(t.root, "", value); {
	case e.steps < 0:
		return nil, errTooComplex
	case failure != nil:
		return nil, failure
	case t.root.Type == "bytes": // serializers write top-level bytes without a length
		_, size := binary.Varint(e.out[len(dst):])
		return slices.Delete(e.out, len(dst), len(dst)+size), nil
	}
	return e.out, nil
}

func (e *avroEncoding) long(n int) { e.out = binary.AppendVarint(e.out, int64(n)) }

func (e *avroEncoding) value(node *avro.SchemaNode, namespace string, value any) *mismatchError {
	e.steps--
	if e.steps < 0 || e.depth > maxAvroDepth {
		e.steps = -1
		return &mismatchError{}
	}
	e.depth++
	defer func() { e.depth-- }()
	switch node = e.resolve(node, namespace); node.Type {
	case "record", "error":
		return e.record(node, value)
	case "array":
		return e.array(node.Items, namespace, value)
	case "map":
		return e.entries(node.Values, namespace, value)
	case "union":
		return e.union(node.Branches, namespace, value)
	}
	if text, isText := value.(string); isText && e.inBase64 && node.LogicalType == "" &&
		(node.Type == "bytes" || node.Type == "fixed") {
		data, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return expected("bytes", value)
		}
		value = data
	}
	out, fits := appendAvroLeaf(e.out, node, value)
	if !fits {
		return expected(describeAvro(node), value)
	}
	e.steps -= int64(len(out) - len(e.out))
	e.out = out
	return nil
}

func (e *avroEncoding) record(node *avro.SchemaNode, value any) *mismatchError {
	name := fullName(node)
	object, isObject := value.(map[string]any)
	if !isObject {
		return expected("an object for record "+name, value)
	}
	if unknown, found := e.unknownField(node, object); found {
		return &mismatchError{reason: fmt.Sprintf("record %s has no field %.100q", name, unknown)}
	}
	namespace := name[:max(strings.LastIndexByte(name, '.'), 0)]
	for i := range node.Fields {
		field := &node.Fields[i]
		member, given := object[field.Name]
		if !given {
			member = field.Default // nil without a default, which fits a nullable field
		}
		if failure := e.value(&field.Type, namespace, member); failure != nil {
			if !given && !field.HasDefault {
				failure.reason = "it is missing, and has no default"
			}
			return failure.within("." + field.Name)
		}
	}
	return nil
}

// unknownField returns a key of a JSON object for which the Avro record has no field, if there is one.
func (e *avroEncoding) unknownField(node *avro.SchemaNode, object map[string]any) (name string, found bool) {
	known := 0
	for i := range node.Fields {
		if _, given := object[node.Fields[i].Name]; given {
			known++
		}
	}
	if known >= len(object) {
		return "", false
	}
	e.steps -= int64(len(object))
	others := maps.Clone(object)
	for i := range node.Fields {
		delete(others, node.Fields[i].Name)
	}
	return slices.Min(slices.Collect(maps.Keys(others))), true
}

func (e *avroEncoding) array(items *avro.SchemaNode, namespace string, value any) *mismatchError {
	list, isList := value.([]any)
	if !isList {
		return expected("an array", value)
	}
	if len(list) > 0 {
		e.long(len(list))
	}
	for i, item := range list {
		if failure := e.value(items, namespace, item); failure != nil {
			return failure.within(fmt.Sprintf("[%d]", i))
		}
	}
	e.long(0)
	return nil
}

func (e *avroEncoding) entries(values *avro.SchemaNode, namespace string, value any) *mismatchError {
	object, isObject := value.(map[string]any)
	if !isObject {
		return expected("an object", value)
	}
	e.steps -= int64(len(object))
	if len(object) > 0 {
		e.long(len(object))
	}
	for _, key := range slices.Sorted(maps.Keys(object)) {
		e.out = appendSized(e.out, key)
		if failure := e.value(values, namespace, object[key]); failure != nil {
			return failure.within("." + key)
		}
	}
	e.long(0)
	return nil
}

// union encodes value as the first branch that accepts it, trying the branches in branchRank order. If none does and
// value has the tagged form {"TYPE": v}, it encodes v as the branch named TYPE.
func (e *avroEncoding) union(branches []avro.SchemaNode, namespace string, value any) *mismatchError {
	nodes, order, names := make([]*avro.SchemaNode, len(branches)), make([]int, len(branches)), []string(nil)
	for i := range branches {
		nodes[i], order[i] = e.resolve(&branches[i], namespace), i
	}
	if !e.inOrder {
		slices.SortStableFunc(order, func(a, b int) int { return branchRank(nodes[a], value) - branchRank(nodes[b], value) })
	}
	start := len(e.out)
	try := func(i int, value any) *mismatchError {
		e.out = binary.AppendVarint(e.out[:start], int64(i))
		return e.value(nodes[i], namespace, value)
	}
	var failures []*mismatchError
	for _, i := range order {
		if nodes[i].Type == "null" && value != nil {
			continue
		}
		failure := try(i, value)
		if failure == nil || e.steps < 0 {
			return failure
		}
		failures = append(failures, failure)
	}
	object, _ := value.(map[string]any)
	for i, node := range nodes {
		names = append(names, cmp.Or(fullName(node), node.Type))
		if tagged, found := object[names[i]]; found && len(object) == 1 {
			return try(i, tagged)
		}
	}
	if len(failures) > 0 {
		deepest := slices.MaxFunc(failures, func(a, b *mismatchError) int { return len(a.path) - len(b.path) })
		if len(failures) == 1 || len(deepest.path) > 0 {
			return deepest
		}
	}
	return expected(strings.Join(names, " or "), value)
}

// branchRank ranks a union branch for a value, lowest first. Branches that would round a number, reinterpret a string
// or add fields are tried last.
func branchRank(node *avro.SchemaNode, value any) int {
	object, _ := value.(map[string]any)
	switch {
	case node.Type == "float":
		return 3
	case node.Type == "double":
		return 2
	case node.Type == "bytes", node.Type == "fixed", node.LogicalType != "", len(node.Fields) > len(object):
		return 1
	}
	return 0
}

package schema

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"unicode/utf8"
	"unique"

	"github.com/twmb/avro"
)

const (
	maxPrecision  = 1 << 16 // the Avro library's limit for the digits of a decimal
	uuidBytes     = 16
	durationBytes = 12

	// maxSortedFactor limits the work of sorting nested maps: at most this many times jsonLimit bytes are copied.
	maxSortedFactor = 16
	// maxAvroDepth limits the nesting of a value. It allows about a thousand levels of a recursive type.
	maxAvroDepth = 4000
	// maxDecimalBytes limits the encoded size of a decimal, because converting it to digits takes superlinear time.
	maxDecimalBytes = 32 << 10
)

var errAvroCutOff = errors.New("it is truncated, or has an invalid length")

// avroTypes indexes the types of one Avro schema, for converting values to and from JSON.
type avroTypes struct {
	root       *avro.SchemaNode
	named      map[string]*avro.SchemaNode                // records, enums and fixed types by their full names
	primitives map[string]*avro.Schema                    // codecs of the primitive types, by name
	shapes     map[*avro.SchemaNode]unique.Handle[string] // the sorted field names of each record type
	tags       map[*avro.SchemaNode]string                // JSON type tags of ambiguous union branches
}

func newAvroTypes(root *avro.SchemaNode) *avroTypes {
	t := &avroTypes{
		root: root, named: map[string]*avro.SchemaNode{}, primitives: map[string]*avro.Schema{},
		shapes: map[*avro.SchemaNode]unique.Handle[string]{}, tags: map[*avro.SchemaNode]string{},
	}
	for _, name := range []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"} {
		t.primitives[name] = avro.MustParse(`"` + name + `"`)
	}
	t.collect(root, "")
	return t
}

func (t *avroTypes) collect(node *avro.SchemaNode, namespace string) {
	if node == nil {
		return
	}
	if isNamed(node) {
		name := fullName(node)
		t.named[name], namespace = node, name[:max(strings.LastIndexByte(name, '.'), 0)]
	}
	if node.Type == "record" || node.Type == "error" {
		t.shapes[node] = shapeOf(node)
	}
	t.collect(node.Items, namespace)
	t.collect(node.Values, namespace)
	for i := range node.Fields {
		t.collect(&node.Fields[i].Type, namespace)
	}
	for i := range node.Branches {
		t.collect(&node.Branches[i], namespace)
	}
	t.tagTwins(node.Branches, namespace)
}

func shapeOf(record *avro.SchemaNode) unique.Handle[string] {
	names := make([]string, len(record.Fields))
	for i := range record.Fields {
		names[i] = record.Fields[i].Name
	}
	slices.Sort(names)
	return unique.Make(strings.Join(names, ","))
}

// tagTwins adds to t.tags the branches of a union that are records with identical field names. Without a type tag,
// their JSON would be indistinguishable.
func (t *avroTypes) tagTwins(branches []avro.SchemaNode, namespace string) {
	counts := map[unique.Handle[string]]int{}
	for i := range branches {
		if shape, isRecord := t.shapes[t.resolve(&branches[i], namespace)]; isRecord {
			counts[shape]++
		}
	}
	for i := range branches {
		if node := t.resolve(&branches[i], namespace); counts[t.shapes[node]] > 1 {
			t.tags[&branches[i]] = fullName(node)
		}
	}
}

func isNamed(node *avro.SchemaNode) bool {
	return slices.Contains([]string{"record", "error", "enum", "fixed"}, node.Type)
}

func fullName(node *avro.SchemaNode) string {
	if node.Namespace == "" || strings.Contains(node.Name, ".") {
		return strings.TrimPrefix(node.Name, ".")
	}
	return node.Namespace + "." + node.Name
}

// resolve returns the named type that node refers to, looking up an unqualified name in namespace first. If node is not
// a reference, it returns node.
func (t *avroTypes) resolve(node *avro.SchemaNode, namespace string) *avro.SchemaNode {
	if t.primitives[node.Type] != nil || node.Items != nil || node.Values != nil || node.Branches != nil || isNamed(node) {
		return node
	}
	if found := t.named[namespace+"."+node.Type]; found != nil && !strings.Contains(node.Type, ".") {
		return found
	}
	return cmp.Or(t.named[strings.TrimPrefix(node.Type, ".")], node)
}

// toJSON converts an Avro value to JSON, and fails if the JSON exceeds limit bytes while values remain to be converted.
// Unlike Avro's own JSON encoding, it omits most union tags, and prints decimals, UUIDs and durations in readable form.
// It builds no tree of the value, so limit also bounds memory and time.
// With a plan, it returns the JSON of Frame.Typed.
func (t *avroTypes) toJSON(frame Frame, plan *avroPlan) (Decoded, error) {
	c := avroConversion{avroTypes: t, rest: frame.Payload, limit: frame.jsonLimit(), former: frame.former}
	if t.root.Type == "bytes" { // serializers write top-level bytes without a length
		c.rest = appendSized(nil, c.rest)
	}
	if plan != nil {
		c.typed(plan, 0)
	} else {
		c.value(t.root, "", 0)
	}
	if c.err == nil && len(c.rest) > 0 {
		c.err = fmt.Errorf("%d unexpected trailing bytes", len(c.rest))
	}
	if c.err != nil {
		return Decoded{}, c.err
	}
	return Decoded{Kind: Avro, JSON: c.json, Replaced: c.replaced, Marked: plan != nil}, nil
}

// avroConversion holds the state of converting one value to JSON. The conversion stops at the first error.
type avroConversion struct {
	*avroTypes
	rest, json    []byte
	limit, sorted int64
	former        bool // as in Frame
	replaced      bool
	err           error
}

func (c *avroConversion) fail(err error) {
	if c.err == nil {
		c.err = err
	}
}

func (c *avroConversion) long() int64 {
	n, size := binary.Varint(c.rest)
	if size <= 0 {
		c.fail(errAvroCutOff)
		return 0
	}
	c.rest = c.rest[size:]
	return n
}

func (c *avroConversion) take(size int64) (taken []byte) {
	if size < 0 || size > int64(len(c.rest)) {
		c.fail(errAvroCutOff)
		return nil
	}
	taken, c.rest = c.rest[:size], c.rest[size:]
	return taken
}

// choice reads an index into the branches of a union or the symbols of an enum.
func (c *avroConversion) choice(count int) (index int64, ok bool) {
	if index = c.long(); index < 0 || index >= int64(count) {
		c.fail(fmt.Errorf("union or enum index %d is out of range", index))
	}
	return index, c.err == nil
}

// write appends a value of a primitive type.
func (c *avroConversion) write(primitive string, value any) {
	if text, isText := value.(string); isText && !utf8.ValidString(text) {
		c.replaced = true
	}
	if c.err == nil {
		c.json, c.err = c.primitives[primitive].AppendEncodeJSON(c.json, value)
	}
}

func (c *avroConversion) leaf(node *avro.SchemaNode, value any) {
	if c.former {
		if both := appendFormerTime(c.json, node.LogicalType, value); both != nil {
			c.json = both
			return
		}
	}
	c.write(node.Type, value)
}

// withinLimits reports whether another value may be converted.
func (c *avroConversion) withinLimits(depth int) bool {
	if int64(len(c.json)) > c.limit {
		c.fail(errTooLarge)
	} else if depth > maxAvroDepth {
		c.fail(errors.New("it is nested too deeply"))
	}
	return c.err == nil
}

func (c *avroConversion) value(node *avro.SchemaNode, namespace string, depth int) {
	switch node = c.resolve(node, namespace); {
	case !c.withinLimits(depth):
	case node.Type == "null":
		c.json = append(c.json, "null"...)
	case node.Type == "bytes":
		c.bytes(node, c.take(c.long()))
	case node.Type == "fixed":
		c.bytes(node, c.take(int64(node.Size)))
	case c.primitives[node.Type] != nil:
		var leaf any
		c.rest, c.err = c.primitives[node.Type].Decode(c.rest, &leaf)
		c.leaf(node, leaf)
	case node.Type == "enum":
		if index, ok := c.choice(len(node.Symbols)); ok {
			c.write("string", node.Symbols[index])
		}
	case isNamed(node):
		c.record(node, depth+1)
	case node.Type == "array" && node.Items != nil:
		c.json = append(c.json, '[')
		c.items(func() { c.value(node.Items, namespace, depth+1) })
		c.json = append(c.json, ']')
	case node.Type == "map" && node.Values != nil:
		c.entries(func() { c.value(node.Values, namespace, depth+1) })
	default:
		if index, ok := c.choice(len(node.Branches)); ok {
			c.branch(&node.Branches[index], namespace, depth+1)
		}
	}
}

func (c *avroConversion) branch(node *avro.SchemaNode, namespace string, depth int) {
	tag, tagged := c.tags[node]
	if tagged = tagged && !c.former; tagged {
		c.json = append(c.json, '{')
		c.write("string", tag)
		c.json = append(c.json, ':')
	}
	c.value(node, namespace, depth)
	if tagged {
		c.json = append(c.json, '}')
	}
}

func (c *avroConversion) record(node *avro.SchemaNode, depth int) {
	name := fullName(node)
	namespace := name[:max(strings.LastIndexByte(name, '.'), 0)]
	c.json = append(c.json, '{')
	for i := 0; i < len(node.Fields) && c.err == nil; i++ {
		c.json = separate(c.json, i)
		c.write("string", node.Fields[i].Name)
		c.json = append(c.json, ':')
		c.value(&node.Fields[i].Type, namespace, depth)
	}
	c.json = append(c.json, '}')
}

// items reads the blocks of an Avro array or map. It calls each once per item, and writes commas between the items.
func (c *avroConversion) items(each func()) {
	written := 0
	for count := c.long(); count != 0 && c.err == nil; count = c.long() {
		step := int64(1)
		if count < 0 {
			step = -1
			c.long() // skip the block's size in bytes, which follows a negative count
		}
		for ; count != 0 && c.err == nil; count, written = count-step, written+1 {
			c.json = separate(c.json, written)
			each()
		}
	}
}

// entries writes a map in the order of its keys. If a key repeats, its last value is kept.
func (c *avroConversion) entries(value func()) {
	type entry struct {
		key      []byte
		from, to int
	}
	var all []entry
	c.json = append(c.json, '{')
	start := len(c.json)
	c.items(func() {
		key, from := c.take(c.long()), len(c.json)
		c.write("string", string(key))
		c.json = append(c.json, ':')
		value()
		all = append(all, entry{key, from - start, len(c.json) - start})
	})
	if len(all) > 1 && c.err == nil {
		unsorted := bytes.Clone(c.json[start:])
		if c.sorted += int64(len(unsorted)); c.sorted > maxSortedFactor*c.limit {
			c.fail(errTooLarge)
		}
		slices.SortFunc(all, func(a, b entry) int { return cmp.Or(bytes.Compare(a.key, b.key), b.from-a.from) })
		c.json = c.json[:start]
		for i, one := range slices.CompactFunc(all, func(a, b entry) bool { return bytes.Equal(a.key, b.key) }) {
			c.json = append(separate(c.json, i), unsorted[one.from:one.to]...)
		}
	}
	c.json = append(c.json, '}')
}

// bytes appends the JSON for a value of type bytes or fixed, formatted according to its logical type. The schema parser
// has already removed invalid logical types.
func (c *avroConversion) bytes(node *avro.SchemaNode, data []byte) {
	switch logical := node.LogicalType; {
	case c.err != nil:
	case logical == "decimal":
		c.decimal(data, int64(node.Scale))
	case logical == "big-decimal":
		c.decimal(c.splitBigDecimal(data))
	case logical == "uuid" && len(data) == uuidBytes:
		c.write("string", formatUUID(data))
	case logical == "duration" && len(data) == durationBytes:
		c.interval(data)
	case c.former:
		c.json = append(base64.StdEncoding.AppendEncode(append(c.json, '"'), data), '"')
	default:
		c.write("bytes", data)
	}
}

func (c *avroConversion) splitBigDecimal(data []byte) (unscaled []byte, scale int64) {
	inner := avroConversion{rest: data}
	unscaled = inner.take(inner.long())
	scale = inner.long()
	if inner.err != nil || len(inner.rest) > 0 {
		c.fail(errAvroCutOff)
	}
	return unscaled, scale
}

func (c *avroConversion) interval(data []byte) {
	number := binary.LittleEndian.Uint32
	c.json = fmt.Appendf(c.json, `{"months":%d,"days":%d,"milliseconds":%d}`, number(data), number(data[4:]),
		number(data[8:]))
}

// decimal appends unscaled / 10^scale as a JSON number. unscaled is a big-endian two's-complement integer.
func (c *avroConversion) decimal(unscaled []byte, scale int64) {
	if len(unscaled) > maxDecimalBytes || scale > maxPrecision || scale < -maxPrecision {
		c.fail(errTooLarge)
		return
	}
	number := new(big.Int).SetBytes(unscaled)
	if len(unscaled) > 0 && unscaled[0] >= 0x80 {
		number.Sub(new(big.Int).Lsh(big.NewInt(1), uint(8*len(unscaled))), number)
		c.json = append(c.json, '-')
	}
	digits, places := number.String(), int(scale)
	switch {
	case places > 0:
		digits = strings.Repeat("0", max(places+1-len(digits), 0)) + digits
		digits = digits[:len(digits)-places] + "." + digits[len(digits)-places:]
	case number.Sign() != 0:
		digits += strings.Repeat("0", -places)
	}
	c.json = append(c.json, digits...)
}

func separate(dst []byte, index int) []byte {
	if index > 0 {
		return append(dst, ',')
	}
	return dst
}

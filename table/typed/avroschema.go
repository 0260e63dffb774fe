package typed

import (
	"cmp"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"time"

	"github.com/twmb/avro"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
)

// avroEncoding identifies the binary encoding of an Avro type.
type avroEncoding uint8

const (
	avroNull avroEncoding = iota
	avroBoolean
	avroInt
	avroLong
	avroFloat // float or double
	avroString
	avroBytes
	avroFixed
	avroEnum
	avroRecord
	avroArray
	avroMap
	avroUnion
)

// avroType is an Avro type compiled for decoding.
type avroType struct {
	encoding avroEncoding
	size     int         // the byte size of a fixed, float or double; for a record, its cost in reader.budget
	children []*avroType // a record's fields, a union's branches, an array's element, or a map's key and value
	symbols  []string
	defaults []any                   // the default values of a record's fields
	source   *columns.SourceType     // the type of the decoded datum
	declared *columns.SourceType     // the type from which the column is derived
	convert  func(r *reader, at int) // converts or validates the decoded datum of a logical type; may be nil
}

type avroCompiler struct {
	named  map[string]*avroType
	names  map[*avroType]string
	unions []*avroType
	origin uint64 // the last id assigned for columns.Column.Origins
	err    error
}

// compileAvro prepares an Avro schema for decoding. It gives each field an id for columns.Column.Origins, counting up
// from a hash of identity.
func compileAvro(root *avro.SchemaNode, identity string) (*avroType, error) {
	hash := fnv.New64a()
	hash.Write([]byte(identity))
	c := avroCompiler{named: map[string]*avroType{}, names: map[*avroType]string{}, origin: hash.Sum64()}
	t := c.compile(root, "")
	for _, union := range c.unions {
		c.tagRecords(union)
	}
	return t, c.err
}

func newAvroType(encoding avroEncoding, kind columns.Type, size int) *avroType {
	source := sourceType(kind)
	return &avroType{encoding: encoding, size: size, source: source, declared: source}
}

func avroPrimitive(name string) *avroType {
	switch name {
	case "null":
		return &avroType{declared: sourceType("")}
	case "boolean":
		return newAvroType(avroBoolean, columns.Boolean, 0)
	case "int":
		return newAvroType(avroInt, columns.Int, 0)
	case "long":
		return newAvroType(avroLong, columns.Long, 0)
	case "float":
		return newAvroType(avroFloat, columns.Float, 4)
	case "double":
		return newAvroType(avroFloat, columns.Double, 8)
	case "string":
		return newAvroType(avroString, columns.String, 0)
	case "bytes":
		return newAvroType(avroBytes, columns.Binary, 0)
	}
	return nil
}

func (c *avroCompiler) compile(node *avro.SchemaNode, namespace string) *avroType {
	t := avroPrimitive(node.Type)
	switch {
	case t != nil:
	case node.Name != "" && slices.Contains([]string{"record", "error", "enum", "fixed"}, node.Type):
		t = c.define(node)
	case node.Type == "array" && node.Items != nil:
		t = newAvroType(avroArray, columns.List, 0)
		t.children = []*avroType{c.compile(node.Items, namespace)}
		t.source.Element = t.children[0].declared
	case node.Type == "map" && node.Values != nil:
		t = newAvroType(avroMap, columns.Map, 0)
		t.children = []*avroType{avroPrimitive("string"), c.compile(node.Values, namespace)}
		t.source.Element = t.children[1].declared
	case node.Branches != nil:
		return c.union(node, namespace)
	default:
		return c.lookUp(node.Type, namespace)
	}
	if !t.applyConnect(node) {
		t.applyLogical(node)
	}
	return t
}

func (c *avroCompiler) lookUp(name, namespace string) *avroType {
	t := c.named[strings.TrimPrefix(name, ".")]
	if !strings.Contains(name, ".") {
		t = cmp.Or(c.named[namespace+"."+name], t)
	}
	if t == nil {
		t, c.err = avroPrimitive("null"), fmt.Errorf("the type %.100q is not defined", name)
	}
	return t
}

func (c *avroCompiler) define(node *avro.SchemaNode) *avroType {
	name := node.Name
	if !strings.Contains(name, ".") {
		name = node.Namespace + "." + name
	}
	namespace := name[:strings.LastIndexByte(name, '.')]
	name = strings.TrimPrefix(name, ".")
	t := newAvroType(avroRecord, columns.Struct, 0)
	switch c.named[name], c.names[t] = t, name; node.Type {
	case "enum":
		t.encoding, t.symbols, t.source.Type, t.source.Short = avroEnum, node.Symbols, columns.String, true
	case "fixed":
		t.encoding, t.size, t.source.Type = avroFixed, node.Size, columns.Binary
	default:
		for i := range node.Fields {
			field := &node.Fields[i]
			t.defaults = append(t.defaults, field.Default)
			t.children = append(t.children, c.compile(&field.Type, namespace))
			c.origin++
			t.source.Members = append(t.source.Members, columns.Member{
				Name: field.Name, Aliases: field.Aliases, Origins: []uint64{c.origin}, Type: t.children[i].declared,
			})
		}
		t.size = costOf(t.source)
		if name == connect.VariableScaleDecimal && hasTypes(t.source, columns.Int, columns.Binary) {
			t.asText((*reader).variableDecimal)
		}
	}
	return t
}

// hasTypes reports whether the members of struct t have exactly the wanted types, in order. One extra member of the
// null type is allowed at the end.
func hasTypes(t *columns.SourceType, wanted ...columns.Type) bool {
	var kinds []columns.Type
	for _, member := range t.Members {
		kinds = append(kinds, member.Type.Type)
	}
	return slices.Equal(kinds, wanted) || slices.Equal(kinds, append(wanted, ""))
}

func (c *avroCompiler) union(node *avro.SchemaNode, namespace string) *avroType {
	t := newAvroType(avroUnion, "", 0)
	for i := range node.Branches {
		branch := c.compile(&node.Branches[i], namespace)
		if t.children = append(t.children, branch); t.declared.Type == "" {
			t.declared = branch.declared
		} else if branch.encoding != avroNull {
			t.declared = sourceType(columns.JSON)
		}
	}
	c.unions = append(c.unions, t)
	return t
}

// tagRecords tags each record branch of a union with its type name if the union has several record branches, because
// their fields alone may not tell them apart.
func (c *avroCompiler) tagRecords(union *avroType) {
	var records []int
	for i, branch := range union.children {
		if branch.encoding == avroRecord {
			records = append(records, i)
		}
	}
	if len(records) < 2 {
		return
	}
	for _, i := range records {
		tagged := *union.children[i]
		tagged.source = new(*tagged.source)
		tagged.source.Tag = c.names[union.children[i]]
		tagged.size += len(tagged.source.Tag)
		union.children[i] = &tagged
	}
}

// applyConnect applies a Kafka Connect or Debezium logical type if it suits t's encoding. It returns false if node has
// no such type, or an invalid decimal. Such a type takes precedence over Avro's, because Connect declares a decimal of
// unknown precision to Avro as having 64 digits.
func (t *avroType) applyConnect(node *avro.SchemaNode) (applied bool) {
	name, _ := node.Props["connect.name"].(string)
	parameters, _ := node.Props["connect.parameters"].(map[string]any)
	switch logical := connect.LogicalType(name, connectParameters(parameters)); {
	case logical == nil:
		return false
	case logical.Type == columns.Decimal:
		return t.asDecimal(logical.Precision, logical.Scale)
	case logical.Unit != 0 && (t.encoding == avroInt || t.encoding == avroLong):
		t.source, t.declared = logical, logical
	case logical.Unit == 0 && t.encoding == avroString:
		if t.declared = logical; logical.Type != columns.Timestamp {
			t.convert = (*reader).cutZone
		}
	}
	return true
}

func connectParameters(given map[string]any) map[string]json.RawMessage {
	parameters := map[string]json.RawMessage{}
	for _, name := range []string{"scale", "connect.decimal.precision"} {
		switch value := given[name].(type) {
		case string, int64, float64, json.Number:
			parameters[name] = fmt.Appendf(nil, "%.10s", fmt.Sprint(value))
		}
	}
	return parameters
}

// applyLogical applies one of Avro's logical types. As the specification says, an unknown or invalid one is ignored.
func (t *avroType) applyLogical(node *avro.SchemaNode) {
	count := func(kind columns.Type, unit time.Duration) { t.source.Type, t.source.Unit = kind, unit }
	switch node.Type + " " + node.LogicalType {
	case "int date":
		count(columns.Date, columns.Day)
	case "int time-millis":
		count(columns.TimeOfDay, time.Millisecond)
	case "long time-micros":
		count(columns.TimeOfDay, time.Microsecond)
	case "long timestamp-millis":
		count(columns.Timestamp, time.Millisecond)
	case "long timestamp-micros":
		count(columns.Timestamp, time.Microsecond)
	case "long timestamp-nanos":
		count(columns.Timestamp, time.Nanosecond)
	case "long local-timestamp-millis":
		count(columns.LocalTimestamp, time.Millisecond)
	case "long local-timestamp-micros":
		count(columns.LocalTimestamp, time.Microsecond)
	case "long local-timestamp-nanos":
		count(columns.LocalTimestamp, time.Nanosecond)
	case "bytes decimal", "fixed decimal":
		t.asDecimal(node.Precision, node.Scale)
	case "bytes big-decimal":
		t.asText((*reader).bigDecimal)
	case "fixed uuid":
		if t.size == 16 {
			t.asText((*reader).uuid)
		}
	case "fixed duration":
		if t.size == 12 {
			t.asDuration()
		}
	}
}

func (t *avroType) asDecimal(precision, scale int) (valid bool) {
	if t.encoding != avroBytes && t.encoding != avroFixed || precision < 1 {
		return false
	}
	*t.source = columns.SourceType{Type: columns.Decimal, Precision: precision, Scale: scale}
	t.convert = func(r *reader, at int) { r.checkDecimal(r.Content(at), scale) }
	return true
}

func (t *avroType) asText(text func(r *reader, at int) (span uint64)) {
	t.declared = sourceType(columns.String)
	t.convert = func(r *reader, at int) { r.Set(at, t.declared, text(r, at)) }
}

func (t *avroType) asDuration() {
	t.declared = sourceType(columns.Struct)
	for _, name := range []string{"months", "days", "milliseconds"} {
		t.declared.Members = append(t.declared.Members, columns.Member{Name: name, Type: sourceType(columns.Long)})
	}
	t.convert = func(r *reader, at int) { r.duration(at, t.declared) }
}

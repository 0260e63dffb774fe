package typed

import (
	"cmp"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"

	"github.com/twmb/avro"

	"github.com/firnlog/firn/internal/schema/logical"
	"github.com/firnlog/firn/table/columns"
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
	t.applyLogical(logical.OfAvro(node))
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
	c.named[name], c.names[t] = t, name
	switch node.Type {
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
		if name == logical.VariableScaleDecimal && hasTypes(t.source, columns.Int, columns.Binary) {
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
		t.children = append(t.children, branch)
		if t.declared.Type == "" {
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

func (t *avroType) applyLogical(as logical.Type) {
	switch as.Kind {
	case "":
	case logical.Decimal:
		*t.source = columns.SourceType{Type: columns.Decimal, Precision: as.Precision, Scale: as.Scale}
		t.convert = func(r *reader, at int) { r.checkDecimal(r.Content(at), as.Scale) }
	case logical.VariableDecimal:
		t.asText((*reader).bigDecimal)
	case logical.UUID:
		t.asText((*reader).uuid)
	case logical.Interval:
		t.asDuration()
	default:
		t.declared = &columns.SourceType{Type: columns.Type(as.Kind), Unit: as.Unit}
		if as.Unit != 0 {
			t.source = t.declared
		} else if as.EndsInZ() {
			t.convert = (*reader).cutZone
		}
	}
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

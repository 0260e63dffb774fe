package typed

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/internal/schema/jsonschema"
	"github.com/firnlog/firn/internal/schema/protoschema"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
)

// WholeValue is the name of the single field in which a record value is wrapped if it is not a struct.
const WholeValue = "value"

// MayHoldWholeValue reports whether a column may be that of WholeValue, for a value that has fields.
func MayHoldWholeValue(c columns.Column) bool {
	return c.Field == WholeValue && (c.Type == columns.JSON || c.Type == columns.List || c.Type == columns.Map)
}

// compiled is a registry schema prepared for decoding. It is safe for concurrent use.
type compiled struct {
	identity string // the schema's text and references
	record   string // the record name used in subject names
	only     *root  // the schema's single root type; nil for Protobuf
	protobuf *protoschema.Schema

	mu       sync.Mutex // guards the fields below; no other lock is taken under it
	messages protoCompiler
	roots    map[protoreflect.FullName]*root
}

// root is the top-level type of a record key or value: an Avro or JSON schema, or one message of a Protobuf schema.
type root struct {
	name    protoreflect.FullName // the name of a Protobuf message
	avro    *avroType
	message *protoMessage
	json    *connect.Schema     // the type of a JSON Schema's values, always a struct; nil for Avro and Protobuf
	row     *columns.SourceType // the struct type of a row, for Avro and Protobuf
	wrapped bool                // true if the value is not a struct, and so is wrapped in the field WholeValue
	shapes  shapes              // the type's connect.Shape as a Debezium key or row; not set for JSON Schema
}

func compile(ctx context.Context, source schema.Source, stored schema.Stored) (*compiled, error) {
	parsed, err := schema.Load(ctx, source, stored)
	if err != nil {
		return nil, err
	}
	c := &compiled{identity: fmt.Sprint(stored.Text, stored.References), record: schema.RecordName(stored)}
	switch parsed.Kind() {
	case format.Protobuf:
		c.protobuf, c.messages, c.roots = parsed.Protobuf(), protoCompiler{}, map[protoreflect.FullName]*root{}
	case format.JSON:
		c.only, err = compileJSON(parsed.JSON())
	default:
		var t *avroType
		t, err = compileAvro(parsed.Avro().Root(), c.identity)
		c.only = newRoot(t.declared)
		c.only.avro = t
	}
	return c, err
}

func newRoot(t *columns.SourceType) *root {
	r := &root{row: t, wrapped: t.Type != columns.Struct}
	if r.wrapped {
		r.row = &columns.SourceType{Type: columns.Struct, Members: []columns.Member{{Name: WholeValue, Type: t}}}
	}
	r.shapes = shapes{key: sync.OnceValue(r.keyShape), row: sync.OnceValue(r.rowShape)}
	return r
}

func compileJSON(parsed *jsonschema.Schema) (*root, error) {
	c := jsonCompiler{schema: parsed}
	r := &root{json: c.element(parsed.Tree())}
	if r.wrapped = r.json.Type != "struct"; r.wrapped {
		r.json.Field = WholeValue
		r.json = &connect.Schema{Type: "struct", Fields: []*connect.Schema{r.json}}
	}
	if err := r.json.Resolve(); err != nil {
		return nil, err
	}
	r.json.Share()
	return r, nil
}

// like returns this schema's counterpart to a root from another version, or nil. For Protobuf, that is the message with
// the same name.
func (c *compiled) like(other *root) *root {
	if c.only != nil {
		return c.only
	}
	file := c.protobuf.File()
	var descriptor protoreflect.MessageDescriptor
	choice := file.Messages()
	for name := range strings.SplitSeq(strings.TrimPrefix(string(other.name), string(file.Package())+"."), ".") {
		if descriptor = choice.ByName(protoreflect.Name(name)); descriptor == nil {
			return nil
		}
		choice = descriptor.Messages()
	}
	return c.rootOf(descriptor)
}

func (c *compiled) rootOf(descriptor protoreflect.MessageDescriptor) *root {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.roots[descriptor.FullName()]
	if r == nil {
		message := c.messages.message(descriptor)
		r = newRoot(message.declared)
		r.name, r.message = descriptor.FullName(), message
		c.roots[r.name] = r
	}
	return r
}

// fields returns the columns for the root's fields. If debezium is true, it uses the fields of the envelope's "after"
// struct.
func (r *root) fields(debezium bool) columns.Schema {
	if r.json != nil {
		return r.json.RowFields(debezium)
	}
	if !debezium {
		return r.row.Fields()
	}
	for _, member := range r.row.Members {
		if member.Name == "after" && member.Type.Type == columns.Struct {
			return member.Type.Fields()
		}
	}
	return nil
}

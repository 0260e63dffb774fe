package typed

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
)

// wholeValue is the only field of a row whose value is not a struct.
const wholeValue = "value"

// compiled is a schema that is prepared for decoding. It is safe for concurrent use.
type compiled struct {
	identity string         // text and references
	only     *root          // nil for Protobuf
	parsed   *format.Schema // for Protobuf

	mu       sync.Mutex // guards the fields below; a leaf
	messages protoCompiler
	roots    map[protoreflect.FullName]*root
}

// root is the type of whole keys or values: a schema, or one of its messages.
type root struct {
	name    protoreflect.FullName // of a message
	avro    *avroType
	message *protoMessage
	json    *connect.Schema     // always a struct
	row     *columns.SourceType // the struct for Avro and Protobuf
	wrapped bool                // the value is the struct's field wholeValue
}

func compile(ctx context.Context, source schema.Source, stored schema.Stored) (c *compiled, err error) {
	c = &compiled{messages: protoCompiler{}, roots: map[protoreflect.FullName]*root{}}
	c.identity = fmt.Sprint(stored.Text, stored.References)
	if stored.Type == format.JSON {
		c.only, err = compileJSON(ctx, source, stored)
		return c, err
	}
	parsed, err := schema.Load(ctx, source, stored)
	if err != nil || stored.Type == format.Protobuf {
		c.parsed = parsed
		return c, err
	}
	t, err := compileAvro(parsed.Avro().Root())
	c.only = newRoot(t.declared)
	c.only.avro = t
	return c, err
}

func newRoot(t *columns.SourceType) *root {
	if t.Type == columns.Struct {
		return &root{row: t}
	}
	return &root{
		row: &columns.SourceType{Type: columns.Struct, Members: []columns.Member{{Name: wholeValue, Type: t}}}, wrapped: true,
	}
}

func compileJSON(ctx context.Context, source schema.Source, stored schema.Stored) (*root, error) {
	document, err := parseJSONDocument(stored)
	if err != nil {
		return nil, err
	}
	c := jsonCompiler{documents: &jsonDocuments{
		loaded: map[schema.Reference]*jsonDocument{},
		fetch:  func(r schema.Reference) (schema.Stored, error) { return source.Version(ctx, r.Subject, r.Version) },
	}}
	r := &root{json: c.element(document.root)}
	if r.wrapped = r.json.Type != "struct"; r.wrapped {
		r.json.Field = wholeValue
		r.json = &connect.Schema{Type: "struct", Fields: []*connect.Schema{r.json}}
	}
	if err := cmp.Or(c.documents.err, r.json.Resolve()); err != nil {
		return nil, err
	}
	r.json.Share()
	return r, nil
}

// at returns the Protobuf message that a record's indexes select.
func (c *compiled) at(indexes []int) (*root, error) {
	descriptor, err := c.parsed.Protobuf().Message(indexes)
	if err != nil {
		return nil, err
	}
	return c.rootOf(descriptor), nil
}

// like returns what corresponds to a root of another version, or nil.
func (c *compiled) like(other *root) *root {
	if c.only != nil {
		return c.only
	}
	file := c.parsed.Protobuf().File()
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

// fields returns those of a row, which in Debezium's envelope is "after".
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

package protoschema

import (
	"iter"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/firnlog/firn/internal/schema/compat"
)

type checker struct {
	*compat.Report
	seen  map[messagePair]bool
	queue []messagePair
}

type messagePair struct {
	reader, writer protoreflect.MessageDescriptor
}

type fieldsByNumber map[protoreflect.FieldNumber]protoreflect.FieldDescriptor

// Check adds to report the reasons why data written with the writer schema may be unreadable with the reader schema. It
// matches messages by name and fields by number, and follows fields into imported messages.
func Check(reader, writer *Schema, report *compat.Report) {
	c := checker{Report: report, seen: map[messagePair]bool{}}
	if r, w := reader.linked.Package(), writer.linked.Package(); r != w {
		c.Add("package", "the package changed from %q to %q; keep the package (PACKAGE_CHANGED)",
			c.OfNew(string(w), string(r)), c.OfNew(string(r), string(w)))
	}
	c.matchMessages(reader.linked.Messages(), writer.linked.Messages())
	for i := 0; i < len(c.queue) && !c.Full(); i++ {
		c.compareMessages(c.queue[i].reader, c.queue[i].writer)
	}
}

// all iterates over a list of descriptors.
func all[T any](list interface {
	Len() int
	Get(int) T
},
) iter.Seq[T] {
	return func(yield func(T) bool) {
		for i := range list.Len() {
			if !yield(list.Get(i)) {
				return
			}
		}
	}
}

func (c *checker) add(at protoreflect.Descriptor, format string, args ...any) {
	c.Add(string(at.FullName()), format, args...)
}

func (c *checker) enqueue(reader, writer protoreflect.MessageDescriptor) {
	if pair := (messagePair{reader, writer}); !c.seen[pair] {
		c.seen[pair], c.queue = true, append(c.queue, pair)
	}
}

func (c *checker) matchMessages(readers, writers protoreflect.MessageDescriptors) {
	byName := map[protoreflect.Name]protoreflect.MessageDescriptor{}
	for reader := range all(readers) {
		byName[reader.Name()] = reader
	}
	for writer := range all(writers) {
		switch reader := byName[writer.Name()]; {
		case onlyTakesIndex(writer): // skip placeholders and map entries; a map is compared through its field
		case reader == nil:
			c.add(writer, "the message is missing from %s; %s (MESSAGE_REMOVED)", c.Reader,
				c.OfNew("keep it, even if it is unused", "import it from a reference, or use the level BACKWARD"))
		default:
			c.enqueue(reader, writer)
			c.matchMessages(reader.Messages(), writer.Messages())
		}
	}
}

func indexFields(message protoreflect.MessageDescriptor) fieldsByNumber {
	fields := fieldsByNumber{}
	for field := range all(message.Fields()) {
		fields[field.Number()] = field
	}
	return fields
}

func isRequired(field protoreflect.FieldDescriptor) bool {
	return field != nil && field.Cardinality() == protoreflect.Required
}

func (c *checker) compareMessages(reader, writer protoreflect.MessageDescriptor) {
	c.Spend(1 + reader.Fields().Len() + writer.Fields().Len())
	read, written := indexFields(reader), indexFields(writer)
	const added, removed = "make it optional (REQUIRED_FIELD_ADDED)", "keep it required (REQUIRED_FIELD_REMOVED)"
	for field := range all(reader.Fields()) {
		if isRequired(field) && !isRequired(written[field.Number()]) {
			c.add(field, "field %d is required only in %s; %s", field.Number(), c.Reader, c.OfNew(added, removed))
		}
	}
	for field := range all(writer.Fields()) {
		if other := read[field.Number()]; other != nil {
			c.compareFields(other, field)
		} else if isRequired(field) {
			c.add(field, "field %d is required only in %s; %s", field.Number(), c.Writer, c.OfNew(removed, added))
		}
	}
	c.compareOneofs(reader, writer, read, written)
}

// encoding returns a description of the group of wire-compatible types to which a field's type belongs.
func encoding(field protoreflect.FieldDescriptor) string {
	switch kind := field.Kind(); kind {
	case protoreflect.Int32Kind, protoreflect.Int64Kind, protoreflect.Uint32Kind, protoreflect.Uint64Kind,
		protoreflect.BoolKind, protoreflect.EnumKind:
		return "int32, int64, uint32, uint64, bool or an enum"
	case protoreflect.Sint32Kind, protoreflect.Sint64Kind:
		return "sint32 or sint64"
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return "fixed32 or sfixed32"
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
		return "fixed64 or sfixed64"
	case protoreflect.StringKind, protoreflect.BytesKind:
		return "string or bytes"
	}
	return describe(field)
}

// describe names the type of a field. It omits the package, since an imported message may move to another one.
func describe(field protoreflect.FieldDescriptor) string {
	message := field.Message()
	switch {
	case message == nil:
		return field.Kind().String()
	case field.IsMap():
		return "a map"
	}
	prefix := string(message.ParentFile().Package()) + "."
	return field.Kind().String() + " " + strings.TrimPrefix(string(message.FullName()), prefix)
}

func (c *checker) compareFields(reader, writer protoreflect.FieldDescriptor) {
	messages := reader.Message() != nil && reader.Kind() == writer.Kind()
	switch {
	case messages && (describe(reader) == describe(writer) || reader.Message().FullName() == writer.Message().FullName()):
		c.enqueue(reader.Message(), writer.Message())
	case encoding(reader) != encoding(writer):
		code := "FIELD_KIND_CHANGED"
		if messages {
			code = "FIELD_NAMED_TYPE_CHANGED"
		} else if reader.Message() == nil && writer.Message() == nil {
			code = "FIELD_SCALAR_KIND_CHANGED"
		}
		c.add(reader, "field %d changed from %s to %s; use %s, or a new field number (%s)", reader.Number(),
			c.OfNew(describe(writer), describe(reader)), c.OfNew(describe(reader), describe(writer)),
			c.OfNew(encoding(writer), encoding(reader)), code)
	case reader.Kind() == protoreflect.StringKind || reader.Kind() == protoreflect.BytesKind:
		// Strings and bytes are never packed, so their singular and repeated forms are compatible.
	case reader.IsList() != writer.IsList():
		c.add(reader, "the numeric field %d is repeated in only one of the schemas; "+
			"keep its label, or use a new field number (FIELD_NUMERIC_LABEL_CHANGED)", reader.Number())
	}
}

// oneofOf returns the name of the declared oneof that a field is in, or "".
func oneofOf(field protoreflect.FieldDescriptor) protoreflect.Name {
	if field == nil || field.ContainingOneof() == nil || field.HasOptionalKeyword() {
		return ""
	}
	return field.ContainingOneof().Name()
}

func (c *checker) compareOneofs(reader, writer protoreflect.MessageDescriptor, read, written fieldsByNumber) {
	inReader, inWriter := map[protoreflect.Name]bool{}, map[protoreflect.Name]bool{}
	for field := range all(reader.Fields()) {
		inReader[oneofOf(field)] = true
	}
	for field := range all(writer.Fields()) {
		oneof := oneofOf(field)
		inWriter[oneof] = true
		if oneof != "" && inReader[oneof] && oneofOf(read[field.Number()]) != oneof {
			c.add(field, "field %d is missing from the oneof %s of %s; %s (ONEOF_FIELD_REMOVED)", field.Number(), oneof,
				c.Reader, c.OfNew("keep it there", "declare it outside the oneof"))
		}
	}
	moved := map[protoreflect.Name]int{}
	for field := range all(reader.Fields()) {
		oneof, other := oneofOf(field), written[field.Number()]
		if oneof == "" || other == nil || oneofOf(other) == oneof {
			continue
		}
		code := "FIELD_MOVED_TO_EXISTING_ONEOF"
		if !inWriter[oneof] {
			code = "MULTIPLE_FIELDS_MOVED_TO_ONEOF"
		}
		moved[oneof]++
		if inWriter[oneof] || moved[oneof] > 1 {
			c.add(field, "field %d shares the oneof %s with other fields only in %s; "+
				"leave it where it was, or use a new field number (%s)", field.Number(), oneof, c.Reader, code)
		}
	}
}

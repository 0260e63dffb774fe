package protoschema

import (
	"encoding/base64"
	"fmt"
	"slices"

	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/firnlog/firn/internal/schema/compat"
)

// rootFile is the file path given to the schema being parsed, as opposed to its imports. The registry stores no path,
// and clients use this one.
const rootFile = "default"

type (
	fileProto    = descriptorpb.FileDescriptorProto
	messageProto = descriptorpb.DescriptorProto
	fieldProto   = descriptorpb.FieldDescriptorProto
	rawOption    = descriptorpb.UninterpretedOption
)

// Schema is a parsed Protobuf file.
type Schema struct {
	source *fileProto // the unlinked descriptor, with names and options as written
	linked linker.Result
	files  linker.Files // the linked file and all files that it imports
	// unknown maps each element of the linked file to its options that could not be interpreted, for example because no
	// import declares them.
	unknown map[proto.Message][]*rawOption
	// declared maps a message's name to the number of nested messages that the text declares explicitly. The key "" is the
	// top level. These messages precede the ones generated for maps and groups.
	declared map[protoreflect.FullName]int
}

// Parse parses a Protobuf schema, given as .proto text or a base64 descriptor. Missing imports and undeclared custom
// options are allowed as long as all types resolve. Invalid option values are rejected only if strict is true.
func Parse(text string, references []compat.Reference, strict bool) (s *Schema, err error) {
	defer func() { // recover from the compiler's panics, as protocompile.Compiler does
		if cause := recover(); cause != nil {
			s, err = nil, fmt.Errorf("the Protobuf compiler failed: %v", cause)
		}
	}()
	c := compiler{
		texts: map[string]string{}, files: map[string]linker.File{},
		symbols: new(linker.Symbols), extensions: map[string][]string{},
		searches: searches{seen: map[protoreflect.FullName]bool{}},
	}
	for _, reference := range references {
		c.texts[reference.Name] = reference.Text
	}
	return c.compile(rootFile, text, strict)
}

// File returns the file's descriptor.
func (s *Schema) File() protoreflect.FileDescriptor { return s.linked }

// Types returns a resolver for the messages and extensions of the file and of its transitive imports.
func (s *Schema) Types() linker.Resolver { return s.files.AsResolver() }

// Message returns the message type selected by a record's message indexes, which form a path through nested messages.
// Indexes count only explicitly declared messages, not those generated for maps and groups. An empty list selects the
// first message.
func (s *Schema) Message(indexes []int) (protoreflect.MessageDescriptor, error) {
	if len(indexes) == 0 {
		indexes = []int{0}
	}
	var message protoreflect.MessageDescriptor
	choice, count := s.linked.Messages(), s.declared[""]
	for _, i := range indexes {
		if i < 0 || i >= count {
			return nil, fmt.Errorf("message %v does not exist", indexes)
		}
		message = choice.Get(i)
		choice, count = message.Messages(), s.declared[message.FullName()]
	}
	if onlyTakesIndex(message) {
		return nil, fmt.Errorf("message %v is the entry of a map or a group: the producer numbers messages differently",
			indexes)
	}
	return message, nil
}

// Only returns the file's message if it declares exactly one, counting nested messages, and otherwise nil.
func (s *Schema) Only() protoreflect.MessageDescriptor {
	if s.declared[""] != 1 || s.declared[s.linked.Messages().Get(0).FullName()] > 0 {
		return nil
	}
	return s.linked.Messages().Get(0)
}

// Indexes returns the message indexes that select message. It is the inverse of Message.
func (s *Schema) Indexes(message protoreflect.MessageDescriptor) []int {
	var indexes []int
	for ok := true; ok; message, ok = message.Parent().(protoreflect.MessageDescriptor) {
		indexes = append(indexes, message.Index())
	}
	slices.Reverse(indexes)
	return indexes
}

// FieldNames returns the names of the fields of the top-level messages.
func (s *Schema) FieldNames() (names []string) {
	for _, message := range s.source.MessageType {
		for _, field := range message.Field {
			names = append(names, field.GetName())
		}
	}
	return names
}

// Serialized returns the file's FileDescriptorProto in base64.
func (s *Schema) Serialized() (string, error) {
	data, err := proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(s.linked.FileDescriptorProto())
	return base64.StdEncoding.EncodeToString(data), err
}

// Print returns the file as .proto text in a fixed layout, without comments. If normalize is true, it qualifies type
// names and sorts imports, options, fields and enum values. Messages keep their order, because records refer to them by
// index.
func (s *Schema) Print(normalize bool) string {
	if normalize {
		return (&printer{sorted: true, unknown: s.unknown}).file(s.linked.FileDescriptorProto(), s.source)
	}
	return new(printer).file(s.source, s.source)
}

package schema

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/internal/schema/protoschema"
)

// ErrNotUTF8 is returned by an Encoder for input that is not valid UTF-8.
var ErrNotUTF8 = errors.New("it is not UTF-8, which JSON requires")

// Encoder converts JSON, in the form that Registry.Decode returns, to the wire format of one schema.
type Encoder struct {
	prefix, header []byte // the encoded schema id; exactly one of the two is set
	appendPayload  func(dst, text []byte) ([]byte, error)
	avro           *avroTypes // nil for another kind of schema
	outline        func() *outline
}

// NewEncoder returns an encoder for a schema. A numeric id is written as a prefix of the data, and a GUID as a record
// header. message names a message type of a Protobuf schema; "" selects the first.
func NewEncoder(id ID, parsed *format.Schema, message string) (*Encoder, error) {
	e, indexes := &Encoder{}, []byte(nil)
	switch {
	case parsed.Kind() == format.Protobuf:
		named, err := findMessage(parsed.Protobuf(), message)
		if err != nil {
			return nil, err
		}
		e.appendPayload = protobufEncoder(parsed.Protobuf(), named)
		e.outline = sync.OnceValue(func() *outline { return outlines{}.ofMessage(named) })
		indexes = encodeIndexes(parsed.Protobuf().Indexes(named))
	case message != "":
		return nil, fmt.Errorf("it has no message %s: it is not a Protobuf schema", message)
	case parsed.Kind() == format.JSON:
		e.appendPayload = func(dst, text []byte) ([]byte, error) { return append(dst, text...), parsed.ValidateJSON(text) }
		e.outline = sync.OnceValue(func() *outline {
			root, _ := outlines{}.ofJSON(parsed.JSON(), parsed.JSON().Tree(), 0)
			return root
		})
	default:
		e.avro = newAvroTypes(parsed.Avro().Root())
		e.appendPayload = func(dst, text []byte) ([]byte, error) { return e.avro.encode(dst, text, false) }
		e.outline = sync.OnceValue(func() *outline {
			root, _ := outlines{}.ofAvro(e.avro, e.avro.root, "")
			return root
		})
	}
	if id.Number == 0 {
		e.header = slices.Concat([]byte{guidMagic}, id.GUID[:], indexes)
	} else {
		e.prefix = append(binary.BigEndian.AppendUint32([]byte{numberMagic}, uint32(id.Number)), indexes...)
	}
	return e, nil
}

// Header returns the value for the record's KeyHeader or ValueHeader, or nil if the id is a prefix.
func (e *Encoder) Header() []byte { return e.header }

// SetHeader gives a record the Header under a name, KeyHeader or ValueHeader. It removes any other schema id from the
// headers, because consumers would prefer that to the new one.
func (e *Encoder) SetHeader(record *kgo.Record, name string) {
	if slices.Equal(e.header, Header(record, name)) {
		return
	}
	record.Headers = slices.DeleteFunc(slices.Clone(record.Headers), func(h kgo.RecordHeader) bool {
		return h.Key == name || h.Key == ApicurioHeader(name)
	})
	if e.header != nil {
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: name, Value: e.header})
	}
}

// Encode converts JSON text to a record key or value in the schema's wire format. If the schema expects a string, the
// quotes may be omitted.
func (e *Encoder) Encode(text []byte) ([]byte, error) {
	if id, framed := leadingNumber(text); framed {
		return nil, fmt.Errorf("it is not JSON, and appears to be encoded with schema %s already", id)
	}
	data, err := e.EncodeJSON(text)
	if err == nil || errors.Is(err, ErrNotUTF8) {
		return data, err
	}
	if trimmed := bytes.TrimSpace(text); !bytes.ContainsAny(trimmed[:min(len(trimmed), 1)], `"{[`) {
		quoted, _ := json.Marshal(string(text)) // a string can always be encoded
		if data, err := e.EncodeJSON(quoted); err == nil {
			return data, nil
		}
	}
	return data, err
}

// EncodeJSON is like Encode, but requires valid JSON. It never treats unquoted text, such as null or a number, as a
// string.
func (e *Encoder) EncodeJSON(text []byte) ([]byte, error) {
	if err := checkJSON(text); err != nil {
		return nil, err
	}
	return e.encodeTree(text, Dialect{})
}

func checkJSON(text []byte) error {
	if !utf8.Valid(text) {
		return ErrNotUTF8
	}
	if !jsonscan.Valid(text) {
		return jsonscan.Fault(text)
	}
	return nil
}

func encodeIndexes(indexes []int) []byte {
	if slices.Equal(indexes, []int{0}) {
		return []byte{0}
	}
	encoded := binary.AppendVarint(nil, int64(len(indexes)))
	for _, index := range indexes {
		encoded = binary.AppendVarint(encoded, int64(index))
	}
	return encoded
}

// findMessage returns a message type by its name, with or without the package.
func findMessage(file *protoschema.Schema, name string) (protoreflect.MessageDescriptor, error) {
	if name == "" {
		return file.Message([]int{0})
	}
	var names []string
	for lists := []protoreflect.MessageDescriptors{file.File().Messages()}; len(lists) > 0; lists = lists[1:] {
		for i := range lists[0].Len() {
			message := lists[0].Get(i)
			if message.IsMapEntry() {
				continue
			}
			full := string(message.FullName())
			if full == name || full == string(file.File().Package())+"."+name {
				return message, nil
			}
			names, lists = append(names, full), append(lists, message.Messages())
		}
	}
	return nil, fmt.Errorf("it has no message %s: use one of %.500s", name, strings.Join(names, ", "))
}

func protobufEncoder(file *protoschema.Schema, named protoreflect.MessageDescriptor,
) func(dst, text []byte) ([]byte, error) {
	read := protojson.UnmarshalOptions{Resolver: file.Types(), RecursionLimit: maxNesting}
	return func(dst, text []byte) ([]byte, error) {
		message := dynamicpb.NewMessage(named)
		if err := read.Unmarshal(text, message); err != nil {
			return nil, fmt.Errorf("message %s: %w", named.FullName(), err)
		}
		return proto.MarshalOptions{Deterministic: true}.MarshalAppend(dst, message) // equal keys must have equal bytes
	}
}

package schema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/firnlog/firn/internal/schema/protoschema"
)

const (
	// maxNesting limits the nesting depth of Protobuf messages, as Protobuf's Java library does.
	maxNesting = 100
	// maxAnys limits the nesting of google.protobuf.Any, because each level copies its whole content.
	maxAnys = 8
)

// protobufParser parses the messages of one frame within its limits.
type protobufParser struct {
	read    proto.UnmarshalOptions
	meter   protobufMeter
	metered bool
	left    int64 // of the frame's jsonLimit
}

func (p *protobufParser) parse(kind protoreflect.MessageDescriptor, data []byte) (protoreflect.Message, error) {
	if p.metered && !p.meter.fits(kind, data, 0) {
		return nil, errTooLarge
	}
	message := dynamicpb.NewMessage(kind)
	if err := p.read.Unmarshal(data, message); err != nil {
		return nil, err
	}
	err := protorange.Options{Resolver: p.meter.types}.Range(message, func(at protopath.Values) error {
		if p.left -= namesIn(at); p.left < 0 || p.metered && !p.meter.fitsContent(at.Index(-1).Value) {
			return errTooLarge
		}
		return check(at)
	}, nil)
	if err != nil {
		return nil, err
	}
	return message, nil
}

// protobufDecoder returns the decoder of a file. With a view, it is the one for Frame.Typed.
func protobufDecoder(file *protoschema.Schema, view *protobufView) decoder {
	types := file.Types()
	read := proto.UnmarshalOptions{Resolver: types, RecursionLimit: maxNesting}
	write := protojson.MarshalOptions{Resolver: types, UseProtoNames: true, EmitDefaultValues: true}
	return func(frame Frame) (Decoded, error) {
		named, data, err := frame.MessageIn(file)
		if err != nil {
			return Decoded{}, err
		}
		parser := protobufParser{read, protobufMeter{frame.memory, types}, frame.memory > 0, frame.jsonLimit()}
		message, err := parser.parse(named, data)
		if err != nil {
			return Decoded{}, err
		}
		if view != nil {
			typed := typedProtobuf{protobufView: view, parser: &parser, wellKnown: write, limit: frame.jsonLimit()}
			typed.message(message, view.readerOf(named))
			return Decoded{Kind: Protobuf, JSON: typed.json, Message: string(named.FullName()), Marked: true}, typed.err
		}
		write := write
		write.EmitDefaultValues = !frame.former
		loose, err := write.Marshal(message.Interface())
		if err != nil {
			return Decoded{}, err
		}
		var compact bytes.Buffer // protojson's spacing is unstable, and filters match this text
		err = json.Compact(&compact, loose)
		return Decoded{Kind: Protobuf, JSON: compact.Bytes(), Message: string(named.FullName())}, err
	}
}

// MessageIn returns the frame's message type in file, and the encoded message. The KafkaJS serializer writes no message
// indexes, so a payload that starts with a field tag instead of valid indexes is taken to have the file's first message
// type.
func (f Frame) MessageIn(file *protoschema.Schema) (named protoreflect.MessageDescriptor, data []byte, err error) {
	const smallestTag = 1 << 3
	if f.ID.Global {
		if named = file.Only(); named == nil {
			err = errors.New("the schema has several messages, and Apicurio's header does not select one")
		}
		return named, f.Payload, err
	}
	indexes, data, err := f.Message(nil)
	if err == nil {
		named, err = file.Message(indexes)
	}
	if err != nil && !f.inHeader && len(f.Payload) > 0 && f.Payload[0] >= smallestTag {
		named, err = file.Message(nil)
		data = f.Payload
	}
	return named, data, err
}

// namesIn estimates the bytes that field names and enum value names add to the JSON of the last value on a path. It
// adds one byte for every field, even an absent one, to account for the time that visiting the field takes.
func namesIn(at protopath.Values) (size int64) {
	last := at.Index(-1)
	switch value := last.Value.Interface().(type) {
	case protoreflect.Message:
		fields := value.Descriptor().Fields()
		for i := range fields.Len() {
			field := fields.Get(i)
			size++
			if !field.HasPresence() || value.Has(field) {
				size += int64(len(field.Name()) + len(`"":0`))
			}
			if field.Enum() != nil && !field.HasPresence() && !field.IsList() && !value.Has(field) {
				size += enumNameSize(field, field.Default().Enum())
			}
		}
	case protoreflect.EnumNumber:
		field := last.Step.FieldDescriptor()
		if field == nil { // an element of a list or a map
			field = at.Index(-2).Step.FieldDescriptor()
		}
		if field.IsMap() {
			field = field.MapValue()
		}
		size = enumNameSize(field, value)
	}
	return size
}

func enumNameSize(field protoreflect.FieldDescriptor, number protoreflect.EnumNumber) int64 {
	if value := field.Enum().Values().ByNumber(number); value != nil {
		return int64(len(value.Name()))
	}
	return 0
}

// check returns an error if the last value on the path consists of unknown fields, or is nested in more than maxAnys
// google.protobuf.Any values.
func check(at protopath.Values) error {
	kind := at.Index(-1).Step.Kind()
	if kind == protopath.UnknownAccessStep { // JSON would silently omit unknown fields
		return fmt.Errorf("it has fields that %s does not define", at.Index(-2).Value.Message().Descriptor().FullName())
	}
	if kind != protopath.AnyExpandStep {
		return nil
	}
	anys := 0
	for _, step := range at.Path {
		if step.Kind() == protopath.AnyExpandStep {
			anys++
		}
	}
	if anys > maxAnys {
		return fmt.Errorf("it has more than %d nested google.protobuf.Any values", maxAnys)
	}
	return nil
}

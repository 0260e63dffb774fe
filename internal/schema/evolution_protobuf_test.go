package schema

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/firnlog/firn/internal/schema/format"
)

type protoField struct {
	label, kind, name string
	number            int
}

// protoModel has the fields of the messages M, A and B, each of which may contain the later ones, and the names of the
// enum E.
type protoModel struct {
	messages [3][]protoField
	symbols  [3]string
}

// The kinds in a group can read each other.
func protoGroups() [][]string {
	return [][]string{
		{"int32", "int64", "uint32", "bool", "E"}, {"sint32", "sint64"}, {"fixed32", "sfixed32"}, {"string", "bytes"}, {"double"},
	}
}

func (e *evolver) evolveProtobuf(model protoModel) protoModel {
	model.symbols[e.IntN(3)] = e.name("S")
	for i, old := range model.messages {
		var fields []protoField
		for _, field := range old {
			switch e.IntN(8) {
			case 0:
				continue
			case 1: // the name stays, but it is another field
				e.serial++
				field.number = e.serial
			case 2, 3:
				field.name = e.name("g")
			case 4, 5:
				for _, group := range protoGroups() {
					if slices.Contains(group, field.kind) {
						field.kind = pick(e, group...)
					}
				}
			case 6:
				// A list of numbers is packed, which a single field cannot read.
				if field.label != "map" && (field.label != "repeated" || field.kind == "A" || field.kind == "B") {
					field.label = pick(e, "", "optional", "repeated")
				}
			}
			fields = append(fields, field)
		}
		for range 1 + e.IntN(3) {
			kinds := append(slices.Concat(protoGroups()...), []string{"A", "A", "B", "B"}[2*i:]...)
			field := protoField{label: pick(e, "", "", "optional", "repeated", "map"), kind: pick(e, kinds...), name: e.name("f")}
			field.number = e.serial
			fields = append(fields, field)
		}
		e.Shuffle(len(fields), func(i, j int) { fields[i], fields[j] = fields[j], fields[i] })
		model.messages[i] = fields
	}
	return model
}

func (m protoModel) String() string {
	text := fmt.Sprintf(`syntax = "proto3"; enum E { %s = 0; %s = 1; %s = 2; }`, m.symbols[0], m.symbols[1], m.symbols[2])
	for i, fields := range m.messages {
		text += " message " + "MAB"[i:i+1] + " {"
		for _, f := range fields {
			if f.label == "map" {
				f.label, f.kind = "", "map<string, "+f.kind+">"
			}
			text += fmt.Sprintf(" %s %s %s = %d;", f.label, f.kind, f.name, f.number)
		}
		text += " }"
	}
	return text
}

func (e *evolver) message(m protoModel, fields []protoField) any {
	message := map[string]any{}
	for _, f := range fields {
		single := func() any {
			switch f.kind {
			case "A", "B":
				return e.message(m, m.messages[strings.Index("MAB", f.kind)])
			case "E":
				return pick(e, m.symbols[:]...)
			case "bool":
				return e.IntN(2) == 0
			case "string", "bytes":
				return pick(e, "", "YWJj")
			case "int64", "sint64":
				return pick[int64](e, 0, -1, 1<<32, 1<<32+2)
			}
			return e.IntN(3)
		}
		switch {
		case e.IntN(4) == 0:
		case f.label == "repeated":
			message[f.name] = []any{single(), single()}
		case f.label == "map":
			message[f.name] = map[string]any{"k": single()}
		default:
			message[f.name] = single()
		}
	}
	return message
}

// consumed returns what a consumer gets for a message, plus the removed fields of written, which may be nil.
func consumed(message, written protoreflect.Message) any {
	tree, fields := map[string]any{}, message.Descriptor().Fields()
	for i := 0; written != nil && i < written.Descriptor().Fields().Len(); i++ {
		if old := written.Descriptor().Fields().Get(i); fields.ByNumber(old.Number()) == nil {
			tree[string(old.Name())] = consumed(written, nil).(map[string]any)[string(old.Name())]
		}
	}
	for i := range fields.Len() {
		field, old := fields.Get(i), protoreflect.FieldDescriptor(nil)
		if written != nil {
			old = written.Descriptor().Fields().ByNumber(field.Number())
		}
		single := func(of protoreflect.FieldDescriptor, get func(protoreflect.Value) protoreflect.Value) any {
			switch value := get(message.Get(field)).Interface().(type) {
			case protoreflect.Message:
				switch {
				case old == nil:
					return consumed(value, nil)
				case field.IsList() && !old.IsList():
					return consumed(value, written.Get(old).Message())
				case old.IsList() && !field.IsList():
					merged := dynamicpb.NewMessage(old.Message())
					for i := range written.Get(old).List().Len() {
						proto.Merge(merged, written.Get(old).List().Get(i).Message().Interface())
					}
					return consumed(value, merged)
				}
				return consumed(value, get(written.Get(old)).Message())
			case protoreflect.EnumNumber:
				if named := of.Enum().Values().ByNumber(value); named != nil {
					return string(named.Name())
				}
				return fmt.Sprint(int32(value))
			case []byte:
				return base64.StdEncoding.EncodeToString(value)
			case int32:
				return int64(value)
			case uint32:
				return int64(value)
			default:
				return value
			}
		}
		switch name := string(field.Name()); {
		case field.IsList():
			items := []any{}
			for i := range message.Get(field).List().Len() {
				items = append(items, single(field, func(v protoreflect.Value) protoreflect.Value { return v.List().Get(i) }))
			}
			tree[name] = items
		case field.IsMap():
			entries := map[string]any{}
			for key := range message.Get(field).Map().Range {
				entries[key.String()] = single(field.MapValue(), func(v protoreflect.Value) protoreflect.Value { return v.Map().Get(key) })
			}
			tree[name] = entries
		case field.HasPresence() && !message.Has(field):
			tree[name] = nil
		default:
			tree[name] = single(field, func(v protoreflect.Value) protoreflect.Value { return v })
		}
	}
	return tree
}

// The Protobuf library is the consumer: it parses the same bytes with the newest schema.
func TestEvolvedProtobufIsReadAsTheNewestSchemaParsesIt(t *testing.T) {
	claims := 0
	for seed := range uint64(100) {
		e := &evolver{Rand: rand.New(rand.NewPCG(seed, 2))}
		versions := []protoModel{e.evolveProtobuf(protoModel{symbols: [3]string{"X", "Y", "Z"}})}
		for range 1 + e.IntN(3) {
			versions = append(versions, e.evolveProtobuf(versions[len(versions)-1]))
		}
		newest := parsedSchema(t, format.Protobuf, versions[len(versions)-1].String())
		for _, version := range versions {
			writer := parsedSchema(t, format.Protobuf, version.String())
			frame := frameOf(t, writer, e.message(version, version.messages[0]))
			parse := func(with *format.Schema) protoreflect.Message {
				kind, data, _ := frame.MessageIn(with.Protobuf())
				message := dynamicpb.NewMessage(kind)
				if err := proto.Unmarshal(data, message); err != nil {
					t.Fatal(err)
				}
				return message
			}
			message := parse(newest)
			claims += checkView(t, writer, newest, frame, consumed(message, parse(writer)))
		}
	}
	if claims < 250 {
		t.Errorf("only %d fields count as written", claims)
	}
}

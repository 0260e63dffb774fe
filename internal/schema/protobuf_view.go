package schema

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/firnlog/firn/internal/schema/logical"
	"github.com/firnlog/firn/internal/schema/protoschema"
)

// protobufView pairs the fields of a writer's messages with those of the newest schema, by their numbers.
type protobufView struct {
	newest map[protoreflect.FullName]protoreflect.MessageDescriptor
	mark   Mark // of every field's name
	plans  plans[protobufPair, protobufPlan]
}

type protobufPair struct {
	written, newest protoreflect.MessageDescriptor
}

// protobufPlan says how to read the values of one written message type.
type protobufPlan struct {
	logical logical.Type
	members []protobufMember // the newest fields, and then the removed ones
}

type protobufMember struct {
	written    protoreflect.FieldDescriptor // nil if the writer lacks the field
	newest     protoreflect.FieldDescriptor
	retyped    bool
	reshaped   bool // a message has become repeated, or the opposite
	former     []string
	set, unset []byte // the names as JSON
}

// messagesOf returns the messages that a record can have, including nested ones.
func messagesOf(file *protoschema.Schema) (all []protoreflect.MessageDescriptor) {
	add := func(list protoreflect.MessageDescriptors) {
		for i := range list.Len() {
			if !list.Get(i).IsMapEntry() {
				all = append(all, list.Get(i))
			}
		}
	}
	add(file.File().Messages())
	for i := 0; i < len(all); i++ {
		add(all[i].Messages())
	}
	return all
}

func newProtobufView(newest *protoschema.Schema, mark Mark) *protobufView {
	v := &protobufView{newest: map[protoreflect.FullName]protoreflect.MessageDescriptor{}, mark: mark}
	for _, message := range messagesOf(newest) {
		v.newest[message.FullName()] = message
	}
	return v
}

// readerOf returns the newest message with the name of a record's message, or else that message.
func (v *protobufView) readerOf(written protoreflect.MessageDescriptor) protoreflect.MessageDescriptor {
	return cmp.Or(v.newest[written.FullName()], written)
}

func (v *protobufView) planFor(written, newest protoreflect.MessageDescriptor) *protobufPlan {
	return v.plans.of(protobufPair{written, newest}, v.plan)
}

func (v *protobufView) plan(pair protobufPair) *protobufPlan {
	plan := &protobufPlan{logical: logical.OfMessage(pair.written)}
	written, newest := pair.written.Fields(), pair.newest.Fields()
	places, taken := map[protoreflect.FieldNumber]int{}, map[protoreflect.Name]bool{}
	for i := range newest.Len() {
		field := newest.Get(i)
		places[field.Number()], taken[field.Name()] = i, true
		plan.members = append(plan.members, protobufMember{newest: field})
	}
	for i := range written.Len() {
		field := written.Get(i)
		if at, kept := places[field.Number()]; kept {
			member := &plan.members[at]
			member.written, member.retyped = field, isRetyped(field, member.newest)
			member.reshaped = !member.retyped && field.IsList() != member.newest.IsList()
			if !taken[field.Name()] {
				member.former = []string{string(field.Name())}
			}
		} else if !taken[field.Name()] {
			plan.members = append(plan.members, protobufMember{written: field, newest: field})
		}
	}
	for i := range plan.members {
		member := &plan.members[i]
		member.set = appendName(nil, v.mark, string(member.newest.Name()), member.former...)
		member.unset = appendName(nil, MarkUnset, string(member.newest.Name()), member.former...)
	}
	return plan
}

// isRetyped reports whether the encoding of a written field must be parsed again to know what the newest field reads.
func isRetyped(written, newest protoreflect.FieldDescriptor) bool {
	switch {
	case written.Kind() != newest.Kind(), written.IsMap() != newest.IsMap():
		return true
	case written.IsMap():
		return written.MapKey().Kind() != newest.MapKey().Kind() || isRetyped(written.MapValue(), newest.MapValue())
	case written.Message() != nil:
		return written.Message().FullName() != newest.Message().FullName() &&
			(isWellKnown(written.Message()) || isWellKnown(newest.Message()))
	}
	return written.IsList() != newest.IsList() || written.HasPresence() && !newest.HasPresence()
}

// isWellKnown reports whether the JSON of a message may be something other than an object of its fields.
func isWellKnown(message protoreflect.MessageDescriptor) bool {
	return message.FullName().Parent() == "google.protobuf" || logical.OfMessage(message).Kind != ""
}

// asWritten implements Registry.AsWritten for a message.
func (v *protobufView) asWritten(written, newest protoreflect.MessageDescriptor, path []string) bool {
	if isWellKnown(written) {
		return written.FullName() != "google.protobuf.Duration" // it equals many texts
	}
	if len(path) == 0 {
		return false
	}
	for _, member := range v.planFor(written, newest).members {
		switch field := member.newest; {
		case slices.Contains(member.former, path[0]):
			return false
		case string(field.Name()) != path[0]:
		case member.retyped || member.reshaped || field.HasDefault():
			return false
		case member.written == nil:
			return written.Fields().ByName(field.Name()) == nil
		default:
			return member.written.Name() == field.Name() && v.fieldAsWritten(member.written, field, path[1:])
		}
	}
	return true
}

func (v *protobufView) fieldAsWritten(written, newest protoreflect.FieldDescriptor, path []string) bool {
	switch {
	case written.IsMap():
		return len(path) > 0 && v.fieldAsWritten(written.MapValue(), newest.MapValue(), path[1:])
	case written.Message() != nil:
		return v.asWritten(written.Message(), newest.Message(), path)
	case written.Enum() != nil:
		for i := range newest.Enum().Values().Len() {
			number := newest.Enum().Values().Get(i).Number()
			if enumName(written, newest, number) != enumName(written, written, number) {
				return false
			}
		}
	}
	return true
}

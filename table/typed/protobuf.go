package typed

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/firnlog/firn/table/columns"
)

var errTag = errors.New("it has an invalid field number or wire type")

// readProtobuf decodes a whole key or value. That takes two passes, because a later part of a message may extend or
// replace an earlier one.
func (r *reader) readProtobuf(m *protoMessage, input []byte) error {
	r.begin(input)
	r.message(m, 0, 0)
	r.complete(m, 0)
	return r.err
}

// members returns the index in r.Data of the first member of the message at r.Data[at]. If the message is still null,
// it allocates the members first.
func (r *reader) members(m *protoMessage, at int) (first int) {
	if r.Data[at].Type == nil {
		r.spend(m.cost)
		r.Set(at, m.source, uint64(r.Grow(len(m.source.Members))))
	}
	return int(r.Data[at].Bits)
}

// element appends a null element to the list at r.Data[list], creating the list if necessary, and returns the element's
// index.
func (r *reader) element(list int, t *columns.SourceType) (at int) {
	r.spend(datumCost)
	at = r.Grow(1)
	r.Data[list].Type = t
	r.Link(list, at)
	return at
}

// message decodes fields of m into r.Data[at] until the input ends or, if group is not 0, until the end tag of that
// group.
func (r *reader) message(m *protoMessage, at int, group protowire.Number) {
	r.enter()
	for first := r.members(m, at); r.err == nil && (r.position < len(r.input) || group != 0); {
		start := r.position
		number, wire := protowire.DecodeTag(r.varint())
		if !number.IsValid() {
			r.fail(errTag)
		} else if wire == protowire.EndGroupType && number == group {
			break
		} else if f := m.field(number); f == nil || !r.field(f, first, wire) {
			size := protowire.ConsumeFieldValue(number, wire, r.input[r.position:])
			r.take(uint64(size))
			r.Set(r.element(first+len(m.fields), m.unknown), m.unknown.Element, columns.Span(start, r.position))
		}
	}
	r.depth--
}

func (m *protoMessage) field(number protowire.Number) *protoField {
	if i := int(number) - 1; i < len(m.fields) && m.fields[i].number == number {
		return m.fields[i]
	}
	return m.byNumber[number]
}

// field reads one occurrence of a field, unless it has the wrong wire type.
func (r *reader) field(f *protoField, first int, wire protowire.Type) (read bool) {
	at := first + f.index
	switch {
	case wire == f.wire && f.repeated != nil:
		r.protoValue(f, r.element(at, f.repeated))
	case wire == f.wire:
		r.spend(len(f.oneof))
		for _, other := range f.oneof {
			if other != f {
				r.Set(first+other.index, nil, 0)
			}
		}
		r.protoValue(f, at)
	case wire == protowire.BytesType && f.repeated != nil && f.message == nil: // a packed repeated field
		outer := r.narrow()
		for r.position < len(r.input) && r.err == nil {
			r.protoValue(f, r.element(at, f.repeated))
		}
		r.input = outer
	default:
		return false
	}
	return true
}

// narrow reads a length prefix and limits r.input to that many further bytes. It returns the previous r.input for the
// caller to restore.
func (r *reader) narrow() (outer []byte) {
	data, _ := r.take(r.varint())
	outer, r.input = r.input, r.input[:r.position]
	r.position -= len(data)
	return outer
}

func (r *reader) protoValue(f *protoField, at int) {
	switch {
	case f.wire == protowire.VarintType:
		r.setScalar(f, at, r.varint())
	case f.wire == protowire.Fixed32Type:
		r.setScalar(f, at, r.littleEndian(4))
	case f.wire == protowire.Fixed64Type:
		r.setScalar(f, at, r.littleEndian(8))
	case f.kind == protoreflect.StringKind:
		r.Set(at, f.source, r.text(r.varint()))
	case f.kind == protoreflect.BytesKind:
		_, span := r.take(r.varint())
		r.Set(at, f.source, span)
	case f.kind == protoreflect.GroupKind:
		r.message(f.message, at, f.number)
	default:
		outer := r.narrow()
		r.message(f.message, at, 0)
		r.input = outer
	}
}

func (r *reader) setScalar(f *protoField, at int, bits uint64) {
	switch f.kind {
	case protoreflect.BoolKind:
		bits = min(bits, 1)
	case protoreflect.Int32Kind, protoreflect.Sfixed32Kind:
		// Sign-extend only if the high bits are clear; otherwise it is already extended, or is an int64 that must not be
		// truncated.
		if bits>>32 == 0 {
			bits = uint64(int32(bits))
		}
	case protoreflect.Sint32Kind, protoreflect.Sint64Kind:
		bits = uint64(protowire.DecodeZigZag(bits))
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		bits = r.keep(binary.BigEndian.AppendUint64(append(r.Bytes, 0), bits))
	case protoreflect.EnumKind:
		if value := f.enum.ByNumber(protoreflect.EnumNumber(bits)); value != nil {
			bits = r.keep(append(r.Bytes, value.Name()...))
		} else {
			bits = r.keep(strconv.AppendInt(r.Bytes, int64(int32(bits)), 10))
		}
	}
	r.Set(at, f.source, bits)
}

// complete is the second decoding pass over a message. It fills in the defaults of absent fields, and converts maps and
// well-known types.
func (r *reader) complete(m *protoMessage, at int) {
	r.enter()
	first := r.members(m, at)
	for i, f := range m.fields {
		switch absent := r.Data[first+i].Type == nil; {
		case r.err != nil:
			return
		case f.repeated != nil:
			r.Data[first+i].Type = f.repeated
			if f.message != nil {
				r.completeRepeated(f, first+i)
			}
		case absent && !f.implicit:
		case f.message != nil:
			r.complete(f.message, first+i)
		case absent:
			r.setScalar(f, first+i, 0)
		}
	}
	r.depth--
	if m.convert != nil && r.err == nil && r.Data[first+len(m.fields)].Type == nil {
		m.convert(r, at)
	}
}

func (r *reader) completeRepeated(f *protoField, at int) {
	first := r.First(at)
	for element := first; element != 0 && r.err == nil; element = r.Next(element) {
		r.complete(f.message, element)
	}
	if f.repeated.Type != columns.Map || r.err != nil {
		return
	}
	r.Set(at, f.repeated, 0)
	for element := first; element != 0; element = r.Next(element) {
		key := int(r.Data[element].Bits)
		if f.message.fields[0].kind != protoreflect.StringKind {
			text := r.AppendJSON(r.Bytes, key)
			r.Set(key, f.keyText, r.keep(append(r.Bytes, bytes.Trim(text[len(r.Bytes):], `"`)...)))
		}
		r.Link(at, key)
	}
	r.SortEntries(at)
}

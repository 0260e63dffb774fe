package typed

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/firnlog/firn/table/columns"
)

var errRange = errors.New("an int, a boolean or the index of a union or enum is out of range")

// readAvro decodes a whole key or value.
func (r *reader) readAvro(t *avroType, input []byte) error {
	r.begin(input)
	if t.encoding == avroBytes { // serializers write top-level bytes without a length
		r.Set(0, t.source, columns.Span(0, len(input)))
		if t.convert != nil {
			t.convert(r, 0)
		}
		return r.err
	}
	r.avro(t, 0)
	if r.err == nil && r.position < len(input) {
		return fmt.Errorf("it has %d trailing bytes", len(input)-r.position)
	}
	return r.err
}

// avro decodes a value of type t into r.Data[at], which must be null beforehand.
func (r *reader) avro(t *avroType, at int) {
	if t.encoding == avroUnion {
		branch := r.below(uint64(r.zigzag()), len(t.children))
		if r.err != nil {
			return
		}
		t = t.children[branch]
	}
	var bits uint64
	switch t.encoding {
	case avroBoolean:
		bits = r.below(r.littleEndian(1), 2)
	case avroInt:
		if bits = uint64(r.zigzag()); bits != uint64(int32(bits)) {
			r.fail(errRange)
		}
	case avroLong:
		bits = uint64(r.zigzag())
	case avroFloat:
		bits = r.littleEndian(uint64(t.size))
	case avroString:
		bits = r.text(uint64(r.zigzag()))
	case avroBytes:
		_, bits = r.take(uint64(r.zigzag()))
	case avroFixed:
		_, bits = r.take(uint64(t.size))
	case avroEnum:
		if symbol := r.below(uint64(r.zigzag()), len(t.symbols)); r.err == nil {
			bits = r.keep(append(r.Bytes, t.symbols[symbol]...))
		}
	case avroRecord:
		bits = uint64(r.avroChildren(t, t.size))
	case avroArray, avroMap:
		bits = r.avroBlocks(t, at)
	default:
		return
	}
	r.Set(at, t.source, bits)
	if t.convert != nil && r.err == nil {
		t.convert(r, at)
	}
}

func (r *reader) below(n uint64, limit int) uint64 {
	if n >= uint64(limit) {
		r.fail(errRange)
	}
	return n
}

// avroChildren decodes a record's fields, an array element, or a map entry's key and value into consecutive new datums,
// and returns the index of the first. It charges cost to the reader's budget.
func (r *reader) avroChildren(t *avroType, cost int) (first int) {
	r.enter()
	if r.spend(cost) {
		first = r.Grow(len(t.children))
		for i, child := range t.children {
			r.avro(child, first+i)
			if r.err != nil {
				break
			}
		}
	}
	r.depth--
	return first
}

func (r *reader) avroBlocks(t *avroType, at int) (bits uint64) {
	for count := r.zigzag(); count != 0 && r.err == nil; count = r.zigzag() {
		if count < 0 {
			count = -count
			r.zigzag() // skip the block's size in bytes, which follows a negative count
		}
		if uint64(count) > uint64(r.budget/datumCost) {
			r.fail(errTooLarge)
		}
		for ; count > 0 && r.err == nil; count-- {
			r.Link(at, r.avroChildren(t, datumCost*len(t.children)))
		}
	}
	if t.encoding == avroMap && r.err == nil {
		r.SortEntries(at)
	}
	return r.Data[at].Bits
}

// cutZone removes the Z that Debezium appends to the text of a date or time without a zone.
func (r *reader) cutZone(at int) {
	if bytes.HasSuffix(r.Content(at), []byte("Z")) {
		r.Data[at].Bits--
	}
}

func (r *reader) variableDecimal(at int) (span uint64) {
	scale := int(r.Data[at].Bits)
	return r.decimalText(r.Content(scale+1), int32(r.Data[scale].Bits))
}

func (r *reader) bigDecimal(at int) (span uint64) {
	inner := reader{input: r.Content(at)}
	unscaled, _ := inner.take(uint64(inner.zigzag()))
	scale := inner.zigzag()
	if inner.err != nil || inner.position < len(inner.input) || scale != int64(int32(scale)) {
		r.fail(errTruncated)
	}
	return r.decimalText(unscaled, int32(scale))
}

func (r *reader) uuid(at int) (span uint64) {
	text, rest := r.Bytes, r.Content(at)
	for _, size := range [...]int{4, 2, 2, 2} {
		text, rest = append(hex.AppendEncode(text, rest[:size]), '-'), rest[size:]
	}
	return r.keep(hex.AppendEncode(text, rest))
}

func (r *reader) duration(at int, t *columns.SourceType) {
	r.spend(costOf(t))
	first := r.Grow(len(t.Members))
	for i, member := range t.Members {
		r.Set(first+i, member.Type, uint64(binary.LittleEndian.Uint32(r.Content(at)[4*i:])))
	}
	r.Set(at, t, uint64(first))
}

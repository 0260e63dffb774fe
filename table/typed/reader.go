package typed

import (
	"errors"
	"unicode/utf8"

	"github.com/firnlog/firn/internal/schema/logical"
	"github.com/firnlog/firn/table/columns"
)

const (
	// A few input bytes can expand to many nulls, defaults or long names, so each value has a budget for its decoded size,
	// as a tree and as JSON. It is baseBudget, plus budgetPerByte for each input byte up to maxBudget. That allows about
	// four million fields and elements.
	baseBudget, budgetPerByte, maxBudget = 1 << 20, 4 << 10, 128 << 20
	// datumCost is the budget charged per datum. It covers the datum's memory, or a number's length as JSON.
	datumCost = 32
	// maxDepth limits the nesting of a decoded value, and thus the stack depth for recursive types.
	maxDepth = 1000
	// maxDecimalBytes limits the size of a decimal's unscaled value, because converting it to digits takes more than
	// linear time.
	maxDecimalBytes = 32 << 10
)

var (
	errTruncated = errors.New("it is truncated, or has an invalid length")
	errTooLarge  = errors.New("it is too large when decoded")
	errTooDeep   = errors.New("it is nested too deeply")
	errNotText   = errors.New("a string is not UTF-8")
)

// reader decodes one Avro or Protobuf key or value at a time into its Tree. It stops at the first error.
type reader struct {
	columns.Tree        // its Bytes start with a copy of the input
	input        []byte // the input; for Protobuf, cut off at the end of the current message
	position     int
	budget       int
	depth        int
	anyText      bool // strings need not be UTF-8
	err          error
}

func (r *reader) begin(input []byte) {
	r.Data, r.Bytes = append(r.Data[:0], columns.Datum{}), append(r.Bytes[:0], input...)
	r.input, r.position, r.depth, r.err = input, 0, 0, nil
	r.budget = baseBudget + budgetPerByte*min(len(input), maxBudget/budgetPerByte)
}

func (r *reader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

// spend deducts cost from the budget, and reports whether decoding may continue.
func (r *reader) spend(cost int) bool {
	if r.budget -= cost; r.budget < 0 {
		r.fail(errTooLarge)
	}
	return r.err == nil
}

// enter starts a nested value. The caller decrements depth at its end.
func (r *reader) enter() {
	r.depth++
	if r.depth > maxDepth {
		r.fail(errTooDeep)
	}
}

func (r *reader) varint() (n uint64) {
	for shift := uint(0); r.position < len(r.input); shift += 7 {
		b := r.input[r.position]
		r.position++
		if shift == 63 && b > 1 {
			break
		}
		n |= uint64(b&0x7f) << (shift & 63)
		if b < 0x80 {
			return n
		}
	}
	r.fail(errTruncated)
	return 0
}

func (r *reader) zigzag() int64 {
	n := r.varint()
	return int64(n>>1) ^ -int64(n&1)
}

// take consumes size bytes, and returns them and their columns.Span. If the input is too short, it sets r.err and
// returns nil.
func (r *reader) take(size uint64) (data []byte, span uint64) {
	start := r.position
	if size > uint64(len(r.input)-start) {
		r.fail(errTruncated)
		return nil, 0
	}
	r.position += int(size)
	return r.input[start:r.position], columns.Span(start, r.position)
}

func (r *reader) text(size uint64) (span uint64) {
	data, span := r.take(size)
	if !r.anyText && !utf8.Valid(data) {
		r.fail(errNotText)
	}
	return span
}

func (r *reader) littleEndian(size uint64) (n uint64) {
	data, _ := r.take(size)
	for i, b := range data {
		n |= uint64(b) << (8 * uint(i) & 63)
	}
	return n
}

// keep replaces r.Bytes with extended, the result of appending to it. It charges the new bytes to the budget, and
// returns their columns.Span.
func (r *reader) keep(extended []byte) (span uint64) {
	r.spend(len(extended) - len(r.Bytes))
	span, r.Bytes = columns.Span(len(r.Bytes), len(extended)), extended
	return span
}

// checkDecimal reports whether a decimal is small enough to convert to digits, and charges its scale to the budget. If
// it is too large, checkDecimal sets r.err.
func (r *reader) checkDecimal(unscaled []byte, scale int) bool {
	if len(unscaled) > maxDecimalBytes {
		r.fail(errTooLarge)
	}
	return r.spend(min(max(scale, 0), logical.MaxPlainScale))
}

// decimalText appends a variable-scale decimal to r.Bytes as text, and returns its columns.Span.
func (r *reader) decimalText(unscaled []byte, scale int32) (span uint64) {
	if !r.checkDecimal(unscaled, int(scale)) {
		return 0
	}
	return r.keep(logical.AppendDecimal(r.Bytes, unscaled, int(scale)))
}

// costOf returns the amount charged to reader.budget for one value of the struct type t.
func costOf(t *columns.SourceType) (cost int) {
	for _, member := range t.Members {
		cost += datumCost + len(member.Name)
	}
	return cost
}

func sourceType(kind columns.Type) *columns.SourceType { return &columns.SourceType{Type: kind} }

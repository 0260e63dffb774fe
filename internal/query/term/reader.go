package term

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/schema"
)

// ErrNotJSON is the reason why a value without a schema id has no fields.
var ErrNotJSON = errors.New("it is not JSON, and has no schema id")

// Decode decodes a value that has a schema id, as schema.Registry.Decode does.
type Decode func(schema.Frame) (schema.Decoded, error)

// Traits are what a field holds that its canonical values do not show. Indexes store their bits.
type Traits byte

// The Traits.
const (
	Object  Traits = 1 << iota // an object, which has no canonical value
	Inexact                    // a number that a double cannot tell from other numbers
	OddTime                    // text that starts like a date, and is not in a form that is converted to UTC
)

// The Traits of Result.Kinds.
const (
	Number Traits = OddTime << (iota + 1)
	Text
	Boolean
	List  // at the end of the path, or on the way
	Other // null, or text of digits in Protobuf, whose JSON has such text for 64-bit integers too
)

// Inconclusive reports whether an error of a Decode says nothing about the record.
func Inconclusive(err error) bool {
	return errors.Is(err, schema.ErrUnavailable) || errors.Is(err, schema.ErrBusy) || errors.Is(err, context.Canceled) ||
		errors.Is(err, context.DeadlineExceeded)
}

// Value is a canonical value. Term is a position in the Reader's terms.
type Value struct {
	Term  int
	Bytes []byte
	Exact []byte // a field's text as it was written, if HasFraction is true of it
}

// Result is what a record has for a Reader's terms. It is valid until the next Read, and may alias the record.
type Result struct {
	// Values has nothing for a null key, or for a field that is absent or null. A repeated header and a list give several
	// values. A null header gives an empty one.
	Values []Value
	// Traits and Kinds have an item for each term.
	Traits, Kinds []Traits
	// Undecodable is the reason why the fields are unknown, or nil. Values still has the key and the headers.
	Undecodable error
	// Schema is the id with which the value was decoded. It is zero for plain JSON, and if no term is a field.
	Schema schema.ID
	// KeyHasSchema is true if the key may have a schema id. Its canonical value is still its stored bytes.
	KeyHasSchema bool
}

// Reader reads the values of terms from records. It does not allocate, except to decode Avro and Protobuf. It is not
// safe for concurrent use.
type Reader struct {
	terms   []Term
	fields  []int // the positions of the fields among the terms
	decode  Decode
	visit   func(name, value []byte) bool // r.header, bound once
	result  Result
	found   []Value // the JSON of the fields, collected before the whole value is known to be valid
	text    []byte  // holds the canonical values of fields
	scratch []byte

	valueID, globalID []byte // the headers with the value's schema id
	hasValueID        bool
	kind              schema.Kind // of the value; empty without a schema
}

// NewReader returns a Reader. decode may be nil if no term is a field.
func NewReader(terms []Term, decode Decode) *Reader {
	r := &Reader{terms: terms, decode: decode, result: Result{Traits: make([]Traits, len(terms))}}
	r.result.Kinds = make([]Traits, len(terms))
	for i, t := range terms {
		if t.IsField() {
			r.fields = append(r.fields, i)
		}
	}
	r.visit = r.header
	return r
}

// Read reads a record, as in Read(r.Key, r.Value, r.Headers()). headers may be nil. An error says nothing about the
// record: the registry is unavailable, memory is short, or the context has ended.
func (r *Reader) Read(key, value []byte, headers iter.Seq2[[]byte, []byte]) (*Result, error) {
	result := &r.result
	clear(result.Traits)
	clear(result.Kinds)
	*result = Result{Values: result.Values[:0], Traits: result.Traits, Kinds: result.Kinds}
	r.valueID, r.globalID, r.hasValueID, r.kind = nil, nil, false, ""
	for i := range r.terms {
		if t := &r.terms[i]; key != nil && t.Header == "" && !t.IsField() {
			result.Values = append(result.Values, Value{Term: i, Bytes: key})
		}
	}
	if headers != nil {
		headers(r.visit)
	}
	_, framed := schema.Unframe(key, nil)
	result.KeyHasSchema = framed || result.KeyHasSchema && key != nil
	if len(r.fields) == 0 || value == nil {
		return result, nil
	}
	text, err := r.written(value)
	if err != nil && Inconclusive(err) {
		return nil, err
	}
	result.Undecodable = err
	if err == nil && !r.readFields(bytes.TrimSpace(text)) {
		result.Undecodable = ErrNotJSON
	}
	return result, nil
}

func (r *Reader) header(name, value []byte) bool {
	for i := range r.terms {
		if len(name) > 0 && r.terms[i].Header == string(name) {
			r.result.Values = append(r.result.Values, Value{Term: i, Bytes: value})
		}
	}
	switch string(name) { // as schema.Header chooses
	case schema.ValueHeader:
		r.valueID, r.hasValueID = value, true
	case schema.ApicurioHeader(schema.ValueHeader):
		if schema.IsGlobalID(value) {
			r.globalID = value
		}
	case schema.KeyHeader, schema.ApicurioHeader(schema.KeyHeader):
		r.result.KeyHasSchema = true
	}
	return true
}

// written returns a value as JSON.
func (r *Reader) written(value []byte) ([]byte, error) {
	header := r.globalID
	if r.hasValueID {
		header = r.valueID
	}
	frame, framed := schema.Unframe(value, header)
	if !framed {
		return value, nil
	}
	frame.Written = true
	decoded, err := r.decode(frame)
	if other, found := frame.Instead(err); found {
		frame, other.Written = other, true
		decoded, err = r.decode(other)
	}
	if err == nil {
		r.result.Schema, r.kind = frame.ID, decoded.Kind
	}
	return decoded.JSON, err
}

// readFields adds the values of the fields, unless text is invalid.
func (r *Reader) readFields(text []byte) (valid bool) {
	r.found, r.text = r.found[:0], r.text[:0]
	if jsonscan.ByteAt(text, 0) == '{' { // one pass validates it, and finds the first step of every field
		valid = len(text) == jsonscan.Members(text, func(name, value []byte) {
			name = r.unquote(name)
			for _, i := range r.fields {
				if r.terms[i].Path[0] == string(name) {
					r.found = append(r.found, Value{Term: i, Bytes: value})
				}
			}
		})
		if valid {
			for _, member := range r.found {
				r.walk(member.Term, r.terms[member.Term].Path[1:], member.Bytes)
			}
		}
	} else if valid = jsonscan.SkipValue(text, 0) == len(text); valid {
		for _, i := range r.fields {
			r.walk(i, r.terms[i].Path, text)
		}
	}
	return valid
}

// walk adds the values at a path in valid JSON.
func (r *Reader) walk(term int, path []string, text []byte) {
	switch {
	case text[0] == '[': // nested lists are flattened in the same loop, which keeps the time linear
		kinds := r.result.Kinds[term]
		for at := 0; at < len(text); at++ {
			if c := text[at]; c != '[' && c != ']' && c != ',' && !jsonscan.IsSpace(c) {
				end := jsonscan.SkipValue(text, at)
				r.walk(term, path, text[at:end])
				at = end - 1
			}
		}
		r.result.Kinds[term] |= List
		if r.kind == schema.Avro && isWrittenTime(text) {
			r.result.Kinds[term] = kinds | Text
		}
	case len(path) == 0:
		r.add(term, text)
	case text[0] == '{':
		jsonscan.Members(text, func(name, value []byte) {
			if string(r.unquote(name)) == path[0] {
				r.walk(term, path[1:], value)
			}
		})
	}
}

// isWrittenTime reports whether a list is the number and the text of one time, as in schema.Frame.Written.
func isWrittenTime(list []byte) bool {
	return jsonscan.ByteAt(list, jsonscan.SkipNumber(list, 1)) == ',' && bytes.HasSuffix(list, []byte(`Z"]`))
}

func (r *Reader) add(term int, leaf []byte) {
	start, traits, kind := len(r.text), Traits(0), Number
	var exact []byte
	switch leaf[0] {
	case 'n':
		r.result.Kinds[term] |= Other
		return
	case '{':
		r.result.Traits[term] |= Object
		return
	case 't', 'f':
		r.text, kind = append(r.text, leaf...), Boolean
	case '"':
		if kind = Text; r.kind == schema.Protobuf && jsonscan.SkipNumber(leaf, 1) == len(leaf)-1 {
			kind = Other
		}
		text := r.unquote(leaf)
		if HasFraction(text) {
			r.text = append(r.text, text...)
			exact, start = slices.Clip(r.text[start:]), len(r.text)
		}
		r.text, traits = appendText(r.text, text)
	default:
		r.text, traits = appendNumber(r.text, leaf)
	}
	r.result.Traits[term] |= traits
	r.result.Kinds[term] |= kind
	r.result.Values = append(r.result.Values, Value{term, slices.Clip(r.text[start:]), exact})
}

// unquote returns the content of a JSON string, which is valid until the next call.
func (r *Reader) unquote(quoted []byte) []byte {
	text := quoted[1 : len(quoted)-1]
	if bytes.IndexByte(text, '\\') < 0 {
		return text
	}
	r.scratch = appendUnescaped(r.scratch[:0], text)
	return r.scratch
}

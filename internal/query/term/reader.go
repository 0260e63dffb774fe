package term

import (
	"bytes"
	"context"
	"errors"
	"iter"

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
	Text          // also bytes
	Boolean
	List // at the end of the path, or on the way
	Null
)

// Inconclusive reports whether an error of a Decode says nothing about the record.
func Inconclusive(err error) bool {
	return errors.Is(err, schema.ErrUnavailable) || errors.Is(err, schema.ErrBusy) || errors.Is(err, context.Canceled) ||
		errors.Is(err, context.DeadlineExceeded)
}

// Value is a canonical value. Its bytes are valid only during the visit. A null key, and a field that is absent or
// null, have none. A repeated header and a list have several, and a null header has an empty one.
type Value struct {
	Term  int // a position in the Reader's terms
	Bytes []byte
	Text  []byte // what a field has if that is text, and otherwise nil
	// Doubt says why this may not be a value of the field, or is 0.
	Doubt Doubt

	walker *walker // knows the members that lead to it
}

// Result is what else a record has for a Reader's terms. It is valid until the next Read.
type Result struct {
	// Traits and Kinds have an item for each term.
	Traits, Kinds []Traits
	// Undecodable is the reason why the fields are unknown, or nil. The key and the headers are still visited.
	Undecodable error
	// Schema is the id with which the value was decoded. It is zero for plain JSON, and if no term is a field.
	Schema schema.ID
	// InEnvelope is true if the value is in the envelope of Kafka Connect.
	InEnvelope bool
	// KeyHasSchema is true if the key may have a schema id. Its canonical value is still its stored bytes.
	KeyHasSchema bool
}

// Reader reads the values of terms from records. It keeps no value, so its memory depends only on the size of a record.
// It does not allocate for plain JSON, unless it looks for doubts. It is not safe for concurrent use.
type Reader struct {
	// Doubts are the kinds of doubtful values to visit too.
	Doubts Doubt
	// KeepsEnvelopes makes it read Kafka Connect's JSON like any other, as the erasures of release 0.8 do.
	KeepsEnvelopes bool

	terms       []Term
	fields      []int // the positions of the fields among the terms
	decode      Decode
	connect     schema.ConnectDecoder
	visitHeader func(name, value []byte) bool // r.header, bound once
	found       []member                      // the first steps of the fields, collected while the JSON is validated
	walker

	valueID, globalID []byte // the headers with the value's schema id
	hasValueID        bool
}

// member is a member of the outermost object with which a field's path starts.
type member struct {
	term        int
	name, value []byte
}

// NewReader returns a Reader. decode may be nil if no term is a field, or if only ReadDecoded is used.
func NewReader(terms []Term, decode Decode) *Reader {
	r := &Reader{terms: terms, decode: decode}
	r.result = Result{Traits: make([]Traits, len(terms)), Kinds: make([]Traits, len(terms))}
	for i, t := range terms {
		if t.IsField() {
			r.fields = append(r.fields, i)
		}
	}
	r.visitHeader = r.header
	return r
}

// Read visits the values of a record, as in Read(r.Key, r.Value, r.Headers(), visit). headers may be nil. An error says
// nothing about the record: the registry is unavailable, memory is short, or the context has ended.
func (r *Reader) Read(key, value []byte, headers iter.Seq2[[]byte, []byte], visit func(Value)) (*Result, error) {
	result := r.begin(visit)
	r.valueID, r.globalID, r.hasValueID = nil, nil, false
	for i := range r.terms {
		if t := &r.terms[i]; key != nil && t.Header == "" && !t.IsField() {
			visit(Value{Term: i, Bytes: key})
		}
	}
	if headers != nil {
		headers(r.visitHeader)
	}
	_, framed := schema.Unframe(key, nil)
	result.KeyHasSchema = framed || result.KeyHasSchema && key != nil
	if len(r.fields) == 0 || value == nil {
		return result, nil
	}
	switch err := r.readValue(value); {
	case err == nil:
	case Inconclusive(err):
		return nil, err
	default:
		result.Undecodable = err
	}
	return result, nil
}

// ReadDecoded is like Read, for the fields of a value that is already decoded.
func (r *Reader) ReadDecoded(decoded schema.Decoded, visit func(Value)) *Result {
	result := r.begin(visit)
	if err := r.readFields(decoded); err != nil {
		result.Undecodable = err
	}
	return result
}

func (r *Reader) begin(visit func(Value)) *Result {
	result := &r.result
	clear(result.Traits)
	clear(result.Kinds)
	*result = Result{Traits: result.Traits, Kinds: result.Kinds}
	r.visit = visit
	return result
}

func (r *Reader) header(name, value []byte) bool {
	for i := range r.terms {
		if len(name) > 0 && r.terms[i].Header == string(name) {
			r.visit(Value{Term: i, Bytes: value})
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

// readValue visits the values of the fields, or returns why it cannot.
func (r *Reader) readValue(value []byte) error {
	header := r.globalID
	if r.hasValueID {
		header = r.valueID
	}
	frame, framed := schema.Unframe(value, header)
	if !framed {
		return r.readJSON(bytes.TrimSpace(value))
	}
	frame.Typed, frame.Written = true, true
	decoded, err := r.decode(frame)
	if other, found := frame.Instead(err); found {
		frame, other.Typed, other.Written = other, true, true
		decoded, err = r.decode(other)
	}
	if err != nil {
		return err
	}
	r.result.Schema = frame.ID
	return r.readFields(decoded)
}

// readJSON reads a value without a schema id, which may be in Kafka Connect's envelope.
func (r *Reader) readJSON(text []byte) (err error) {
	var payload schema.Payload
	if !r.KeepsEnvelopes {
		payload, err = r.connect.Decode(text)
	}
	if err != nil {
		return err
	}
	if payload.JSON == nil {
		return r.readFields(schema.Decoded{JSON: text})
	}
	r.result.InEnvelope = true
	r.setDocument(true, payload.Declared)
	for _, i := range r.fields {
		path := r.terms[i].Path
		if !schema.InEnvelope(path[0]) {
			r.walk(place{term: i, path: path}, payload.JSON)
			continue
		}
		r.walk(place{term: i, path: path}, text)
		if r.Doubts != 0 && path[0] == schema.ConnectPayload { // an erasure must not depend on which name was given
			r.walk(place{term: i, path: path[1:]}, payload.JSON)
		}
	}
	return nil
}

// setDocument prepares the walker. A document whose types are declared has neither wrappers nor hidden decimals.
func (r *Reader) setDocument(marked, declared bool) {
	r.marked, r.sought = marked, r.Doubts
	if declared {
		r.sought &^= BehindWrapper | InBase64
	}
}

// readFields visits the values of the fields, unless the JSON is invalid.
func (r *Reader) readFields(decoded schema.Decoded) error {
	text := bytes.TrimSpace(decoded.JSON)
	r.setDocument(decoded.Marked, decoded.Marked)
	valid, stepped := r.findFirstSteps(text)
	switch {
	case !valid:
		return ErrNotJSON
	case stepped:
		for _, m := range r.found {
			r.enter(place{term: m.term, path: r.terms[m.term].Path[1:]}, m.name, m.value)
		}
	default:
		for _, i := range r.fields {
			r.walk(place{term: i, path: r.terms[i].Path}, text)
		}
	}
	return nil
}

// findFirstSteps validates text, and in the same pass fills r.found. stepped is false if the fields need a walk from
// the start instead: text is no object, repeats its names, or may be a wrapper.
func (r *Reader) findFirstSteps(text []byte) (valid, stepped bool) {
	if jsonscan.ByteAt(text, 0) != '{' {
		return jsonscan.SkipValue(text, 0) == len(text), false
	}
	r.found = r.found[:0]
	members, hasPayload, repeats := 0, false, false
	end := jsonscan.Members(text, func(quoted, value []byte) {
		name := r.nameOf(quoted)
		members++
		hasPayload = hasPayload || string(name) == schema.ConnectPayload
		for _, i := range r.fields {
			switch {
			case r.terms[i].Path[0] != string(name):
			case len(r.found) == len(r.fields):
				repeats = true
			default:
				r.found = append(r.found, member{i, quoted, value})
			}
		}
	})
	mayWrap := r.sought&BehindWrapper != 0 && (members == 1 || hasPayload)
	return end == len(text), !repeats && !mayWrap
}

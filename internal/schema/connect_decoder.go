package schema

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/schema/logical"
)

const (
	// maxConnectSchemaBytes and maxConnectDepth bound the memory and the time to parse the schema of one record. The
	// event of a table with 1,600 columns has about half that size.
	maxConnectSchemaBytes, maxConnectDepth = 1 << 20, 32
	// maxConnectGrowth limits the bytes that dates and decimals may add to a payload.
	maxConnectGrowth = 8 << 20
)

var (
	errNotConnect      = errors.New("it is not a schema of Kafka Connect")
	errConnectTooLarge = fmt.Errorf("it has more than %d MiB or %d levels", maxConnectSchemaBytes>>20, maxConnectDepth)
)

// ConnectDecoder decodes what Kafka Connect's JSON converter writes. The zero value is ready to use. It is not safe for
// concurrent use.
type ConnectDecoder struct {
	envelopes Envelopes[*ConnectType]
	json      []byte
}

// Payload is the decoded payload of an envelope.
type Payload struct {
	JSON []byte // as for Frame.Typed, with marks; nil if there is no envelope
	// Declared is false if the schema is null.
	Declared bool
}

// Decode returns the payload of a key or value in Connect's envelope, which is valid until the next call. Other input,
// valid or not, has no payload and gives no error. Errors never quote the input.
func (d *ConnectDecoder) Decode(text []byte) (Payload, error) {
	text = bytes.TrimSpace(text)
	first := text[jsonscan.SkipSpace(text, min(1, len(text))):]
	if !bytes.HasPrefix(first, []byte(`"`+ConnectSchema+`"`)) && !bytes.HasPrefix(first, []byte(`"`+ConnectPayload+`"`)) {
		return Payload{}, nil
	}
	t, payload, err := d.envelopes.Open(text, parseConnectSchema)
	switch {
	case errors.Is(err, errConnectTooLarge):
		return Payload{}, err
	case err != nil:
		return Payload{}, nil
	case bytes.IndexByte(text, markByte) >= 0:
		return Payload{}, errors.New("it is in Kafka Connect's envelope, but is not UTF-8")
	case t == nil || t.IfConverts() == nil:
		return Payload{JSON: payload, Declared: t != nil}, nil
	}
	c := connectConversion{json: d.json[:0], limit: len(payload) + maxConnectGrowth, typed: true}
	c.value(t, payload)
	d.json = c.json
	if len(c.json) > c.limit {
		return Payload{}, errTooLarge
	}
	return Payload{JSON: c.json, Declared: true}, nil
}

// parseConnectSchema returns nil for the schema null.
func parseConnectSchema(text []byte) (*ConnectType, error) {
	switch {
	case string(text) == "null":
		return nil, nil
	case jsonscan.Unquote(jsonscan.Member(text, "type")) == nil:
		return nil, errNotConnect
	case len(text) > maxConnectSchemaBytes:
		return nil, errConnectTooLarge
	}
	var p connectParser
	t, _ := p.parse(text, 0)
	return t, p.err
}

// connectParser reads only what the conversion needs from a schema. A part that it does not understand converts
// nothing.
type connectParser struct{ err error }

func (p *connectParser) parse(text []byte, depth int) (_ *ConnectType, field string) {
	t := &ConnectType{}
	if depth > maxConnectDepth {
		p.err = errConnectTooLarge
	}
	if p.err != nil || text[0] != '{' {
		return t, ""
	}
	var name, parameters []byte
	child := func(text []byte) (*ConnectType, string) {
		t, field := p.parse(text, depth+1)
		return t.IfConverts(), field
	}
	jsonscan.Members(text, func(member, value []byte) {
		switch string(member) {
		case `"type"`:
			t.Type = string(jsonscan.Unquote(value))
		case `"field"`:
			field = string(jsonscan.Unquote(value))
		case `"name"`:
			name = jsonscan.Unquote(value)
		case `"parameters"`:
			parameters = value
		case `"keys"`:
			t.Keys, _ = child(value)
		case `"items"`, `"values"`:
			items, _ := child(value)
			t.Items = cmp.Or(items, t.Items)
		case `"fields"`:
			eachItem(value, func(item []byte) {
				converted, field := child(item)
				t.AddField(field, converted)
			})
		}
	})
	parameter := func(name string) string { return string(bytes.Trim(jsonscan.Member(parameters, name), `"`)) }
	if meaning, valid := logical.OfConnect(string(name), parameter); valid {
		t.Logical = meaning
	}
	return t, field
}

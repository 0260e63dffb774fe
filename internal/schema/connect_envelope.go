package schema

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/jsonscan"
)

// The members of the envelope that Kafka Connect's JSON converter writes with schemas.enable=true.
const (
	ConnectSchema  = "schema"
	ConnectPayload = "payload"
)

// InEnvelope reports whether a name is that of a member of Connect's envelope. At the start of a path, it stands for
// that member as it is stored. Any other name is a field of the decoded payload.
func InEnvelope(name string) bool { return name == ConnectSchema || name == ConnectPayload }

var (
	// ErrNoEnvelope means that valid JSON is not in Connect's envelope.
	ErrNoEnvelope = errors.New(`the value is not an object of "schema" and "payload", as Kafka Connect writes it with ` +
		`schemas.enable=true`)
	// ErrConnectSchema means that the schema in an envelope could not be parsed.
	ErrConnectSchema = errors.New("the schema is invalid")
)

// maxCachedConnectBytes limits the text of the schemas that Envelopes keeps. It holds a hundred versions of a wide
// table.
const maxCachedConnectBytes = 2 << 20

// Envelopes splits keys or values into schema and payload, and parses each schema once, into an S. The zero value is
// ready to use. It is not safe for concurrent use.
type Envelopes[S any] struct {
	parsed map[string]S
	bytes  int
	lead   []byte // the bytes before the payload in a previous input; an input with this prefix has the schema in last
	last   S
}

// Repeats returns what follows the schema of text, without validating it, if text starts like an earlier input.
func (c *Envelopes[S]) Repeats(text []byte) (s S, rest []byte, same bool) {
	if rest, same = bytes.CutPrefix(text, c.lead); !same || len(c.lead) == 0 {
		return s, nil, false
	}
	return c.last, rest, true
}

// Open splits a {"schema":…,"payload":…} object into its parsed schema and its validated payload.
func (c *Envelopes[S]) Open(text []byte, parse func([]byte) (S, error)) (s S, payload []byte, err error) {
	text = bytes.TrimSpace(text)
	if last, rest, same := c.Repeats(text); same {
		if end := jsonscan.SkipValue(rest, 0); end > 0 && string(rest[end:]) == "}" {
			return last, rest[:end], nil
		}
	}
	var described []byte
	members := 0
	isObject := jsonscan.ByteAt(text, 0) == '{' && len(text) == jsonscan.Members(text, func(name, value []byte) {
		members++
		switch string(name) {
		case `"` + ConnectSchema + `"`:
			described = value
		case `"` + ConnectPayload + `"`:
			payload = value
		}
	})
	if !isObject && !jsonscan.Valid(text) {
		return s, nil, fmt.Errorf("the value is %w", jsonscan.Fault(text))
	}
	if members != 2 || described == nil || payload == nil {
		return s, nil, ErrNoEnvelope
	}
	if s, err = c.parse(described, parse); err != nil {
		return s, nil, fmt.Errorf("%w: %w", ErrConnectSchema, err)
	}
	// Both slices share one backing array, so their capacities give the payload's position.
	if start := cap(text) - cap(payload); start+len(payload) == len(text)-1 && start > cap(text)-cap(described) {
		c.lead, c.last = append(c.lead[:0], text[:start]...), s
	}
	return s, payload, nil
}

func (c *Envelopes[S]) parse(text []byte, parse func([]byte) (S, error)) (S, error) {
	if s, known := c.parsed[string(text)]; known {
		return s, nil
	}
	s, err := parse(text)
	if err != nil {
		return s, err
	}
	c.bytes += len(text)
	if c.parsed == nil || c.bytes > maxCachedConnectBytes {
		c.parsed, c.bytes = map[string]S{}, len(text)
	}
	c.parsed[string(text)] = s
	return s, nil
}

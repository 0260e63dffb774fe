package connect

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/firnlog/firn/internal/jsonscan"
)

// Debezium's default placeholder for a large value that an update has not changed, as text and as base64.
const (
	placeholder       = `"__debezium_unavailable_value"`
	base64Placeholder = `"X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ=="`
	// maxPlaceholderBytes is an upper bound for any form of the placeholder, including white space.
	maxPlaceholderBytes = 256
)

var (
	errNoEvent   = errors.New(`the value is not a Debezium change event: it has no "op"`)
	errTextAfter = errors.New(`"after" is a string, as in events from MongoDB, which are not supported`)
	errNoAfter   = errors.New(`the event has no object in "after"`)
	errNoRow     = errors.New("which changes no row")
)

// IsNoChange reports whether a decoding error means that the record was not meant to change a row: it is not a change
// event, or its operation affects no row.
func IsNoChange(reason error) bool {
	return errors.Is(reason, errNoRow) || errors.Is(reason, errNoEvent)
}

// openEnvelope validates a Debezium change event, stores its metadata in e, and returns the JSON of its "after" row.
// The row is nil for a deletion or truncation.
func (e *Event) openEnvelope(envelope []byte) (after []byte, err error) {
	if envelope[0] != '{' {
		return nil, errNoEvent
	}
	var op []byte
	processed := func(value []byte, unit time.Duration) { // the most precise timestamp is the largest
		n, _ := strconv.ParseInt(string(value), 10, 64)
		e.Processed = max(e.Processed, n*int64(unit))
	}
	end := jsonscan.Members(envelope, func(name, value []byte) {
		switch string(name) {
		case `"op"`:
			op = value
		case `"after"`:
			after = value
		case `"source"`:
			e.readSource(value)
		case `"ts_ms"`:
			processed(value, time.Millisecond)
		case `"ts_us"`:
			processed(value, time.Microsecond)
		case `"ts_ns"`:
			processed(value, time.Nanosecond)
		}
	})
	if end != len(envelope) {
		return nil, errNoEvent
	}
	if e.row = e.row.after(); e.row != nil && e.row.Type == "string" {
		return nil, errTextAfter
	}
	if setsRow, err := e.apply(op); !setsRow {
		return nil, err
	}
	return after, e.checkRow(after)
}

// apply sets the event's flags from the JSON value of "op". setsRow is true for a create, an update or a snapshot read.
func (e *Event) apply(op []byte) (setsRow bool, err error) {
	switch string(op) {
	case `"c"`, `"r"`, `"u"`:
		e.Snapshot = string(op) == `"r"`
		return true, nil
	case `"d"`:
	case `"t"`:
		e.Truncate = true
	case "":
		return false, errNoEvent
	default:
		return false, fmt.Errorf(`the event has "op":%.20s, %w`, op, errNoRow)
	}
	return false, nil
}

func (e *Event) checkRow(after []byte) error {
	switch jsonscan.ByteAt(after, 0) {
	case '{':
		jsonscan.Members(after, func(name, value []byte) {
			if isPlaceholder(value) {
				e.Unavailable = append(e.Unavailable, string(jsonscan.Unquote(name)))
			}
		})
		return nil
	case '"':
		return errTextAfter
	}
	return errNoAfter
}

// isPlaceholder reports whether a JSON value is Debezium's placeholder for an unchanged value, encoded as text, bytes,
// hstore, or an array of text, bytes, integers or UUIDs.
func isPlaceholder(value []byte) bool {
	if len(value) < len(placeholder) || len(value) > maxPlaceholderBytes {
		return false
	}
	if value[0] != '"' && bytes.ContainsAny(value, " \n") {
		var compact bytes.Buffer
		_ = json.Compact(&compact, value) // already validated
		value = compact.Bytes()
	}
	switch string(value) {
	case placeholder, "[" + placeholder + "]", base64Placeholder, "[" + base64Placeholder + "]",
		`"5f5f646562657a69756d5f756e617661696c61626c655f76616c7565"`, // binary.handling.mode=hex
		"{" + placeholder + ":" + placeholder + "}",
		`"{\"__debezium_unavailable_value\":\"__debezium_unavailable_value\"}"`,
		"[95,95,100,101,98,101,122,105,117,109,95,117,110,97,118,97,105,108,97,98,108,101,95,118,97,108,117,101]",
		`["b68a35a7-17ad-35b3-af2a-ae46edb4545a"]`:
		return true
	}
	return false
}

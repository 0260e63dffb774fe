package connect

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/table/columns"
)

const (
	// oldKeyHeader is the record header that carries a row's previous key, on the create event that Debezium emits when a
	// primary key changes.
	oldKeyHeader = "__debezium.oldkey"
	// routedField is the key field, added by Debezium's ByLogicalTableRouter, that holds the name of the original topic.
	routedField = "__dbz__physicalTableIdentifier"
)

// sourceBlock holds the members of a change event's "source" object that identify the source table.
type sourceBlock struct{ connector, name, db, schema, table []byte }

// member returns a pointer to the field for a JSON member name, or nil.
func (b *sourceBlock) member(name string) *[]byte {
	switch name {
	case "connector":
		return &b.connector
	case "name":
		return &b.name
	case "db":
		return &b.db
	case "schema":
		return &b.schema
	case "table":
		return &b.table
	}
	return nil
}

// appendName appends the name that Debezium gives the table's topic by default.
func (b *sourceBlock) appendName(dst []byte) []byte {
	if len(b.table) == 0 {
		return dst
	}
	if len(b.name) > 0 && len(b.schema) > 0 && string(b.connector) != "sqlserver" {
		b.db = nil
	}
	for _, part := range [...][]byte{b.name, b.db, b.schema} {
		if len(part) > 0 {
			dst = append(append(dst, part...), '.')
		}
	}
	return append(dst, b.table...)
}

func (e *Event) readSource(object []byte) {
	var b sourceBlock
	if object[0] == '{' {
		jsonscan.Members(object, func(name, value []byte) {
			if kept := b.member(string(name[1 : len(name)-1])); kept != nil {
				*kept = jsonscan.Unquote(value)
			} else if string(name) == `"lsn"` && value[0] != 'n' {
				// A non-numeric LSN, from a database other than PostgreSQL, parses as 0.
				e.LSN, _ = strconv.ParseInt(string(value), 10, 64)
			}
		})
	}
	e.Source = b.appendName(e.Source[:0])
}

func (e *Event) readTreeSource(t *columns.Tree, at int) {
	var b sourceBlock
	for i, m := range t.Data[at].Type.Members {
		kept, value := b.member(m.Name), int(t.Data[at].Bits)+i
		if kind := t.Data[value].Type; kept != nil && kind != nil && kind.Type == columns.String {
			*kept = t.Content(value)
		} else if m.Name == "lsn" && kind != nil && kind.Type == columns.Long {
			e.LSN = int64(t.Data[value].Bits)
		}
	}
	e.Source = b.appendName(e.Source[:0])
}

// IsFrom reports whether a record comes from the table named by source (see Event.Source), judging by its topic and
// decoded key. known is false if these are inconclusive.
func IsFrom(source, topic string, key []byte) (is, known bool) {
	routed := jsonscan.Unquote(jsonscan.Member(key, routedField))
	if routed != nil {
		topic = string(routed)
	}
	is = strings.HasSuffix("."+topic, "."+strings.Map(inTopicName, source))
	// A mismatch is conclusive only for a full name: the router can be configured to shorten it.
	return is, is || bytes.Count(routed, []byte(".")) >= 2
}

// IsRouted reports whether a decoded key contains the field with which Debezium's ByLogicalTableRouter identifies the
// source table.
func IsRouted(key []byte) bool { return jsonscan.Member(key, routedField) != nil }

func inTopicName(c rune) rune {
	if 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '.' || c == '-' {
		return c
	}
	return '_'
}

// OldKey returns the key that the row had before its primary key changed, or nil. It substitutes the values of the
// __debezium.oldkey header into the event's key. The header cannot be used directly, because it is written by a
// different converter and lacks the router's table field.
func (e *Event) OldKey() []byte {
	r := &e.Record
	at := slices.IndexFunc(r.Headers, func(h columns.Header) bool { return string(h.Key) == oldKeyHeader })
	if at < 0 || !jsonscan.Valid(r.Headers[at].Value) || jsonscan.ByteAt(r.Key, 0) != '{' {
		return nil
	}
	header := bytes.TrimSpace(r.Headers[at].Value)
	if payload := jsonscan.Member(header, "payload"); payload != nil && jsonscan.Member(header, "schema") != nil {
		header = payload
	}
	header = e.key.appendPlain(nil, header)
	var old []byte
	copied := 0
	jsonscan.Members(r.Key, func(name, value []byte) {
		before := jsonscan.Member(header, string(jsonscan.Unquote(name)))
		if before == nil {
			return
		}
		if value[0] == '"' && before[0] != '"' { // the key holds decimals and dates as strings, so quote the header's value
			before = columns.AppendString(nil, before)
		}
		start := cap(r.Key) - cap(value) // value is a subslice of r.Key, so the capacities give its position
		old, copied = append(append(old, r.Key[copied:start]...), before...), start+len(value)
	})
	if old = append(old, r.Key[copied:]...); bytes.Equal(old, r.Key) {
		return nil
	}
	return old
}

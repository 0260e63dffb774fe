package keylist

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/logical"
	"github.com/firnlog/firn/internal/term"
)

// connectPrecision is the parameter without which a decimal of Kafka Connect fits a decimal column.
const connectPrecision = "connect.decimal.precision"

// TextDecimal reports whether the Matchers have met a field as a decimal that a typed table stores as text. There it
// cannot be told from a string, so only that text finds its rows. unlisted is true if the list has a record's value,
// but not its text. Both are false for a list that was decoded.
func (l *List) TextDecimal(path []string) (found, unlisted bool) {
	l.content.mu.Lock()
	defer l.content.mu.Unlock()
	unlisted, found = l.content.textDecimals[term.Term{Path: path}.Field()]
	return found, unlisted
}

func (c *content) noteTextDecimal(path []string, unlisted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	field := term.Term{Path: path}.Field()
	c.textDecimals[field] = c.textDecimals[field] || unlisted
}

// checkDecimals notes the current record's decimals for TextDecimal.
func (m *Matcher) checkDecimals(value []byte) {
	decimals := m.decimals[m.written]
	if m.written.writer != nil {
		value = m.decoded.JSON
	} else {
		decimals = m.connectDecimals(bytes.TrimSpace(value))
	}
	if len(decimals) == 0 || !m.match.Erase {
		return
	}
	var tree any
	decoder := json.NewDecoder(bytes.NewReader(value))
	decoder.UseNumber()
	_ = decoder.Decode(&tree) // the term.Reader has validated it
	for _, s := range decimals {
		if m.list.lacksText(tree, s.Path, s.TextDecimal.Scale) {
			m.list.content.noteTextDecimal(s.Path, true)
		}
	}
}

// lacksText reports whether the list has a decimal at a path as the record has it, but not as a text column has it.
func (l *List) lacksText(tree any, path []string, scale int) bool {
	var text []byte
	switch v := tree.(type) {
	case []any:
		return slices.ContainsFunc(v, func(item any) bool { return l.lacksText(item, path, scale) })
	case map[string]any:
		return len(path) > 0 && l.lacksText(v[path[0]], path[1:], scale)
	case json.Number:
		text = []byte(v)
	case string:
		if unscaled, err := base64.StdEncoding.DecodeString(v); err == nil && len(unscaled) > 0 {
			text = logical.AppendDecimal(nil, unscaled, scale)
		}
	}
	written, _ := term.AppendTyped(nil, tree)
	if len(path) > 0 || text == nil || !l.HasValue(term.Value{Bytes: written}) {
		return false
	}
	stored := term.Value{Bytes: l.content.field().AppendCanonical(nil, text)}
	if term.HasFraction(text) {
		stored.Exact = text
	}
	return !l.HasValue(stored)
}

// connectDecimals returns the fields that the schema within a value of Kafka Connect declares as text decimals.
func (m *Matcher) connectDecimals(value []byte) []schema.Spelling {
	if jsonscan.ByteAt(value, 0) != '{' || !bytes.Contains(value, []byte(connectPrecision)) {
		return nil
	}
	var declared []byte
	jsonscan.Members(value, func(name, member []byte) {
		if string(name) == `"schema"` {
			declared = member
		}
	})
	if bytes.Equal(declared, m.connectSchema) {
		return m.connectFields
	}
	m.connectSchema, m.connectFields = append(m.connectSchema[:0], declared...), nil
	var root *connectType
	_ = json.Unmarshal(declared, &root) // a record with an invalid schema gets no row
	for _, t := range m.list.content.terms {
		if !t.IsField() || t.Path[0] != "payload" {
			continue
		}
		if as := root.at(t.Path[1:]); as.IsTextDecimal() {
			m.list.content.noteTextDecimal(t.Path, false)
			m.connectFields = append(m.connectFields, schema.Spelling{Path: t.Path, TextDecimal: as})
		}
	}
	return m.connectFields
}

// connectType is a schema as the JSON converter of Kafka Connect writes it.
type connectType struct {
	Name       string                     `json:"name"`
	Field      string                     `json:"field"`
	Fields     []*connectType             `json:"fields"`
	Items      *connectType               `json:"items"`
	Values     *connectType               `json:"values"`
	Parameters map[string]json.RawMessage `json:"parameters"`
}

// at returns the logical type at a path, or the zero Type.
func (t *connectType) at(path []string) (as logical.Type) {
	switch {
	case t == nil:
	case t.Items != nil:
		return t.Items.at(path)
	case len(path) == 0:
		as, _ = logical.OfConnect(t.Name, func(name string) string { return strings.Trim(string(t.Parameters[name]), `"`) })
	case t.Values != nil:
		return t.Values.at(path[1:])
	default:
		if i := slices.IndexFunc(t.Fields, func(f *connectType) bool { return f != nil && f.Field == path[0] }); i >= 0 {
			return t.Fields[i].at(path[1:])
		}
	}
	return as
}

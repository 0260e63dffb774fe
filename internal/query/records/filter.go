package records

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/jsonscan"
)

// Filter selects records: all of its conditions must hold.
type Filter struct {
	Key, Value *regexp.Regexp // patterns that the record's key and value must match; nil matches every record
	Headers    []HeaderFilter
	// The key that a record must have; nil matches every record, and an empty ExactKey does not match a null key.
	ExactKey []byte
	// The headers that a record must have, each with exactly this value. An empty value does not match a null one.
	ExactHeaders []kgo.RecordHeader
	Window       Window
}

// ParseExactHeader reads NAME=VALUE.
func ParseExactHeader(text string) (kgo.RecordHeader, error) {
	name, value, found := strings.Cut(text, "=")
	if name == "" || !found {
		return kgo.RecordHeader{}, fmt.Errorf("%q is not NAME=VALUE", text)
	}
	return kgo.RecordHeader{Key: name, Value: []byte(value)}, nil
}

// HeaderFilter selects records that have a header with the given Key and a value that matches Value.
type HeaderFilter struct {
	Key   string
	Value *regexp.Regexp // nil matches any value, including null
}

// ParseHeaderFilter reads KEY or KEY=REGEX.
func ParseHeaderFilter(text string) (HeaderFilter, error) {
	key, pattern, _ := strings.Cut(text, "=")
	if key == "" {
		return HeaderFilter{}, fmt.Errorf("%q has no key: use KEY or KEY=REGEX", text)
	}
	filter := HeaderFilter{Key: key}
	var err error
	if pattern != "" {
		filter.Value, err = regexp.Compile(pattern)
	}
	return filter, err
}

// IsKey reports whether a key passes ExactKey.
func (f *Filter) IsKey(key []byte) bool {
	return f.ExactKey == nil || key != nil && bytes.Equal(key, f.ExactKey)
}

// MatchesKey reports whether a key passes the pattern Key.
func (f *Filter) MatchesKey(key []byte) bool { return f.Key == nil || matchesText(f.Key, key) }

// MatchesValue reports whether a value passes the pattern Value.
func (f *Filter) MatchesValue(value []byte) bool {
	return f.Value == nil || matchesText(f.Value, value)
}

// matchesText reports whether data matches a pattern, which null never does. JSON can spell a character in several
// ways, so it also matches in its shortest spelling, and without any escapes.
func matchesText(pattern *regexp.Regexp, data []byte) bool {
	if data == nil {
		return false
	}
	if pattern.Match(data) {
		return true
	}
	if bytes.IndexByte(data, '\\') < 0 || !jsonscan.Valid(data) {
		return false
	}
	// Each step that replaces an escape shortens the text.
	shortest := unescapeJSON(data, true)
	if len(shortest) < len(data) && pattern.Match(shortest) {
		return true
	}
	plain := unescapeJSON(data, false)
	return len(plain) < len(shortest) && pattern.Match(plain)
}

// MatchesTimeAndHeaders reports whether a record passes all conditions but those for its key and value.
func (f *Filter) MatchesTimeAndHeaders(record *kgo.Record) bool {
	if !f.Window.Contains(record.Timestamp.UnixMilli()) {
		return false
	}
	for _, wanted := range f.Headers {
		if !wanted.among(record.Headers) {
			return false
		}
	}
	for _, wanted := range f.ExactHeaders {
		if !slices.ContainsFunc(record.Headers, func(h kgo.RecordHeader) bool {
			return h.Key == wanted.Key && h.Value != nil && bytes.Equal(h.Value, wanted.Value)
		}) {
			return false
		}
	}
	return true
}

func (h HeaderFilter) among(headers []kgo.RecordHeader) bool {
	for _, header := range headers {
		if header.Key == h.Key && (h.Value == nil || matchesText(h.Value, header.Value)) {
			return true
		}
	}
	return false
}

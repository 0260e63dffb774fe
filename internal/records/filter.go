package records

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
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

// Matches reports whether the filter selects a record. A null key or value matches no pattern.
func (f *Filter) Matches(record *kgo.Record) bool {
	if !f.Window.Contains(record.Timestamp.UnixMilli()) {
		return false
	}
	if f.ExactKey != nil && (record.Key == nil || !bytes.Equal(record.Key, f.ExactKey)) {
		return false
	}
	if f.Key != nil && (record.Key == nil || !f.Key.Match(record.Key)) {
		return false
	}
	if f.Value != nil && (record.Value == nil || !f.Value.Match(record.Value)) {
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

// ReadsContent reports whether the filter looks at keys or values, so that it matters whether they are decoded.
func (f *Filter) ReadsContent() bool { return f.Key != nil || f.ExactKey != nil || f.Value != nil }

func (h HeaderFilter) among(headers []kgo.RecordHeader) bool {
	for _, header := range headers {
		if header.Key == h.Key && (h.Value == nil || header.Value != nil && h.Value.Match(header.Value)) {
			return true
		}
	}
	return false
}

package records

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Filter selects records: all of its conditions must hold.
type Filter struct {
	Key, Value *regexp.Regexp // patterns that the record's key and value must match; nil matches every record
	Headers    []HeaderFilter
	// The key that a record must have; nil matches every record, and an empty ExactKey does not match a null key.
	ExactKey []byte
	Window   Window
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
	return true
}

func (h HeaderFilter) among(headers []kgo.RecordHeader) bool {
	for _, header := range headers {
		if header.Key == h.Key && (h.Value == nil || header.Value != nil && h.Value.Match(header.Value)) {
			return true
		}
	}
	return false
}

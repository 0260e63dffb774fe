package wire

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// ErrorCount is how often an error code, including None, occurs in a response.
type ErrorCount struct {
	Code  kafka.Errno
	Count int32
}

// ErrorCounts returns the counts of a response's top-level and nested error codes, as for Kafka's ErrorsPerSec
// metric. The list belongs to the response.
func (r *Response) ErrorCounts() []ErrorCount { return r.errors }

// countError counts one code. The first two distinct codes, which cover most responses, need no allocation.
func (r *Response) countError(code kafka.Errno) {
	for i := range r.errors {
		if r.errors[i].Code == code {
			r.errors[i].Count++
			return
		}
	}
	if r.errors == nil {
		r.errors = r.inlineErrors[:0]
	}
	r.errors = append(r.errors, ErrorCount{Code: code, Count: 1})
}

// errorFields locates the error codes in a kmsg struct: its own ErrorCode field, and its slices of structs that contain
// error codes.
type errorFields struct {
	code  int // field index of ErrorCode, or −1 if there is none
	lists []errorList
}

type errorList struct {
	field  int
	fields errorFields
}

// errorFieldsByKey holds the error fields of each response type, by API key, and is read-only. It is precomputed
// because looking fields up by name for thousands of partitions would cost more than encoding them.
var errorFieldsByKey = findAllErrorFields()

func findAllErrorFields() map[int16]errorFields {
	all := make(map[int16]errorFields, len(served))
	for i := range served {
		key := served[i].Key
		all[key], _ = findErrorFields(reflect.TypeOf(kmsg.ResponseForKey(key)).Elem())
	}
	return all
}

// findErrorFields locates the error codes in a kmsg struct, and reports whether there are any.
func findErrorFields(of reflect.Type) (fields errorFields, found bool) {
	fields.code = -1
	for i := range of.NumField() {
		field := of.Field(i)
		switch {
		case field.Name == "ErrorCode":
			fields.code = i
		case field.Type.Kind() == reflect.Slice && field.Type.Elem().Kind() == reflect.Struct:
			if below, any := findErrorFields(field.Type.Elem()); any {
				fields.lists = append(fields.lists, errorList{i, below})
			}
		}
	}
	return fields, fields.code >= 0 || len(fields.lists) > 0
}

// countErrors counts all codes of a response.
func (r *Response) countErrors(body kmsg.Response) {
	fields := errorFieldsByKey[body.Key()]
	fields.count(r, reflect.ValueOf(body).Elem())
}

func (f *errorFields) count(r *Response, in reflect.Value) {
	if f.code >= 0 {
		r.countError(kafka.Errno(in.Field(f.code).Int()))
	}
	for i := range f.lists {
		list := in.Field(f.lists[i].field)
		for j := range list.Len() {
			f.lists[i].fields.count(r, list.Index(j))
		}
	}
}

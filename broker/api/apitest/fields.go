package apitest

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// Fields calls visit for every struct field of a response, including nested fields.
func Fields(response kmsg.Response, visit func(name string, value reflect.Value)) {
	walk(reflect.ValueOf(response), visit)
}

func walk(value reflect.Value, visit func(name string, value reflect.Value)) {
	switch value.Kind() {
	case reflect.Pointer:
		walk(value.Elem(), visit)
	case reflect.Slice:
		for i := range value.Len() {
			walk(value.Index(i), visit)
		}
	case reflect.Struct:
		for i := range value.NumField() {
			visit(value.Type().Field(i).Name, value.Field(i))
			walk(value.Field(i), visit)
		}
	default:
	}
}

// Errors returns the distinct nonzero values of a response's ErrorCode fields, in ascending order.
func Errors(response kmsg.Response) (codes []kafka.Errno) {
	Fields(response, func(name string, value reflect.Value) {
		if name == "ErrorCode" && value.Int() != 0 {
			codes = append(codes, kafka.Errno(value.Int()))
		}
	})
	slices.Sort(codes)
	return slices.Compact(codes)
}

package released

import (
	"reflect"
	"strings"
)

// JSONFields adds an entry to into for each JSON-tagged leaf field of t. The key is the field's JSON path, prefixed
// with name, and the value is its Go kind.
func JSONFields(name string, t reflect.Type, into map[string]string) {
	switch t.Kind() {
	case reflect.Pointer:
		JSONFields(name, t.Elem(), into)
	case reflect.Slice:
		JSONFields(name+"[]", t.Elem(), into)
	case reflect.Struct:
		for _, field := range reflect.VisibleFields(t) {
			tag, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			if tag != "" && tag != "-" {
				JSONFields(name+"."+tag, field.Type, into)
			}
		}
	default:
		into[name] = t.Kind().String()
	}
}

// GoFields adds an entry to into for each exported field and method of t, as another module sees them. The key is the
// member's path, prefixed with name, and the value is its type. firn's own types are described without their package,
// so that they can move.
func GoFields(name string, t reflect.Type, into map[string]string) {
	for method := range methods(t) {
		into[name+"."+method.Name] = signature(method.Type, 1)
	}
	if t.Kind() != reflect.Struct || !strings.HasPrefix(t.PkgPath(), modulePath) {
		into[name] = shape(t)
		return
	}
	for i := range t.NumField() {
		field := t.Field(i)
		switch {
		case field.Anonymous:
			GoFields(name, field.Type, into)
		case field.IsExported():
			GoFields(name+"."+field.Name, field.Type, into)
		}
	}
}

const modulePath = "github.com/firnlog/firn"

func methods(t reflect.Type) func(yield func(reflect.Method) bool) {
	if !strings.HasPrefix(t.PkgPath(), modulePath) || t.Kind() == reflect.Interface {
		return func(func(reflect.Method) bool) {}
	}
	t = reflect.PointerTo(t)
	return func(yield func(reflect.Method) bool) {
		for i := range t.NumMethod() {
			if !yield(t.Method(i)) {
				return
			}
		}
	}
}

// Signature describes a function's parameter and result types in the form "(in, …) (out, …)".
func Signature(function any) string { return signature(reflect.TypeOf(function), 0) }

func signature(t reflect.Type, first int) string {
	var in, out []string
	for i := first; i < t.NumIn(); i++ {
		in = append(in, shape(t.In(i)))
	}
	for i := range t.NumOut() {
		out = append(out, shape(t.Out(i)))
	}
	return "(" + strings.Join(in, ", ") + ") (" + strings.Join(out, ", ") + ")"
}

// shape describes a type. firn's own types may move between packages, so its structs and interfaces are described by
// their unqualified names, and its other types by their underlying types.
func shape(t reflect.Type) string {
	if t.PkgPath() != "" && !strings.HasPrefix(t.PkgPath(), modulePath) {
		return t.String()
	}
	switch t.Kind() {
	case reflect.Pointer:
		return "*" + shape(t.Elem())
	case reflect.Slice:
		return "[]" + shape(t.Elem())
	case reflect.Map:
		return "map[" + shape(t.Key()) + "]" + shape(t.Elem())
	case reflect.Chan:
		return t.ChanDir().String() + " " + shape(t.Elem())
	case reflect.Struct, reflect.Interface:
		if t.Name() != "" {
			return t.Name()
		}
	}
	return t.Kind().String()
}

package released

import (
	"cmp"
	"encoding"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/rpc"
)

const rpcList = "rpc-fields"

// CheckRPC fails the test if a released field of a method's request or response has been removed or has changed its
// type. JSON and gob match fields by name, so a node of an earlier release would silently ignore a renamed field.
func CheckRPC[Request, Response any](t testing.TB, method rpc.Method[Request, Response]) {
	t.Helper()
	table := rpc.Table()
	spec := table[slices.IndexFunc(table, func(spec rpc.Spec) bool {
		return spec.Kind == rpc.Kind(method) && spec.Encoding != rpc.Binary
	})]
	w := wireFields{encoding: spec.Encoding, fields: map[string]string{}}
	w.add(spec.Name+" request", reflect.TypeFor[Request]())
	w.add(spec.Name+" response", reflect.TypeFor[Response]())
	checkPart(t, rpcList, spec.Name+" ", w.fields)
}

// wireFields collects the fields of a type, keyed by the names that they have on the wire in the given encoding.
type wireFields struct {
	encoding rpc.Encoding
	fields   map[string]string
	parents  []reflect.Type
}

func (w wireFields) add(name string, t reflect.Type) {
	if at := slices.Index(w.parents, t); at >= 0 {
		w.fields[name] = fmt.Sprint("recursive, ", len(w.parents)-at, " up")
		return
	}
	if w.encodesItself(t) {
		if !strings.HasPrefix(t.PkgPath(), modulePath) {
			w.fields[name] = t.String()
			return
		}
		// firn's own GobEncode methods write JSON, because gob drops pointers to zero values.
		name, w.encoding = name+"(custom)", rpc.JSON
	}
	switch t.Kind() {
	case reflect.Pointer:
		w.add(name, t.Elem())
	case reflect.Slice:
		w.add(name+"[]", t.Elem())
	case reflect.Array:
		w.add(fmt.Sprintf("%s[%d]", name, t.Len()), t.Elem())
	case reflect.Map:
		w.add(name+"{key}", t.Key())
		w.add(name+"{}", t.Elem())
	case reflect.Struct:
		w.parents = append(w.parents, t)
		for field := range t.Fields() {
			w.addField(name, field)
		}
	default:
		w.fields[name] = t.Kind().String()
	}
}

func (w wireFields) addField(parent string, field reflect.StructField) {
	tag := ""
	if w.encoding == rpc.JSON {
		tag = field.Tag.Get("json")
	}
	name, options, _ := strings.Cut(tag, ",")
	t := field.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	embedded := w.encoding == rpc.JSON && field.Anonymous && t.Kind() == reflect.Struct
	switch path := parent + "." + cmp.Or(name, field.Name); {
	case tag == "-" || !field.IsExported() && !embedded:
	case embedded && name == "":
		w.add(parent, t)
	case slices.Contains(strings.Split(options, ","), "string"):
		w.fields[path] = "quoted " + t.Kind().String()
	default:
		w.add(path, t)
	}
}

func (w wireFields) encodesItself(t reflect.Type) bool {
	implements := reflect.PointerTo(t).Implements
	if w.encoding == rpc.JSON {
		return implements(reflect.TypeFor[json.Marshaler]()) || implements(reflect.TypeFor[encoding.TextMarshaler]())
	}
	return implements(reflect.TypeFor[gob.GobEncoder]()) || implements(reflect.TypeFor[encoding.BinaryMarshaler]())
}

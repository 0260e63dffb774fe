package schema

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// appendTypedFloat appends a number that cannot be mistaken for an integer. NaN is null.
func appendTypedFloat(dst []byte, number float64, bits int) []byte {
	switch {
	case math.IsNaN(number):
		return append(dst, "null"...)
	case math.IsInf(number, 1):
		return append(dst, "1e999"...)
	case math.IsInf(number, -1):
		return append(dst, "-1e999"...)
	}
	format, start := byte('f'), len(dst)
	if size := math.Abs(number); size != 0 && (size < 1e-6 || size >= 1e21) {
		format = 'e'
	}
	if dst = strconv.AppendFloat(dst, number, format, -1, bits); !bytes.ContainsAny(dst[start:], ".e") {
		dst = append(dst, ".0"...)
	}
	return dst
}

// appendTypedAvro appends an Avro primitive whose form depends on Frame.Typed. It returns nil for other values.
func appendTypedAvro(dst []byte, logical string, leaf any) []byte {
	const secondsPerDay = 24 * 60 * 60
	var moment time.Time
	layout := time.RFC3339Nano
	switch leaf := leaf.(type) {
	case float32:
		return appendTypedFloat(dst, float64(leaf), 32)
	case float64:
		return appendTypedFloat(dst, leaf, 64)
	case int32:
		if logical != "date" {
			return nil
		}
		moment, layout = time.Unix(int64(leaf)*secondsPerDay, 0), time.DateOnly
	case int64:
		unit, local := strings.CutPrefix(logical, "local-")
		switch unit {
		case "timestamp-millis":
			moment = time.UnixMilli(leaf)
		case "timestamp-micros":
			moment = time.UnixMicro(leaf)
		case "timestamp-nanos":
			moment = time.Unix(0, leaf)
		default:
			return nil
		}
		if local {
			layout = "2006-01-02T15:04:05.999999999"
		}
	default:
		return nil
	}
	return append(moment.UTC().AppendFormat(append(dst, '"'), layout), '"')
}

// typedProtobuf converts a message to JSON for Frame.Typed. The conversion stops at the first error.
type typedProtobuf struct {
	wellKnown protojson.MarshalOptions
	limit     int64
	json      []byte
	err       error
}

func (t *typedProtobuf) message(message protoreflect.Message) {
	kind := message.Descriptor()
	switch file := kind.ParentFile().Path(); {
	case t.err != nil:
	case int64(len(t.json)) > t.limit:
		t.err = errTooLarge
	case file == "google/protobuf/wrappers.proto" && kind.Fields().Len() == 1:
		t.single(kind.Fields().Get(0), message.Get(kind.Fields().Get(0)))
	case kind.FullName().Parent() == "google.protobuf":
		var text []byte
		text, t.err = t.wellKnown.Marshal(message.Interface())
		t.json = append(t.json, text...)
	default:
		t.json = append(t.json, '{')
		for i := range kind.Fields().Len() {
			field := kind.Fields().Get(i)
			t.json = append(append(append(separate(t.json, i), '"'), field.Name()...), `":`...)
			if field.HasPresence() && !message.Has(field) {
				t.json = append(t.json, "null"...)
			} else {
				t.field(field, message.Get(field))
			}
		}
		t.json = append(t.json, '}')
	}
}

func (t *typedProtobuf) field(field protoreflect.FieldDescriptor, value protoreflect.Value) {
	switch {
	case field.IsList():
		t.json = append(t.json, '[')
		for i := range value.List().Len() {
			t.json = separate(t.json, i)
			t.single(field, value.List().Get(i))
		}
		t.json = append(t.json, ']')
	case field.IsMap():
		var keys []protoreflect.MapKey
		for key := range value.Map().Range {
			keys = append(keys, key)
		}
		slices.SortFunc(keys, func(a, b protoreflect.MapKey) int { return cmp.Compare(a.String(), b.String()) })
		t.json = append(t.json, '{')
		for i, key := range keys {
			t.json = separate(t.json, i)
			t.text(key.String())
			t.json = append(t.json, ':')
			t.single(field.MapValue(), value.Map().Get(key))
		}
		t.json = append(t.json, '}')
	default:
		t.single(field, value)
	}
}

func (t *typedProtobuf) single(field protoreflect.FieldDescriptor, value protoreflect.Value) {
	switch plain := value.Interface().(type) {
	case protoreflect.Message:
		t.message(plain)
	case protoreflect.EnumNumber:
		if named := field.Enum().Values().ByNumber(plain); named != nil {
			t.text(string(named.Name()))
		} else { // also text, so that a value from a newer schema is no type error
			t.text(strconv.Itoa(int(plain)))
		}
	case string:
		t.text(plain)
	case []byte:
		t.text(base64.StdEncoding.EncodeToString(plain))
	case float32:
		t.json = appendTypedFloat(t.json, float64(plain), 32)
	case float64:
		t.json = appendTypedFloat(t.json, plain, 64)
	default: // an integer or a boolean
		t.json = fmt.Append(t.json, plain)
	}
}

func (t *typedProtobuf) text(text string) {
	quoted, _ := json.Marshal(text) // a string cannot fail
	t.json = append(t.json, quoted...)
}

package wirestring

import (
	"fmt"
	"math"
	"reflect"
	"unicode/utf8"

	"github.com/firnlog/firn/internal/kafka"
)

// MaxBytes is the length of the longest string of the protocol, in flexible versions too.
const MaxBytes = math.MaxInt16

// ellipsis ends a truncated string. It also makes a truncated list of replicas invalid, so that a tool cannot write it
// back as if it were complete.
const ellipsis = "..."

// ErrTooLong is the error for a request or record with a string of more than MaxBytes.
var ErrTooLong = fmt.Errorf("a name or value is longer than %d bytes: %w", MaxBytes, kafka.InvalidRequest)

// Message is a request, response or record of kmsg.
type Message interface{ AppendTo(dst []byte) []byte }

// Truncate returns text if it has at most MaxBytes, and otherwise its beginning and an ellipsis.
func Truncate(text string) string { return TruncateTo(text, MaxBytes) }

// TruncateTo is like Truncate, with a lower limit. It does not split a UTF-8 character.
func TruncateTo(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	end := limit - len(ellipsis)
	for back := 1; back < utf8.UTFMax && !utf8.RuneStart(text[end]); back++ {
		end--
	}
	return text[:end] + ellipsis
}

// AppendTruncated appends a message to dst, which must not be empty, with Truncate applied to each of its strings. It
// does not change the message, which may share memory with a node's state.
func AppendTruncated(dst []byte, message Message) []byte {
	if whole := message.AppendTo(dst); whole != nil {
		return whole
	}
	truncateAll(reflect.ValueOf(&message).Elem())
	return message.AppendTo(dst)
}

// truncateAll truncates the strings in v. It replaces each pointer and slice with a copy before it follows it.
func truncateAll(v reflect.Value) {
	switch kind := v.Kind(); {
	case !v.CanSet() || v.IsZero(): // only unknown tags, which are bytes, are in unexported fields
	case kind == reflect.String:
		v.SetString(Truncate(v.String()))
	case kind == reflect.Struct:
		for i := range v.NumField() {
			truncateAll(v.Field(i))
		}
	case kind == reflect.Interface || kind == reflect.Pointer:
		copied := reflect.New(v.Elem().Type())
		copied.Elem().Set(v.Elem())
		truncateAll(copied.Elem())
		if kind == reflect.Interface {
			copied = copied.Elem()
		}
		v.Set(copied)
	case kind == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		v.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
		for i := range v.Len() {
			truncateAll(v.Index(i))
		}
	}
}

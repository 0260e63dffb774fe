package records

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The formats in which records are written and read. Any other format is a percent layout of kgo's.
const (
	FormatText      = "text"  // a value a line, or key and value
	FormatJSON      = "json"  // a record a line, with all that it has
	FormatJSONLines = "jsonl" // another name for FormatJSON
	FormatRaw       = "raw"   // for input alone: the whole input is one value
)

// TextForm is how FormatText writes records.
type TextForm struct {
	Separator []byte // between key and value; nil: there are no keys
	Delimiter []byte // after a record; nil, for input alone: a line end, LF or CRLF
}

// Unescape reads the escapes that a shell leaves alone: \t, \n, \x1f and so on. Nothing stays nothing: nil.
func Unescape(text string) ([]byte, error) {
	if text == "" {
		return nil, nil
	}
	if !strings.Contains(text, `\`) {
		return []byte(text), nil
	}
	plain, err := strconv.Unquote(`"` + strings.ReplaceAll(text, `"`, `\"`) + `"`)
	if err != nil {
		return nil, fmt.Errorf("%q has an unknown escape", text)
	}
	return []byte(plain), nil
}

// ParseHeader reads KEY=VALUE or KEY:VALUE, whichever sign comes first; without one the value is null.
func ParseHeader(text string) (kgo.RecordHeader, error) {
	at := strings.IndexAny(text, "=:")
	if at < 0 {
		return kgo.RecordHeader{Key: text}, nil
	}
	if at == 0 {
		return kgo.RecordHeader{}, fmt.Errorf("header %q has no key: use KEY=VALUE", text)
	}
	return kgo.RecordHeader{Key: text[:at], Value: []byte(text[at+1:])}, nil
}

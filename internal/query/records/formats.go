package records

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The record formats. Any other value is a kgo percent layout.
const (
	FormatText      = "text"  // one value, or key and value, per line
	FormatJSON      = "json"  // one record per line, with all fields
	FormatJSONLines = "jsonl" // another name for FormatJSON
	FormatRaw       = "raw"   // input only: the whole input is one value
)

// TextForm holds the separators with which records are read and written in FormatText.
type TextForm struct {
	Separator []byte // between key and value; nil: there are no keys
	Delimiter []byte // follows each record; for input, nil means LF or CRLF
}

// Unescape decodes escapes such as \t, \n and \x1f. It returns nil for "".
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

// ParseHeader parses KEY=VALUE or KEY:VALUE, splitting at the first = or :. Text with neither is a key with a null
// value.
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

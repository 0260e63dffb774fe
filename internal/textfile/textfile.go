package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ErrNotUTF8 is the error for text that is not Valid. It completes a sentence such as "line 3 is".
var ErrNotUTF8 = errors.New("not UTF-8: save it as UTF-8")

// NewReader returns a reader that removes a byte order mark, and converts text with a UTF-16 mark to UTF-8. It returns
// nothing until in has three bytes or ends.
func NewReader(in io.Reader) io.Reader {
	return transform.NewReader(in, unicode.BOMOverride(transform.Nop))
}

// Decode is NewReader for a file that is in memory.
func Decode(data []byte) []byte {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), data) // no input makes it fail
	return text
}

// HasMark reports whether data begins with a UTF-8 or UTF-16 byte order mark.
func HasMark(data []byte) bool {
	return bytes.HasPrefix(data, []byte("\ufeff")) || bytes.HasPrefix(data, []byte("\xff\xfe")) ||
		bytes.HasPrefix(data, []byte("\xfe\xff"))
}

// Valid reports whether text is UTF-8 without zero bytes. Those are valid UTF-8, but ASCII text in UTF-16 has no other
// fault.
func Valid(text []byte) bool { return utf8.Valid(text) && bytes.IndexByte(text, 0) < 0 }

// Check returns an error that names the first line that is not Valid, without quoting it.
func Check(text []byte) error {
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if !Valid(line) {
			return fmt.Errorf("line %d is %w", number, ErrNotUTF8)
		}
	}
	return nil
}

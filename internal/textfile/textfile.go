package textfile

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
	"golang.org/x/text/transform"
)

// mark is a byte order mark and the encoding that it announces.
type mark struct {
	bytes    string
	encoding encoding.Encoding // nil: UTF-8
}

// marks returns the byte order marks, longest first, because the UTF-16LE mark is a prefix of the UTF-32LE mark.
func marks() []mark {
	return []mark{
		{"\xff\xfe\x00\x00", utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM)},
		{"\x00\x00\xfe\xff", utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM)},
		{"\xef\xbb\xbf", nil},
		{"\xff\xfe", unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)},
		{"\xfe\xff", unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)},
	}
}

const longestMark = 4

// Reader removes a byte order mark from its input, and converts text with a UTF-16 or UTF-32 mark to UTF-8. Input
// without a mark passes through unchanged.
type Reader struct {
	in   io.Reader
	text io.Reader // nil before the first Read
}

// NewReader returns a Reader for in. It reads lazily and never waits for more input than it needs, so it works for
// lines typed at a terminal.
func NewReader(in io.Reader) *Reader { return &Reader{in: in} }

// Read implements io.Reader.
func (r *Reader) Read(p []byte) (int, error) {
	if r.text == nil {
		r.text = decoded(r.in)
	}
	return r.text.Read(p)
}

// decoded checks in for a byte order mark. It returns a reader for the text after the mark, converted to UTF-8, or for
// the unchanged input if there is no mark.
func decoded(in io.Reader) io.Reader {
	head, err := make([]byte, 0, longestMark), error(nil)
	for err == nil && couldBeMark(head) {
		var n int
		n, err = in.Read(head[len(head):longestMark])
		head = head[:len(head)+n]
	}
	if err != nil {
		in = failed{err}
	}
	for _, mark := range marks() {
		if rest, ok := bytes.CutPrefix(head, []byte(mark.bytes)); ok {
			in = io.MultiReader(bytes.NewReader(rest), in)
			if mark.encoding != nil {
				in = transform.NewReader(in, mark.encoding.NewDecoder())
			}
			return in
		}
	}
	return io.MultiReader(bytes.NewReader(head), in)
}

// HasMark reports whether data begins with a UTF-8, UTF-16 or UTF-32 byte order mark.
func HasMark(data []byte) bool {
	return slices.ContainsFunc(marks(), func(mark mark) bool { return bytes.HasPrefix(data, []byte(mark.bytes)) })
}

// couldBeMark reports whether head is a proper prefix of a byte order mark, so that more input is needed to determine
// the encoding.
func couldBeMark(head []byte) bool {
	for _, mark := range marks() {
		if len(head) < len(mark.bytes) && strings.HasPrefix(mark.bytes, string(head)) {
			return true
		}
	}
	return false
}

// failed is a reader that always returns err.
type failed struct{ err error }

func (f failed) Read([]byte) (int, error) { return 0, f.err }

// NotUTF8 returns the index of the first byte that is invalid UTF-8, or -1.
func NotUTF8(text []byte) int {
	if utf8.Valid(text) {
		return -1
	}
	at := 0
	for {
		r, size := utf8.DecodeRune(text[at:])
		if r == utf8.RuneError && size <= 1 {
			return at
		}
		at += size
	}
}

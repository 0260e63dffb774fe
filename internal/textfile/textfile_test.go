package textfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"
	"golang.org/x/text/encoding/unicode"
)

// sample has characters of one to four bytes in UTF-8, and of one and two units in UTF-16.
const sample = "a=é\r\nb=€ 😀\n"

func utf16Of(t *testing.T, order binary.AppendByteOrder, text string) string {
	t.Helper()
	var encoded []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		encoded = order.AppendUint16(encoded, unit)
	}
	return string(encoded)
}

func TestAByteOrderMarkTellsTheEncodingAndIsNoContent(t *testing.T) {
	little, big := binary.LittleEndian, binary.BigEndian
	for _, test := range []struct{ name, in, want string }{
		{"UTF-8 without a mark", sample, sample},
		{"UTF-8", "\xef\xbb\xbf" + sample, sample},
		{"UTF-16, little-endian", utf16Of(t, little, "\ufeff"+sample), sample},
		{"UTF-16, big-endian", utf16Of(t, big, "\ufeff"+sample), sample},
		{"damage after a mark", "\xef\xbb\xbfa\xff", "a\xff"},
		{"half a unit of UTF-16", "\xff\xfea\x00b", "a\ufffd"},
		{"a mark alone", "\xff\xfe", ""},
		{"one character of UTF-16", "\xff\xfea\x00", "a"},
		{"only the first mark is none of the text", "\xef\xbb\xbf\xef\xbb\xbfa", "\ufeffa"},
		{"nothing", "", ""},
		{"half a mark", "\xef\xbb", "\xef\xbb"},
		{"Latin-1 as it is", "\xefa", "\xefa"},
		{"zero bytes as they are", "\x00\x00a", "\x00\x00a"},
	} {
		if got := Decode([]byte(test.in)); string(got) != test.want {
			t.Errorf("%s, in memory: %q, want %q", test.name, got, test.want)
		}
		for way, in := range map[string]io.Reader{
			"at once":        strings.NewReader(test.in),
			"byte by byte":   iotest.OneByteReader(strings.NewReader(test.in)),
			"data with EOF":  iotest.DataErrReader(strings.NewReader(test.in)),
			"in odd lengths": iotest.HalfReader(strings.NewReader(test.in)),
		} {
			if got, err := io.ReadAll(NewReader(in)); string(got) != test.want || err != nil {
				t.Errorf("%s, read %s: %q, error %v, want %q", test.name, way, got, err, test.want)
			}
		}
	}
}

func TestAFailureComesAfterWhatWasRead(t *testing.T) {
	for _, text := range []string{"", "abcdef", "\xef\xbb\xbfabc"} {
		in := io.MultiReader(strings.NewReader(text), iotest.ErrReader(io.ErrClosedPipe))
		got, err := io.ReadAll(NewReader(in))
		if want := strings.TrimPrefix(text, "\ufeff"); string(got) != want || !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("%q: read %q, error %v", text, got, err)
		}
	}
}

func TestCheckNamesTheFirstLineThatIsNotUTF8(t *testing.T) {
	for text, line := range map[string]int{
		"": 0, sample: 0, "a\ufffdb": 0, "caf\xe9": 1, "é\né\xe9\n\xff": 2, "a\xe2\x82": 1,
		utf16Of(t, binary.LittleEndian, "a\nb"): 1,
		"\xff\xfe\x00\x00a\x00\x00\x00":         1, // UTF-32
	} {
		err := Check(Decode([]byte(text)))
		if (err == nil) != (line == 0) || err != nil && !strings.HasPrefix(err.Error(), fmt.Sprintf("line %d ", line)) {
			t.Errorf("%q: %v, want line %d", text, err, line)
		}
	}
}

func TestEncodingsAreFoundByTheirCommonNames(t *testing.T) {
	for want, names := range map[encoding.Encoding]string{
		encoding.Nop:              "UTF-8,utf8,utf_8,ascii,US-ASCII",
		charmap.Windows1252:       "latin1,Latin-1,ISO 8859-1,iso8859_1,cp1252,Windows 1252",
		charmap.ISO8859_2:         "latin2,latin-2,iso-8859-2",
		charmap.ISO8859_15:        "latin9,iso-8859-15",
		charmap.ISO8859_16:        "iso885916",
		charmap.Macintosh:         "macroman,mac-roman,macintosh",
		charmap.CodePage850:       "cp850,IBM850,IBM Code Page 850",
		charmap.CodePage037:       "cp037",
		charmap.KOI8R:             "koi8r,KOI8-R",
		charmap.Windows874:        "cp874,tis-620",
		japanese.ShiftJIS:         "shift-jis,Shift_JIS,shiftjis,sjis,cp932,windows-932,windows-31j",
		japanese.EUCJP:            "euc-jp,euc_jp",
		simplifiedchinese.GBK:     "gbk,gb2312,gb-2312,cp936",
		simplifiedchinese.GB18030: "gb18030",
		traditionalchinese.Big5:   "big5,big-5,cp950",
		korean.EUCKR:              "euc-kr,euckr,cp949",

		unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM): "utf-16,utf16,UTF-16LE,utf_16_le",
		unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM):    "utf-16be,utf16be",

		nil: "x,utf-32,replacement,iso-2022-kr",
	} {
		for name := range strings.SplitSeq(names, ",") {
			if got, err := Encoding(name); got != want || (err != nil) != (want == nil) {
				t.Errorf("%s: %v, %v; want %v", name, got, err, want)
			}
		}
	}
}

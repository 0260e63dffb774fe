package textfile

import (
	"fmt"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"
	"golang.org/x/text/encoding/unicode"
)

// Encoding finds a character encoding by a common name. For UTF-8 and ASCII, it returns an encoding that changes no
// bytes.
func Encoding(name string) (encoding.Encoding, error) {
	short := strings.NewReplacer("-", "", "_", "", " ", "",
		"windows code page", "cp", "ibm code page", "cp", "windows", "cp", "ibm", "cp")
	wanted := short.Replace(strings.ToLower(name))
	utf16 := unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	if found, ok := map[string]encoding.Encoding{
		"utf8": encoding.Nop, "ascii": encoding.Nop,
		"utf16": utf16, "utf16le": utf16, "utf16be": unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM),
		// Files labelled Latin-1 are usually Windows-1252, with its euro sign and quotes.
		"latin1": charmap.Windows1252, "iso88591": charmap.Windows1252,
		"latin2": charmap.ISO8859_2, "latin9": charmap.ISO8859_15, "macroman": charmap.Macintosh,
		"shiftjis": japanese.ShiftJIS, "sjis": japanese.ShiftJIS, "cp932": japanese.ShiftJIS, "eucjp": japanese.EUCJP,
		"gbk": simplifiedchinese.GBK, "gb2312": simplifiedchinese.GBK, "cp936": simplifiedchinese.GBK,
		"gb18030": simplifiedchinese.GB18030, "big5": traditionalchinese.Big5, "cp950": traditionalchinese.Big5,
		"euckr": korean.EUCKR, "cp949": korean.EUCKR,
	}[wanted]; ok {
		return found, nil
	}
	for _, known := range charmap.All {
		if short.Replace(strings.ToLower(fmt.Sprint(known))) == wanted {
			return known, nil
		}
	}
	return nil, fmt.Errorf("unknown encoding %q: try utf-8, utf-16le, latin1, windows-1251, iso-8859-2, cp850, "+
		"macroman, shift-jis, gbk, big5 or euc-kr", name)
}

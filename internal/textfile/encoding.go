package textfile

import (
	"cmp"
	"fmt"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
)

// Encoding finds a character encoding by its name on the web, where Latin-1 means Windows-1252, or by another common
// name. For UTF-8 and ASCII, it returns encoding.Nop, so that invalid bytes are kept for the caller to reject.
func Encoding(name string) (encoding.Encoding, error) {
	short := strings.NewReplacer("-", "", "_", "", " ", "",
		"windows code page", "cp", "ibm code page", "cp", "windows", "cp", "ibm", "cp")
	wanted := short.Replace(strings.ToLower(name))
	alias := map[string]string{
		"ascii": "utf8", "usascii": "utf8", "utf16": "utf-16", "utf16le": "utf-16le", "utf16be": "utf-16be",
		"latin9": "l9", "macroman": "macintosh", "shiftjis": "sjis", "cp932": "sjis", "eucjp": "euc-jp",
		"cp936": "gbk", "cp950": "big5", "euckr": "euc-kr", "cp949": "euc-kr",
	}
	found, err := htmlindex.Get(cmp.Or(alias[wanted], wanted))
	if err != nil {
		found, err = htmlindex.Get(name)
	}
	switch {
	case found == unicode.UTF8:
		return encoding.Nop, nil
	case err == nil && found != encoding.Replacement:
		return found, nil
	}
	for _, known := range charmap.All { // the web lacks the code pages of DOS and mainframes
		if short.Replace(strings.ToLower(fmt.Sprint(known))) == wanted {
			return known, nil
		}
	}
	return nil, fmt.Errorf("unknown encoding %q: try utf-8, utf-16le, latin1, windows-1251, iso-8859-2, cp850, "+
		"macroman, shift-jis, gbk, big5 or euc-kr", name)
}

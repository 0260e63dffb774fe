package columns

import (
	"strings"

	"github.com/firnlog/firn/internal/jsonscan"
)

// AppendString appends UTF-8 text as a JSON string.
func AppendString(dst, text []byte) []byte {
	const hex = "0123456789abcdef"
	dst = append(dst, '"')
	for {
		plain := jsonscan.SkipPlain(text, 0)
		dst = append(dst, text[:plain]...)
		if plain == len(text) {
			return append(dst, '"')
		}
		c := text[plain]
		if short := strings.IndexByte("\"\\\n\r\t", c); short >= 0 {
			dst = append(dst, '\\', `"\nrt`[short])
		} else {
			dst = append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&0xf])
		}
		text = text[plain+1:]
	}
}

// CloseList appends the closing bracket to an unfinished JSON object or array, after removing any trailing comma.
func CloseList(dst []byte, bracket byte) []byte {
	if dst[len(dst)-1] == ',' {
		dst = dst[:len(dst)-1]
	}
	return append(dst, bracket)
}

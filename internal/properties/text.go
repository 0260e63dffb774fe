package properties

import (
	"bytes"
	"io"

	"github.com/firnlog/firn/internal/textfile"
)

// decodeText is a properties file in UTF-8, however an editor has saved it: a byte order mark tells the encoding and is
// no part of the text, zero bytes tell UTF-16 without one, and what is no UTF-8 is Latin-1, as Java reads these files.
func decodeText(data []byte) []byte {
	text := withoutMark(data)
	if zero := bytes.IndexByte(text, 0); zero >= 0 {
		mark := "\xfe\xff"
		if zero%2 == 1 { // names of settings are ASCII, of which each letter has a zero byte, the first or the second
			mark = "\xff\xfe"
		}
		text = withoutMark(append([]byte(mark), text...))
	}
	if textfile.NotUTF8(text) < 0 {
		return text
	}
	letters := make([]rune, len(text))
	for i, letter := range text {
		letters[i] = rune(letter)
	}
	return []byte(string(letters))
}

func withoutMark(data []byte) []byte {
	text, _ := io.ReadAll(textfile.NewReader(bytes.NewReader(data))) // what is in memory can be read
	return text
}

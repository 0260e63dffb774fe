package jsonscan

import (
	"bytes"
	"encoding/json"
)

// Unquote returns the content of a valid JSON string, and nil for any other value. The result aliases value unless that
// has escapes.
func Unquote(value []byte) []byte {
	if ByteAt(value, 0) != '"' {
		return nil
	}
	if bytes.IndexByte(value, '\\') < 0 {
		return value[1 : len(value)-1]
	}
	var text string
	_ = json.Unmarshal(value, &text) // it is valid
	return []byte(text)
}

package registry

import (
	"bytes"
	"encoding/json"
	"unicode/utf8"

	"github.com/firnlog/firn/internal/jsonscan"
)

// decode parses data into v, and reports whether it is valid. It unquotes the schema's text itself where it can,
// because encoding/json would spend most of the load time on that.
func (v *schemaValue) decode(data []byte) bool {
	if data = bytes.Trim(data, " \t\r\n"); jsonscan.ByteAt(data, 0) != '{' {
		return false
	}
	rest := append(make([]byte, 0, 160), '{')
	end := jsonscan.Members(data, func(name, value []byte) {
		if string(name) == `"schema"` {
			var simple bool
			if v.Text, simple = unquoteSimple(value); simple {
				return
			}
		}
		if len(rest) > 1 {
			rest = append(rest, ',')
		}
		rest = append(append(append(rest, name...), ':'), value...)
	})
	return end == len(data) && json.Unmarshal(append(rest, '}'), v) == nil
}

// unquoteSimple decodes a valid JSON value if it is a string that escapes only quotes, backslashes and newlines.
func unquoteSimple(value []byte) (string, bool) {
	if value[0] != '"' || !utf8.Valid(value) {
		return "", false
	}
	text := make([]byte, 0, 4096) // the constant capacity keeps the buffer on the stack
	for i := 1; i < len(value)-1; i++ {
		c := value[i]
		if c == '\\' {
			i++
			if c = value[i]; c == 'n' {
				c = '\n'
			} else if c != '"' && c != '\\' {
				return "", false
			}
		}
		text = append(text, c)
	}
	return string(text), true
}

package jsonscan

import "bytes"

// Indent indents valid JSON without changing numbers or strings. Unlike json.Indent, it stops once the output exceeds
// limit: the output for nested arrays grows quadratically with their depth.
func Indent(text []byte, limit int) []byte {
	var out []byte
	depth := 0
	newLine := func() { out = append(append(out, '\n'), bytes.Repeat([]byte("  "), depth)...) }
	for at := SkipSpace(text, 0); at < len(text) && len(out) <= limit; at = SkipSpace(text, at) {
		c := text[at]
		at++
		switch c {
		case '{', '[':
			out = append(out, c)
			if at = SkipSpace(text, at); text[at] == '}' || text[at] == ']' {
				out = append(out, text[at])
				at++
				continue
			}
			depth++
			newLine()
		case '}', ']':
			depth--
			newLine()
			out = append(out, c)
		case ',':
			out = append(out, c)
			newLine()
		case ':':
			out = append(out, ": "...)
		default:
			end := SkipValue(text, at-1)
			out, at = append(out, text[at-1:end]...), end
		}
	}
	return out
}

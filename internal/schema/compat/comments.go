package compat

import "strings"

// BlankComments replaces the // and /* */ comments in text with spaces, preserving line and column positions. It also
// returns the maximum nesting depth of {}, [] and <> outside strings.
func BlankComments(text string) (out []byte, nesting int) {
	out = []byte(text)
	var quote byte
	for i, depth := 0, 0; i < len(out); i++ {
		switch c := out[i]; {
		case quote != 0 && c == '\\':
			i++
		case quote != 0:
			if c == quote || c == '\n' {
				quote = 0
			}
		case c == '"' || c == '\'':
			quote = c
		case strings.IndexByte("{[<", c) >= 0:
			depth++
			nesting = max(nesting, depth)
		case strings.IndexByte("}]>", c) >= 0:
			depth--
		case c != '/':
		case strings.HasPrefix(text[i:], "//"):
			comment, _, _ := strings.Cut(text[i:], "\n")
			blank(out[i : i+len(comment)])
		case strings.HasPrefix(text[i:], "/*"):
			comment, _, closed := strings.Cut(text[i+2:], "*/")
			if !closed {
				return out, nesting // leave the unclosed comment for the parser to reject
			}
			blank(out[i : i+len(comment)+len("/**/")])
		}
	}
	return out, nesting
}

func blank(text []byte) {
	for i, c := range text {
		if c != '\n' {
			text[i] = ' '
		}
	}
}

package records

import (
	"fmt"

	"github.com/firnlog/firn/internal/jsonscan"
)

// MaxHeaders limits the headers of a record that is read from a file. In memory, each takes many times its text.
const MaxHeaders = 1 << 16

// ErrManyHeaders reports a record beyond MaxHeaders.
var ErrManyHeaders = fmt.Errorf("it has more than %d headers: remove some, or move them into the value", MaxHeaders)

// HasManyHeaders reports, without allocating, whether JSON has more than MaxHeaders headers. Each is a member of an
// object, or perHeader elements of an array.
func HasManyHeaders(text []byte, perHeader int) bool {
	count := 0
	switch {
	case len(text) <= MaxHeaders:
	case text[0] == '{':
		jsonscan.Members(text, func(_, _ []byte) { count++ })
	case text[0] == '[':
		for at := 0; count <= MaxHeaders*perHeader && (at == 0 || jsonscan.ByteAt(text, at) == ','); count++ {
			at = jsonscan.SkipSpace(text, jsonscan.SkipValue(text, jsonscan.SkipSpace(text, at+1)))
		}
		return count > MaxHeaders*perHeader
	}
	return count > MaxHeaders
}

package format

import (
	"strings"

	"github.com/firnlog/firn/internal/schema/compat"
	"github.com/firnlog/firn/internal/schema/protoschema"
)

// The weights in this file are measured memory costs in bytes. Fuzz tests compare the resulting estimates with what the
// parsers allocate.
const (
	fileMemory, byteMemory = 8 << 10, 8
	// descriptorByteMemory is the extra memory per input byte of a base64 FileDescriptorProto, which is printed as text
	// and then parsed.
	descriptorByteMemory = 150
	// nameCopies is the number of copies of its namespace that each schema element may hold. maxScope is an upper bound on
	// the namespace length that the parsers accept.
	nameCopies, maxScope = 3, 1536
	// patternMemory and claimMemory are the most memory that a JSON Schema compatibility check uses for compiled
	// patterns, and for cached results.
	patternMemory, claimMemory = 12 << 20, 12 << 20
)

// Memory estimates the peak memory of parsing a schema with its references, without parsing it.
func Memory(kind, text string, references []Reference) int64 {
	size := textMemory(kind, text)
	for _, reference := range references {
		size += textMemory(kind, reference.Text)
	}
	return size
}

// CheckMemory estimates the memory that Check needs in addition to the parsed schemas. Call it for both schemas, and
// use the larger result.
func CheckMemory(kind, text string, references []Reference) int64 {
	if kind != JSON {
		return 0
	}
	size, patterns := int64(0), int64(0)
	for _, file := range append([]Reference{{Text: text}}, references...) {
		size += int64(len(file.Text))
		if strings.Contains(file.Text, `"pattern`) || strings.Contains(file.Text, `\u00`) {
			patterns = patternMemory
		}
	}
	return patterns + min(size*size, claimMemory) // in the worst case, every pair of subschemas is compared
}

func textMemory(kind, text string) int64 {
	size := fileMemory + byteMemory*int64(len(text))
	if kind == Protobuf && protoschema.IsDescriptor(text) {
		return size + descriptorByteMemory*int64(len(text))
	}
	plain, _ := compat.BlankComments(text)
	if kind == Protobuf {
		return size + protobufMemory(plain)
	}
	n, scope := countJSON(plain)
	if kind == JSON {
		return size + 700*n['{'] + 600*n['['] + 250*n[':'] + 100*n[','] + 600*(n['e']+n['E']) + nameCopies*scope*n['{']
	}
	values := max(n['"']-n[':'], 0)
	return size + 1200*n['{'] + 200*n['['] + 500*n[':'] + 100*n[','] + (100+nameCopies*scope)*values
}

// countJSON counts how often each byte occurs outside strings, with one '"' for each string. It also returns the length
// of the longest value that may be a namespace or a base URI.
func countJSON(text []byte) (counts [256]int64, scope int64) {
	isScope := false
	for i := 0; i < len(text); i++ {
		counts[text[i]]++
		if text[i] != '"' {
			isScope = isScope && (text[i] == ':' || text[i] <= ' ')
			continue
		}
		end, escaped := stringEnd(text, i)
		if isScope {
			scope = max(scope, int64(end-i))
		}
		switch string(text[i+1 : end]) {
		case "name", "namespace", "id", "$id":
			isScope = true
		default:
			isScope = escaped
		}
		i = end
	}
	return counts, min(scope, maxScope)
}

// stringEnd returns the index of the quote that closes the string at start, or of the end of the line if the string is
// unclosed. escaped is true if the string contains a backslash.
func stringEnd(text []byte, start int) (end int, escaped bool) {
	for end = start + 1; end < len(text) && text[end] != text[start] && text[end] != '\n'; end++ {
		if text[end] == '\\' {
			end, escaped = end+1, true
		}
	}
	return min(end, len(text)), escaped
}

func protobufMemory(text []byte) int64 {
	var n [256]int64
	var tokens, word, longest, depth, deepest int64
	for i := 0; i < len(text); i++ {
		c := text[i]
		n[c]++
		if c == '_' || c == '.' || c >= '0' && c <= '9' || c|' ' >= 'a' && c|' ' <= 'z' {
			word++
			if word == 1 {
				tokens++
			}
			longest = max(longest, word)
			continue
		}
		word = 0
		if c > ' ' {
			tokens++
		}
		switch c {
		case '"', '\'':
			i, _ = stringEnd(text, i)
		case '{':
			depth++
			deepest = max(deepest, depth)
		case '}':
			depth--
		}
	}
	elements, scope := n[';']+n['{']+3*n['<'], min(longest*(1+deepest), maxScope)
	return 220*(tokens+2*n['.']) + 1000*(n['{']+n['(']+n[',']) + 2400*(n[':']+n['<']) + nameCopies*scope*elements
}

package schema

import "bytes"

// Mark says what JSON cannot say about a string or a member's name in the JSON of Frame.Typed. A marked string starts
// with markByte and its Mark. Decoded text is valid UTF-8, so neither markByte nor FormerName occurs elsewhere.
type Mark byte

// The marks of values.
const (
	MarkDuration Mark = 'd' // such as 1.5s
	MarkDecimal  Mark = 'n' // the digits of a decimal that has no fraction, or more digits than a double
	MarkLatin1   Mark = 'l' // bytes, one character for each
	MarkBase64   Mark = 'b' // bytes in base64
)

// The marks of a field's name.
const (
	MarkField Mark = 'f'
	MarkUnset Mark = 'u' // a Protobuf field that the message does not have; its value is the default
)

const (
	markByte = 0xff
	// FormerName precedes each former name of a field, after its marked name.
	FormerName = 0xfe
)

// CutMark returns the mark and the content of a marked string, still with its escapes. It returns 0 for other values.
func CutMark(value []byte) (mark Mark, content []byte) {
	if len(value) < len(`"FM"`) || value[1] != markByte || value[0] != '"' {
		return 0, nil
	}
	return Mark(value[2]), value[3 : len(value)-1]
}

// WithoutMarks converts a marked value to standard JSON. The result may alias value.
func WithoutMarks(value []byte) []byte {
	var plain []byte
	for {
		at := bytes.IndexByte(value, markByte)
		if at < 0 && plain == nil {
			return value
		} else if at < 0 {
			return append(plain, value...)
		}
		mark := Mark(value[at+1])
		plain, value = append(plain, value[:at]...), value[at+2:]
		end := bytes.IndexByte(value, '"') // names and digits have no escapes
		if mark == MarkDecimal {
			plain, value = append(plain[:len(plain)-1], value[:end]...), value[end+1:]
		} else if former := bytes.IndexByte(value[:end], FormerName); former >= 0 {
			plain, value = append(plain, value[:former]...), value[end:]
		}
	}
}

// appendMarked appends a marked string that needs no escapes.
func appendMarked[Text string | []byte](dst []byte, mark Mark, text Text) []byte {
	return append(append(append(dst, '"', markByte, byte(mark)), text...), '"')
}

// appendName appends the name of a field and a colon. It marks the name if mark is not 0 or there are former names,
// unless a name needs escapes, which no valid schema has.
func appendName(dst []byte, mark Mark, name string, former ...string) []byte {
	quoted := appendText(nil, name)
	if bytes.ContainsRune(quoted, '\\') || mark == 0 && len(former) == 0 {
		return append(append(dst, quoted...), ':')
	}
	names := quoted[1 : len(quoted)-1]
	for _, other := range former {
		if len(appendText(nil, other)) == len(other)+len(`""`) {
			names = append(append(names, FormerName), other...)
		}
	}
	return append(appendMarked(dst, max(mark, MarkField), names), ':')
}

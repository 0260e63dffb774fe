package term

import (
	"bytes"
	"encoding/base64"
	"unicode/utf8"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/schema"
)

// walker visits the values at a path in valid JSON.
type walker struct {
	visit  func(Value)
	result Result
	marked bool  // as in schema.Decoded
	sought Doubt // the doubtful values to visit

	names     [][]byte // quoted; the members that lead to the current place
	canonical []byte
	unescaped []byte
	data      []byte                // the content of a field of bytes, or the digits of a decimal
	texts     [maxTextLevels][]byte // the JSON that texts on the way hold
}

// place is where a walk is.
type place struct {
	term  int
	path  []string // what remains of the field's path
	doubt Doubt
	// depth counts the objects that were entered beside the path, and texts the texts.
	depth, texts int
}

func (w *walker) walk(at place, text []byte) {
	switch {
	case text[0] == '[': // nested lists are flattened in the same loop, which keeps the time linear
		for i := 0; i < len(text); i++ {
			if c := text[i]; c != '[' && c != ']' && c != ',' && !jsonscan.IsSpace(c) {
				end := jsonscan.SkipValue(text, i)
				w.walk(at, text[i:end])
				i = end - 1
			}
		}
		w.note(at, List, 0)
	case text[0] == '{' && len(at.path) == 0:
		w.note(at, 0, Object)
		w.searchObject(at, text)
	case text[0] == '{':
		w.step(at, text)
	case len(at.path) == 0:
		w.leaf(at, text)
	case text[0] == '"':
		w.searchText(at, text)
	}
}

// note adds to what the Result says about a field's own values.
func (w *walker) note(at place, kind, traits Traits) {
	if at.doubt == 0 {
		w.result.Kinds[at.term] |= kind
		w.result.Traits[at.term] |= traits
	}
}

// step follows the next name of the path in an object.
func (w *walker) step(at place, object []byte) {
	next := at
	next.path = at.path[1:]
	var wrapperName, wrapper []byte
	members, found, isPayload := 0, false, false
	jsonscan.Members(object, func(quoted, value []byte) {
		members++
		switch name := w.nameOf(quoted); {
		case string(name) == at.path[0]:
			found = true
			w.enter(next, quoted, value)
		case members == 1 || string(name) == schema.ConnectPayload:
			wrapperName, wrapper, isPayload = quoted, value, string(name) == schema.ConnectPayload
		}
	})
	if !found && (members == 1 || isPayload) && w.descend(&at, BehindWrapper) {
		w.name(at, wrapperName)
		w.enter(at, wrapperName, wrapper)
	}
}

// enter walks the value of a member.
func (w *walker) enter(at place, quoted, value []byte) {
	if mark, _ := w.cutMark(quoted); mark == schema.MarkUnset {
		if w.sought&AsDefault == 0 {
			return
		}
		at.doubt |= AsDefault
	}
	w.names = append(w.names, quoted)
	w.walk(at, value)
	w.names = w.names[:len(w.names)-1]
}

func (w *walker) leaf(at place, leaf []byte) {
	switch mark, content := w.cutMark(leaf); {
	case leaf[0] == 'n':
		w.note(at, Null, 0)
	case leaf[0] == 't' || leaf[0] == 'f':
		w.emit(at, Boolean, leaf)
	case leaf[0] != '"':
		w.number(at, leaf)
	case mark == schema.MarkDecimal:
		w.number(at, content)
	case mark == schema.MarkDuration:
		w.emit(at, Text, content)
	case mark == schema.MarkBase64:
		w.data, _ = base64.StdEncoding.AppendDecode(w.data[:0], content) // it is valid
		w.bytes(at, w.data)
	case mark == schema.MarkLatin1:
		w.data = w.data[:0]
		for _, char := range string(w.unescape(content)) {
			w.data = append(w.data, byte(char))
		}
		w.bytes(at, w.data)
	default:
		text := w.unescape(leaf[1 : len(leaf)-1])
		w.text(at, text)
		w.searchBase64(at, text, 0)
		w.searchText(at, leaf)
	}
}

// emit visits a value that is canonical as it is.
func (w *walker) emit(at place, kind Traits, canonical []byte) {
	w.note(at, kind, 0)
	w.visit(Value{Term: at.term, Bytes: canonical, Doubt: at.doubt, walker: w})
}

func (w *walker) number(at place, number []byte) {
	var traits Traits
	w.canonical, traits = appendNumber(w.canonical[:0], number)
	w.note(at, 0, traits)
	w.emit(at, Number, w.canonical)
}

func (w *walker) text(at place, text []byte) {
	var traits Traits
	w.canonical, traits = appendText(w.canonical[:0], text)
	w.note(at, Text, traits)
	w.visit(Value{Term: at.term, Bytes: w.canonical, Text: text, Doubt: at.doubt, walker: w})
}

func (w *walker) bytes(at place, data []byte) {
	for _, spelling := range SpellingsOf(data) {
		w.text(at, spelling)
	}
}

// SpellingsOf returns the texts that are equal to bytes: the bytes themselves, and what `firn consume` prints for them,
// which is base64 for Protobuf and Latin-1 for Avro.
func SpellingsOf(data []byte) [3][]byte {
	latin1 := make([]byte, 0, len(data))
	for _, b := range data {
		latin1 = utf8.AppendRune(latin1, rune(b))
	}
	return [...][]byte{data, base64.StdEncoding.AppendEncode(nil, data), latin1}
}

func (w *walker) cutMark(value []byte) (mark schema.Mark, content []byte) {
	if !w.marked {
		return 0, nil
	}
	return schema.CutMark(value)
}

// nameOf returns the name of a member, which is valid until the next call of unescape.
func (w *walker) nameOf(quoted []byte) []byte {
	mark, names := w.cutMark(quoted)
	if mark == 0 {
		return w.unescape(quoted[1 : len(quoted)-1])
	}
	name, _, _ := bytes.Cut(names, []byte{schema.FormerName})
	return name
}

// unescape converts the content of a JSON string. The result is valid until the next call.
func (w *walker) unescape(content []byte) []byte {
	if bytes.IndexByte(content, '\\') < 0 {
		return content
	}
	w.unescaped = appendUnescaped(w.unescaped[:0], content)
	return w.unescaped
}

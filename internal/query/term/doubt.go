package term

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"strconv"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/logical"
)

// Producers do not always write an id as the plain value of its field. An erasure must neither overlook such a record,
// nor take it for granted, so a Reader can also visit the values that a field may have. For the field customer.id, each
// of these has the doubtful value 7.

// Doubt is a set of reasons why a value may not be that of its field.
type Doubt byte

// The reasons for a Doubt.
const (
	InObject      Doubt = 1 << iota // {"customer":{"id":{"long":7}}}, as in Avro's JSON and MongoDB's
	AsName                          // {"customer":{"id":{"7":true}}}; it is sought with InObject and BehindWrapper
	BehindWrapper                   // {"customer":{"shop.Customer":{"id":7}}}, or within a member named payload
	InText                          // {"customer":"{\"id\":7}"}
	InBase64                        // {"customer":{"id":"Bw=="}}, a decimal of Kafka Connect without its schema
	AsDefault                       // a Protobuf message that lacks the field, if its default is 7

	AllDoubts = InObject | BehindWrapper | InText | InBase64 | AsDefault
)

const (
	// maxDepth limits the objects and texts that a search for doubts enters, since each is scanned again.
	maxDepth = 32
	// maxTextLevels limits the texts within texts, since each is copied.
	maxTextLevels = 3
	// maxDecimalText is the length of the base64 of a decimal with 38 digits.
	maxDecimalText = 24
)

var errTooDeep = fmt.Errorf("a field has more than %d levels of objects, or %d of JSON within text", maxDepth,
	maxTextLevels)

// descend moves a place beside its path, and reports whether the walk continues there.
func (w *walker) descend(at *place, doubt Doubt) bool {
	if w.sought&doubt == 0 {
		return false
	}
	at.doubt |= doubt
	at.depth++
	if doubt == InText {
		at.texts++
	}
	if at.depth > maxDepth || at.texts > maxTextLevels {
		w.result.Undecodable = errTooDeep
		return false
	}
	return true
}

// searchObject visits all names and values in an object that is at the end of the path.
func (w *walker) searchObject(at place, object []byte) {
	if !w.descend(&at, InObject) || w.searchScaled(at, object) {
		return
	}
	jsonscan.Members(object, func(quoted, value []byte) {
		w.name(at, quoted)
		if mark, _ := w.cutMark(quoted); mark != schema.MarkUnset {
			w.enter(at, quoted, value)
		}
	})
}

// searchScaled reports whether an object is Debezium's decimal with a scale of its own, and visits its number.
func (w *walker) searchScaled(at place, object []byte) bool {
	const longest = 128 // with white space
	if w.sought&InBase64 == 0 || len(object) > longest {
		return false
	}
	members := 0
	jsonscan.Members(object, func(_, _ []byte) { members++ })
	scale, err := strconv.ParseInt(string(jsonscan.Member(object, "scale")), 10, 8)
	return members == 2 && err == nil && w.searchBase64(at, jsonscan.Unquote(jsonscan.Member(object, "value")), int(scale))
}

// name visits the name of a member beside the path. Since that precedes its value, Explain shows no listed name.
func (w *walker) name(at place, quoted []byte) {
	at.doubt |= AsName
	w.text(at, w.nameOf(quoted))
}

// searchText continues the walk within a string, if that holds an object, a list or another string in JSON.
func (w *walker) searchText(at place, quoted []byte) {
	content := bytes.TrimLeft(quoted[1:len(quoted)-1], " ")
	if first := jsonscan.ByteAt(content, 0); first != '{' && first != '[' && first != '\\' || !w.descend(&at, InText) {
		return
	}
	buffer := &w.texts[at.texts-1]
	*buffer = appendUnescaped((*buffer)[:0], content)
	if text := bytes.TrimSpace(*buffer); jsonscan.Valid(text) {
		w.walk(at, text)
	}
}

// searchBase64 visits the decimal for which Kafka Connect would write a text, and reports whether there is one.
func (w *walker) searchBase64(at place, text []byte, scale int) bool {
	if w.sought&InBase64 == 0 || len(text) == 0 || len(text)%4 != 0 || len(text) > maxDecimalText {
		return false
	}
	var buffer [maxDecimalText]byte
	unscaled, err := base64.StdEncoding.AppendDecode(buffer[:0], text)
	if err != nil || len(unscaled) == 0 || len(unscaled) > 1 && int8(unscaled[0]) == int8(unscaled[1])>>7 {
		return false // Connect writes no needless sign byte
	}
	at.doubt |= InBase64
	w.data = logical.AppendDecimal(w.data[:0], unscaled, scale)
	w.number(at, w.data)
	return true
}

// Explain says where a doubtful value of a field is, given that an erasure lists it. It never quotes the value,
// provided that it is the first listed one of its record.
func (v Value) Explain(field Term) string {
	name := field.Field()
	switch {
	case v.Doubt&AsDefault != 0:
		return "it lacks " + name + ", whose default is a listed value"
	case v.Doubt&InText != 0:
		return "it has a listed value of " + name + " in JSON within a text"
	case v.Doubt&InBase64 != 0:
		return name + " may be a listed number in base64, as Kafka Connect writes decimals"
	case v.Doubt&AsName != 0:
		return "it has a listed value as a name in an object, in or around " + name
	}
	var found Term
	for _, quoted := range v.walker.names {
		if mark, _ := v.walker.cutMark(quoted); mark != 0 {
			quoted = schema.WithoutMarks(quoted)
		}
		found.Path = append(found.Path, string(jsonscan.Unquote(quoted)))
	}
	return "it has a listed value in " + found.Field() + ", which --field can name"
}

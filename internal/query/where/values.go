package where

import (
	"bytes"
	"encoding/base64"
	"math"
	"slices"
	"strconv"
	"time"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"

	"github.com/firnlog/firn/internal/jsonscan"
	terms "github.com/firnlog/firn/internal/query/term"
	"github.com/firnlog/firn/internal/schema"
)

// jsonParser converts a valid JSON value of a document in one pass. It stops when a limit is exceeded.
type jsonParser struct {
	*Evaluator
	of  *document
	raw []byte
	at  int
}

func (p *jsonParser) value() ref.Val {
	if !p.spend(1, valueBytes) {
		return types.NullValue
	}
	switch p.raw[p.at] {
	case '[':
		var items []ref.Val
		for p.next(']') {
			items = append(items, p.value())
		}
		return newList(items)
	case '{':
		return p.object()
	}
	switch leaf := p.leaf(); leaf[0] {
	case '"':
		if mark, content := p.of.cutMark(leaf); mark != 0 {
			return p.markedValue(mark, content, leaf)
		}
		return p.text(jsonscan.Unquote(leaf))
	case 't', 'f':
		return types.Bool(leaf[0] == 't')
	case 'n':
		return types.NullValue
	default:
		return p.number(leaf)
	}
}

// next moves to the next item of a list or object and returns true, or moves past its end.
func (p *jsonParser) next(end byte) bool {
	if p.fatal != nil {
		return false
	}
	if p.at = jsonscan.SkipSpace(p.raw, p.at); p.raw[p.at] != end { // the opening bracket, or a comma
		if p.at = jsonscan.SkipSpace(p.raw, p.at+1); p.raw[p.at] != end {
			return true
		}
	}
	p.at++
	return false
}

func (p *jsonParser) leaf() []byte {
	start := p.at
	p.at = jsonscan.SkipValue(p.raw, start)
	p.spend(int64(p.at-start)/bytesPerStep, 0)
	return p.raw[start:p.at]
}

func (p *jsonParser) object() ref.Val {
	p.spend(0, objectBytes)
	fields := map[ref.Val]ref.Val{}
	var marked map[ref.Val]markedField
	for p.next('}') && p.spend(1, valueBytes) {
		mark, name, former := p.of.cutName(p.leaf())
		p.at = jsonscan.SkipSpace(p.raw, jsonscan.SkipSpace(p.raw, p.at)+1)
		key, value := p.text(name), p.value()
		fields[key] = value
		if mark == 0 {
			continue
		}
		if marked == nil {
			marked = map[ref.Val]markedField{}
			p.spend(0, objectBytes)
		}
		for more := true; more && p.spend(1, valueBytes); key = p.text(name) {
			marked[key], more = markedField{value, mark == schema.MarkUnset}, len(former) > 0
			name, former, _ = bytes.Cut(former, []byte{schema.FormerName})
		}
	}
	plain := types.NewRefValMap(types.DefaultTypeAdapter, fields)
	if marked == nil {
		return plain
	}
	return &markedObject{plain, marked, p.of.unresolved}
}

// number pays for the long division that a double at the end of its range needs.
func (p *jsonParser) number(raw []byte) ref.Val {
	const smallestNormal = 0x1p-1022
	value := parseNumber(raw)
	n, isDouble := value.(types.Double)
	if size := math.Abs(float64(n)); isDouble && (math.IsInf(size, 0) || size < smallestNormal && !isZero(raw)) {
		p.spend(slowParseSteps, 0)
	}
	return value
}

func isZero(number []byte) bool { return len(bytes.Trim(number, "-0.")) == 0 }

// parseNumber keeps integers exact if they fit into 64 bits.
func parseNumber(raw []byte) ref.Val {
	if !bytes.ContainsAny(raw, ".eE") {
		if n, err := strconv.ParseInt(string(raw), 10, 64); err == nil {
			return types.Int(n)
		}
		if n, err := strconv.ParseUint(string(raw), 10, 64); err == nil {
			return types.Uint(n)
		}
	}
	n, _ := strconv.ParseFloat(string(raw), 64) // beyond the range of a double, it is infinite
	return types.Double(n)
}

// withoutExponent makes string() spell a double as JSON does. CEL turns the decimal 1234567 into 1.234567e+06.
func withoutExponent(standard function) function {
	return func(a, b ref.Val) ref.Val {
		if n, isDouble := a.(types.Double); isDouble && 1e-6 <= math.Abs(float64(n)) && math.Abs(float64(n)) < 1e21 {
			return types.String(strconv.FormatFloat(float64(n), 'f', -1, 64))
		}
		return standard(a, b)
	}
}

func (p *jsonParser) markedValue(mark schema.Mark, content, quoted []byte) ref.Val {
	p.spend(0, int64(len(content)))
	switch mark {
	case schema.MarkDecimal:
		const exact = 1 << 53 // a larger number is probably an id, which a double would round
		if whole, fraction, _ := bytes.Cut(content, []byte(".")); len(bytes.Trim(fraction, "0")) == 0 {
			content = whole
		}
		if n, err := strconv.ParseInt(string(content), 10, 64); err == nil && -exact <= n && n <= exact {
			return types.Double(n)
		}
		return p.number(content)
	case schema.MarkDuration:
		if duration, err := time.ParseDuration(string(content)); err == nil {
			return types.Duration{Duration: duration}
		}
		return p.fail(undecodableError{errLongDuration})
	case schema.MarkBase64:
		data, _ := base64.StdEncoding.AppendDecode(nil, content) // it is valid
		return types.Bytes(data)
	default:
		return types.Bytes(latin1(string(jsonscan.Unquote(schema.WithoutMarks(quoted)))))
	}
}

// latin1 returns a byte for each character.
func latin1(text string) []byte {
	data := make([]byte, 0, len(text))
	for _, char := range text {
		data = append(data, byte(char))
	}
	return data
}

// spellings returns the texts that are equal to bytes.
func (e *Evaluator) spellings(data types.Bytes) [3]ref.Val {
	e.spend(buildSteps+int64(len(data))/4, 0)
	all := terms.SpellingsOf(data)
	return [...]ref.Val{types.String(all[0]), types.String(all[1]), types.String(all[2])}
}

// asTypeOf converts text that is compared with a duration or with bytes.
func (e *Evaluator) asTypeOf(value, other ref.Val) ref.Val {
	text, isText := value.(types.String)
	if !isText {
		return value
	}
	switch other := other.(type) {
	case types.Duration:
		if len(text) <= maxParsedBytes && e.spend(buildSteps+int64(len(text)), 0) {
			if duration, err := time.ParseDuration(string(text)); err == nil {
				return types.Duration{Duration: duration}
			}
		}
	case types.Bytes:
		if len(text) > len(other) { // otherwise only the UTF-8 can be equal
			if all := e.spellings(other); slices.Contains(all[:], value) {
				return other
			}
		}
		return types.Bytes(text)
	}
	return value
}

// markedObject is a record or message whose fields have former names, or are not set.
type markedObject struct {
	traits.Mapper
	marked     map[ref.Val]markedField // by all their names
	unresolved error                   // as in document
}

type markedField struct {
	value ref.Val
	unset bool
}

// Find implements traits.Mapper.
func (o *markedObject) Find(key ref.Val) (ref.Val, bool) {
	if field, found := markedIn(o, key); found {
		return field.value, true
	}
	return o.Mapper.Find(key)
}

// markedIn returns a field of a markedObject by any of its names.
func markedIn(from, key ref.Val) (field markedField, found bool) {
	if object, isMarked := from.(*markedObject); isMarked && key.Type() == types.StringType {
		field, found = object.marked[key]
	}
	return field, found
}

// absent returns the value of a field that a list or object lacks.
func (e *Evaluator) absent(from ref.Val) ref.Val {
	if object, isMarked := from.(*markedObject); isMarked && object.unresolved != nil {
		return e.fail(object.unresolved)
	}
	return types.NullValue
}

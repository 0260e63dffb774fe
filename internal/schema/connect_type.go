package schema

import (
	"bytes"
	"encoding/base64"
	"math"
	"strconv"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/schema/logical"
)

// maxDoubleBytes is the length of a number with 17 digits and a decimal point. Older JDKs write some doubles with 18
// digits, which a table would reject.
const maxDoubleBytes = 18

// maxKeyGrowth limits the bytes that the conversion may add to the key of a map. A key that is itself a map would
// otherwise double its escapes at each level.
const maxKeyGrowth = 1 << 10

// ConnectType says what the JSON of a Kafka Connect type means. Filters, indexes, erasures and tables all convert with
// it. A nil *ConnectType leaves values as they are.
type ConnectType struct {
	Type    string // as in a Connect schema, such as struct or bytes
	Logical logical.Type
	Fields  map[string]*ConnectType // of a struct; those that need no conversion are left out
	Keys    *ConnectType            // of a map
	Items   *ConnectType            // of an array, or the values of a map
}

// AddField adds a field to a struct.
func (t *ConnectType) AddField(name string, field *ConnectType) {
	if field == nil {
		return
	}
	if t.Fields == nil {
		t.Fields = map[string]*ConnectType{}
	}
	t.Fields[name] = field
}

// IfConverts returns t, or nil if its values need no conversion.
func (t *ConnectType) IfConverts() *ConnectType {
	switch {
	case t.Logical.Kind != "", t.Fields != nil, t.Items != nil:
	case t.Type == "map", t.Type == "bytes", t.Type == "double", t.Type == "float64":
	default:
		return nil
	}
	return t
}

// AppendText appends a valid JSON value with its dates, times and decimals as text, which is how tables read them. A
// value that contradicts its type is appended unchanged.
func (t *ConnectType) AppendText(dst, value []byte) []byte {
	c := connectConversion{json: dst, limit: math.MaxInt}
	c.value(t, value)
	return c.json
}

// connectConversion holds the state of converting one value. It stops once the JSON exceeds the limit.
type connectConversion struct {
	json  []byte
	limit int
	typed bool // whether decimals and bytes are as in Frame.Typed
}

func (c *connectConversion) value(t *ConnectType, value []byte) {
	switch {
	case len(c.json) > c.limit:
	case t == nil:
		c.json = append(c.json, value...)
	case t.Logical.Kind != "":
		c.logical(t.Logical, value)
	case value[0] == '{' && (t.Type == "struct" || t.Type == "map"):
		c.object(t, value)
	case value[0] == '[' && t.Type == "array":
		c.json = append(c.json, '[')
		eachItem(value, func(item []byte) {
			c.value(t.Items, item)
			c.json = append(c.json, ',')
		})
		c.close(']')
	case value[0] == '[' && t.Type == "map":
		c.pairs(t, value)
	default:
		c.scalar(t, value)
	}
}

// close ends a list or an object, each of whose items is followed by a comma.
func (c *connectConversion) close(bracket byte) {
	c.json = append(bytes.TrimSuffix(c.json, []byte(",")), bracket)
}

func (c *connectConversion) object(t *ConnectType, value []byte) {
	c.json = append(c.json, '{')
	jsonscan.Members(value, func(name, value []byte) {
		child := t.Items
		if t.Type == "struct" {
			child = t.Fields[string(jsonscan.Unquote(name))]
		}
		c.json = append(append(c.json, name...), ':')
		c.value(child, value)
		c.json = append(c.json, ',')
	})
	c.close('}')
}

// pairs converts a list of [key, value], Connect's encoding of a map whose keys are not strings, to an object. A
// malformed list, or one whose key grows too much, is appended unchanged.
func (c *connectConversion) pairs(t *ConnectType, value []byte) {
	start, valid := len(c.json), true
	c.json = append(c.json, '{')
	eachItem(value, func(item []byte) {
		var pair [2][]byte
		count := 0
		eachItem(item, func(part []byte) {
			pair[min(count, 1)] = part
			count++
		})
		valid = valid && count == len(pair)
		if !valid || len(c.json) > c.limit {
			return
		}
		key := connectConversion{limit: len(pair[0]) + maxKeyGrowth}
		key.value(t.Keys, pair[0])
		if len(key.json) > key.limit {
			valid = false
			return
		}
		if key.json[0] != '"' {
			key.json = appendText(nil, string(key.json))
		}
		c.json = append(append(c.json, key.json...), ':')
		c.value(t.Items, pair[1])
		c.json = append(c.json, ',')
	})
	c.close('}')
	if !valid {
		c.json = append(c.json[:start], value...)
	}
}

func (c *connectConversion) scalar(t *ConnectType, value []byte) {
	if (t.Type == "double" || t.Type == "float64") && len(value) > maxDoubleBytes {
		if number, err := strconv.ParseFloat(string(value), 64); err == nil {
			c.json = strconv.AppendFloat(c.json, number, 'e', -1, 64)
			return
		}
	}
	if t.Type == "bytes" && c.typed && value[0] == '"' {
		text := jsonscan.Unquote(value)
		if data, err := base64.StdEncoding.AppendDecode(nil, text); err == nil {
			c.json = appendMarked(c.json, MarkBase64, base64.StdEncoding.AppendEncode(nil, data))
			return
		}
	}
	c.json = append(c.json, value...)
}

func (c *connectConversion) logical(t logical.Type, value []byte) {
	switch {
	case t.Kind == logical.Decimal:
		if c.decimal(value, int64(t.Scale)) {
			return
		}
	case t.Kind == logical.VariableDecimal:
		scale, err := strconv.ParseInt(string(jsonscan.Member(value, "scale")), 10, 32)
		if err == nil && c.decimal(jsonscan.Member(value, "value"), scale) {
			return
		}
	case t.Unit != 0:
		if count, err := strconv.ParseInt(string(value), 10, 64); err == nil {
			c.json = logical.AppendTime(c.json, t.Kind, count, t.Unit)
			return
		}
	case t.EndsInZ():
		if text, found := bytes.CutSuffix(value, []byte(`Z"`)); found {
			c.json = append(append(c.json, text...), '"')
			return
		}
	}
	c.json = append(c.json, value...)
}

// decimal appends a decimal that is given as a JSON number, or as its unscaled value in base64. It appends nothing and
// returns false for any other value.
func (c *connectConversion) decimal(value []byte, scale int64) (valid bool) {
	if jsonscan.SkipNumber(value, 0) == len(value) { // decimal.format=NUMERIC
		if c.typed {
			c.json = appendMarked(c.json, MarkDecimal, value)
		} else {
			c.json = append(append(append(c.json, '"'), value...), '"')
		}
		return true
	}
	var buffer [32]byte
	unscaled, err := base64.StdEncoding.AppendDecode(buffer[:0], jsonscan.Unquote(value))
	switch {
	case err != nil || len(unscaled) == 0:
		return false
	case c.typed:
		c.json, err = appendTypedDecimal(c.json, unscaled, scale)
		return err == nil
	}
	c.json = append(logical.AppendDecimal(append(c.json, '"'), unscaled, int(scale)), '"')
	return true
}

// eachItem calls visit for each item of a valid JSON array. It does nothing for other JSON values.
func eachItem(array []byte, visit func([]byte)) {
	if array[0] != '[' {
		return
	}
	for at := jsonscan.SkipSpace(array, 1); at < len(array)-1; {
		end := jsonscan.SkipValue(array, at)
		visit(array[at:end])
		at = jsonscan.SkipSpace(array, jsonscan.SkipSpace(array, end)+1)
	}
}

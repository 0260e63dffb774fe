package format

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

func open(properties string) string { return `{"type":"object","properties":{` + properties + `}}` }

func closed(properties string) string { return with(`"additionalProperties":false`, open(properties)) }

func with(keyword, schema string) string { return "{" + keyword + "," + schema[1:] }

const (
	textProperty = `"a":{"type":"string"}`
	draft2020    = `"$schema":"https://json-schema.org/draft/2020-12/schema"`
)

func TestJSONIsPrinted(t *testing.T) {
	s := mustParse(t, JSON, `{ "title": "\u003c\/\t", "enum": [ {"b": 1.10, "a": 12345678901234567890}, [] ] }`)
	expectText(t, "text", s.Text(), `{"title":"</\t","enum":[{"b":1.10,"a":12345678901234567890},[]]}`)
	expectText(t, "normalized", s.Normalized(), `{"enum":[{"a":12345678901234567890,"b":1.10},[]],"title":"</\t"}`)
}

func jsonChanges() []change {
	const a = textProperty
	tree := func(value string) string { return closed(`"kids":{"items":{"$ref":"#"}},"v":{"type":"` + value + `"}`) }
	return []change{
		{"annotations", `{"title":"a","pattern":"(?=a)"}`, `{"title":"b","pattern":"(?=a)","format":"date"}`, "", ""},
		{"integer to number", `{"type":"integer"}`, `{"type":"number"}`, "", "only the new schema allows the type number"},
		{"types as alternatives", `{"type":["null","string"]}`, `{"oneOf":[{"type":"string"},{"type":"null"}]}`, "", ""},
		{"made nullable", closed(a), `{"anyOf":[{"type":"null"},` + closed(a) + `]}`, "", "the type null"},
		{"enum grows", `{"const":1.0}`, `{"enum":[1,2]}`, "", "the value 2; remove it"},
		{"enum to its type", `{"enum":["a"]}`, `{"type":"string"}`, "", `values ["a"]`},
		{"shorter", `{"maxLength":9}`, `{"maxLength":5}`, "maxLength 5; remove or relax it", ""},
		{"exclusive", `{"minimum":0}`, `{"exclusiveMinimum":0}`, "exclusiveMinimum 0", ""},
		{"exclusive in draft 4", `{"minimum":0,"exclusiveMinimum":true}`, `{"exclusiveMinimum":0}`, "", ""},
		{"multiple", `{"multipleOf":0.3}`, `{"multipleOf":0.1}`, "", "multipleOf 0.3; keep it"},
		{"pattern", `{"pattern":"a"}`, `{"pattern":"b"}`, `"b"`, `"a"`},
		{"added to an open object", open(""), open(a), "#/properties/a: only the new schema declares", ""},
		{"added as anything", open(""), open(`"a":{}`), "", ""},
		{"added to a closed object", closed(""), closed(a), "", "LENIENT"},
		{"added under a pattern", with(`"patternProperties":{"^a":{"type":"string"}}`, open("")), open(a), "", "patternProperties/^a"},
		{"added under a lookahead", with(`"patternProperties":{"(?=a)":false}`, open("")), open(a), "RE2", "RE2"},
		{"closed", open(a), closed(a), `"additionalProperties": false`, ""},
		{"closed as unevaluated", closed(a), with(`"unevaluatedProperties":false`, open(a)), "", ""},
		{"required", open(a), with(`"required":["a"]`, open(a)), "make it optional or give it a default", ""},
		{"required with a default", open(a), with(`"required":["a"]`, open(`"a":{"type":"string","default":""}`)), "", ""},
		{"dependency", `{"dependencies":{"a":["b"]}}`, `{"dependentRequired":{"a":["b","c"]}}`, "dependencies/a", ""},
		{"tuple", `{"items":[true],"additionalItems":false}`, `{"prefixItems":[true,{"type":"null"}],"items":false}`, "", "#/items/1"},
		{"not", `{"not":{"type":"number"}}`, `{"not":{"type":"integer"}}`, "", `"not"`},
		{"condition", `{"if":{"minimum":1},"then":{"maximum":5}}`, `{"if":{"minimum":1},"then":{"maximum":4}}`, "#/then", ""},
		{"allOf loses a part", `{"allOf":[{"type":"string"},{"maxLength":3}]}`, `{"allOf":[{"type":"string"}]}`, "", "maxLength 3"},
		{"moved to a definition", open(a), with(`"$defs":{`+a+`}`, open(`"a":{"$ref":"#/$defs/a"}`)), "", ""},
		{"recursion", tree("integer"), tree("number"), "", "#/properties/v"},
	}
}

func TestJSONCompatibility(t *testing.T) { checkChanges(t, JSON, false, jsonChanges()) }

func TestLenientAllowsOnlyOptionalProperties(t *testing.T) {
	const a = textProperty
	checkChanges(t, JSON, true, []change{
		{"open", open(""), open(a), "", ""},
		{"closed", closed(""), closed(a), "", ""},
		{"required", closed(""), with(`"required":["a"]`, closed(a)), "required", "CLOSED_CONTENT_MODEL"},
		{"another type", open(a), open(`"a":{"type":"null"}`), "string", "null"},
	})
}

// While A is compared, B seems compatible because it only contains A. That must not outlive A's failure.
func TestJSONCheckWithdrawsFailedAssumptions(t *testing.T) {
	schema := func(value string) string {
		return with(`"$defs":{"A":`+open(`"b":{"$ref":"#/$defs/B"},"v":{"type":"`+value+`"}`)+`,"B":`+open(`"a":{"$ref":"#/$defs/A"}`)+`}`,
			open(`"x":{"anyOf":[{"$ref":"#/$defs/A"},{"type":"object"}]},"y":{"$ref":"#/$defs/B"}`))
	}
	checkChanges(t, JSON, false, []change{{"narrowed", schema("number"), schema("integer"), "#/properties/y/properties/a/properties/v", ""}})
}

func TestJSONWorkIsBounded(t *testing.T) {
	old := mustParse(t, JSON, `{"anyOf":[`+series(2000, `{"const":"@"}`, ",")+`]}`)
	shifted := mustParse(t, JSON, `{"anyOf":[`+series(2001, `{"const":"~"}`, ",")+`]}`)
	expect(t, "quadratic", Check(shifted, old, Rules{Backward: true}), "too complex")
	expect(t, "cycle", Check(mustParse(t, JSON, `{"$ref":"#"}`), old, Rules{Backward: true}), "too complex")
	doubling := `{"$ref":"#/$defs/60","$defs":{"0":{},` + series(60, `"@":{"allOf":[{"$ref":"#/$defs/~"},{"$ref":"#/$defs/~"}]}`, ",") + `}}`
	expectError(t, "exponential", mustParse(t, JSON, doubling).ValidateJSON([]byte("1")), "too complex")
}

func TestJSONReferences(t *testing.T) {
	references := []Reference{
		{Name: "common/id.json", Text: `{"type":"integer"}`},
		{Name: "common/all.json", Text: `{"$defs":{"a/b c":{"$anchor":"id","$ref":"id.json"}}}`},
		{Name: "other", Text: `{"$id":"https://shop.invalid/n.json","type":"integer"}`},
	}
	for _, ref := range []string{"common/id.json", "./common/id.json#", "common/all.json#/$defs/a~1b%20c", "common/all.json#id", "other", "n.json"} {
		s := mustParse(t, JSON, `{"$id":"https://shop.invalid/root.json","items":{"$ref":"`+ref+`"}}`, references...)
		expectError(t, ref, s.ValidateJSON([]byte(`[1,"x"]`)), "#/1: expected integer, got string")
	}
}

func TestJSONValidation(t *testing.T) {
	const sibling = `{"$defs":{"a":{"type":"integer"}},"$ref":"#/$defs/a","maximum":1}`
	for _, c := range []struct{ schema, valid, invalid, want string }{
		{`{"type":"integer"}`, `1.0`, `1.5`, "expected integer, got number"},
		{`{"maximum":9007199254740992}`, `9007199254740992`, `9007199254740993`, "maximum"},
		{`{"multipleOf":0.01}`, `19.99`, `0.001`, "multiple of 0.01"},
		{`{"maxLength":1}`, `"😀"`, `"ab"`, "maxLength 1, but the value has 2"},
		{`{"pattern":"^\\u00e9\\d"}`, `"é1"`, `"e1"`, "does not match"},
		{`{"not":{"type":"string","pattern":"(?=a)"}}`, `1`, `"b"`, "cannot be evaluated"},
		{`{"enum":[{"a":1,"b":2}]}`, `{"b":2.0,"a":1}`, `{"a":1}`, "expected one of"},
		{closed(textProperty), `{"a":""}`, `{"b":1}`, "#/b: the schema allows no value"},
		{`{"dependentRequired":{"a":["b"]}}`, `{"b":1}`, `{"a":1}`, "#/b: the required property"},
		{`{"propertyNames":{"maxLength":1}}`, `{"a":1}`, `{"ab":1}`, "propertyNames"},
		{`{"uniqueItems":true}`, `[1,"1",[1]]`, `[1,1.0]`, "#/1: the item is a duplicate"},
		{`{"contains":{"const":1}}`, `[2,1]`, `[2]`, "contains"},
		{`{"contains":{"const":1},"minContains":0,"maxContains":1}`, `[]`, `[1,1]`, "maxContains"},
		{`{"oneOf":[{"minimum":1},{"maximum":2}]}`, `3`, `2`, "2 alternatives"},
		{`{"anyOf":[{"type":"null"},` + open(textProperty) + `]}`, `null`, `{"a":1}`, "#/a: expected string"},
		{`{"if":{"minimum":5},"then":{"const":7},"else":{"const":1}}`, `7`, `2`, "[1]"},
		{`{"anyOf":[true,` + open(textProperty) + `],"unevaluatedProperties":false}`, `{"a":""}`, `{"a":1}`, "#/a"},
		{`{"allOf":[{"prefixItems":[true]}],"unevaluatedItems":false}`, `[1]`, `[1,2]`, "#/1"},
		{sibling, `2`, `""`, "integer"},
		{with(draft2020, sibling), `1`, `2`, "maximum"},
		{`true`, `1`, `1 1`, "invalid JSON"},
	} {
		s := mustParse(t, JSON, c.schema)
		expectError(t, c.schema, s.ValidateJSON([]byte(c.valid)), "")
		expectError(t, c.schema, s.ValidateJSON([]byte(c.invalid)), c.want)
	}
}

func randomSchema(random *rand.Rand, depth int) string {
	keywords := strings.Fields(`"type":"integer" "type":["number","null"] "type":"string" "type":"object" "type":"array"
		"enum":[1,"a"] "const":{} "minimum":N "exclusiveMaximum":N "multipleOf":2 "maxLength":N "pattern":"b" "minItems":N
		"uniqueItems":true "required":["a"] "maxProperties":N "additionalProperties":false "minContains":N "maxContains":N`)
	if depth > 0 {
		keywords = append(keywords, strings.Fields(`"properties":{"a":S} "properties":{"a":S,"b":S} "additionalProperties":S
			"patternProperties":{"a":S} "propertyNames":S "dependencies":{"a":S} "items":S "prefixItems":[S] "contains":S "not":S
			"anyOf":[S,S] "allOf":[S,S] "if":S,"then":S "unevaluatedProperties":S "unevaluatedItems":S "items":{"$ref":"#"}`)...)
	}
	var chosen []string
	for range 1 + random.IntN(3) {
		keyword := strings.Replace(keywords[random.IntN(len(keywords))], ":N", fmt.Sprint(":", random.IntN(3)), 1)
		for strings.Contains(keyword, "S") {
			keyword = strings.Replace(keyword, "S", randomSchema(random, depth-1), 1)
		}
		chosen = append(chosen, keyword)
	}
	return "{" + strings.Join(chosen, ",") + "}"
}

package schema

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/schema/format"
)

// decoding is a schema, data, and the JSON or a part of the error.
type decoding struct{ name, schema, data, want string }

func (c decoding) check(t *testing.T, kind string, references []format.Reference) {
	t.Helper()
	var got Decoded
	parsed, err := format.ParseStored(kind, c.schema, references)
	if err == nil {
		got, err = binaryDecoder(parsed, false)(Frame{Payload: []byte(c.data)})
	}
	if string(got.JSON) != c.want && (err == nil || !strings.Contains(err.Error(), c.want)) {
		t.Errorf("%s: %.500s, %v; want %s", c.name, got.JSON, err, c.want)
	}
}

func avroRecord(fields string) string {
	return `{"type":"record","name":"R","fields":[` + fields + `]}`
}

const proto3 = `syntax = "proto3"; package shop; `

func TestProtobufAsTheRegistryStoresIt(t *testing.T) {
	const tag = "\x00\x0a\x05\x0a\x01k\x10\x07"
	entry := func(fields string) string {
		return proto3 + `message M { repeated .shop.M.TagsEntry tags = 1; message TagsEntry { option map_entry = true; ` + fields + ` } }`
	}
	var everyType string
	for _, name := range strings.Fields("calendar_period color date datetime dayofweek decimal expr fraction interval latlng " +
		"localized_text money month phone_number postal_address quaternion timeofday") {
		everyType += `import "google/type/` + name + `.proto"; `
	}
	for _, c := range []decoding{
		{"a map entry", entry("string key = 1; int32 value = 2;"), tag, `{"tags":{"k":7}}`},
		{"one with optional fields", entry("optional string key = 1; optional int32 value = 2;"), tag, `{"tags":{"k":7}}`},
		{"one that cannot be a map", entry("bytes key = 1; int32 value = 2;"), tag, `{"tags":[{"key":"aw==","value":7}]}`},
		{
			"Google's common types", proto3 + everyType + `message M { google.type.Money price = 1; google.type.Month in = 2; }`,
			"\x00\x0a\x07\x0a\x03EUR\x10\x05\x10\x0c", `{"price":{"currency_code":"EUR","units":"5","nanos":0},"in":"DECEMBER"}`,
		},
		{
			"options of an unknown import", proto3 + `import "buf/validate/validate.proto";
				message M { int32 n = 1 [(buf.validate.field).int32.gt = 0, json_name = "count", deprecated = true]; }`,
			"\x00\x08\x01", `{"n":1}`,
		},
		{
			"proto2", `syntax = "proto2"; message M { optional int32 n = 1 [default = 3]; map<int32, E> m = 2;
				enum E { option allow_alias = true; A = 0; B = 0; } }`,
			"\x00\x08\x01\x12\x02\x08\x04", `{"n":1,"m":{"4":"A"}}`,
		},
		{
			"an edition", `edition = "2023"; message M { int32 n = 1 [features.field_presence = IMPLICIT]; bytes b = 2 [default = "\x01"]; }`,
			"\x00", `{"n":0}`,
		},
		{"a type of an unknown import", proto3 + `import "other.proto"; message M { Other o = 1; }`, "\x00", "unknown type Other"},
		{"another error", entry("string key = 1; int32 value = 1;"), tag, "same tag"},
	} {
		c.check(t, format.Protobuf, nil)
	}
}

func TestAvroAsTheRegistryStoresIt(t *testing.T) {
	referred := []format.Reference{{Name: "a", Text: `{"type":"enum","name":"E","namespace":"my-shop","symbols":["in-stock"],"default":"none"}`}}
	for _, c := range []decoding{
		{
			"a hyphen in a namespace", `{"type":"record","name":"R","namespace":"my-shop","fields":[{"name":"unit-price","type":"int"},
				{"name":"e","type":["null","E"]}]}`, "\x02\x02\x00", `{"unit-price":1,"e":"in-stock"}`,
		},
		{
			"defaults that do not fit", avroRecord(`{"name":"a","type":"string","default":null},{"name":"b","type":["null","int"],"default":"null"}`),
			"\x02x\x00", `{"a":"x","b":null}`,
		},
		{"a decimal without precision", avroRecord(`{"name":"a","type":{"type":"bytes","logicalType":"decimal"}}`), "\x0409", `{"a":"09"}`},
		{"a scale above the precision", avroRecord(`{"name":"a","type":{"type":"bytes","logicalType":"decimal","precision":1,"scale":2}}`), "\x0409", `{"a":"09"}`},
		{"a precision above the size", `{"type":"fixed","name":"F","size":2,"logicalType":"decimal","precision":5}`, "09", `"09"`},
		{"a logical type of another type", `{"type":"string","logicalType":"timestamp-millis"}`, "\x02x", `"x"`},
		{"a UUID that is none", `{"type":"string","logicalType":"uuid"}`, "\x02x", `"x"`},
		{
			"an error type, and a reference to it", avroRecord(`{"name":"a","type":{"type":"error","name":"Failure","fields":[
				{"name":"code","type":"int"}]}},{"name":"b","type":"Failure"}`), "\x02\x04", `{"a":{"code":1},"b":{"code":2}}`,
		},
		{"an unknown type", avroRecord(`{"name":"a","type":"Missing"}`), "", "Missing"},
	} {
		c.check(t, format.Avro, referred)
	}
}

func TestMessageIndexesCountDeclaredMessages(t *testing.T) {
	const inner = ` message Inner { string name = 1; } }`
	for _, c := range []decoding{
		{"after a map", proto3 + `message M { map<string, int32> tags = 1;` + inner, "\x04\x00\x00\x0a\x01x", `{"name":"x"}`},
		{"past the last", proto3 + `message M { map<string, int32> tags = 1;` + inner, "\x04\x00\x02", "message [0 1] does not exist"},
		{
			"after a declared entry", proto3 + `message M { repeated TagsEntry tags = 1;
				message TagsEntry { option map_entry = true; string key = 1; int32 value = 2; }` + inner,
			"\x04\x00\x02\x0a\x01x", `{"name":"x"}`,
		},
		{
			"after a group", `syntax = "proto2"; message M { optional group G = 1 { optional string other = 1; }
				message Inner { optional string name = 1; } }`, "\x04\x00\x00\x0a\x01x", `{"name":"x"}`,
		},
	} {
		c.check(t, format.Protobuf, nil)
	}
}

func TestAvroLogicalTypesAreShownAsTheirValues(t *testing.T) {
	const decimal = `{"type":"bytes","logicalType":"decimal","precision":30,"scale":2}`
	referred := []format.Reference{{Name: "a", Text: `{"type":"fixed","name":"Price","namespace":"shop","size":2,"logicalType":"decimal","precision":4,"scale":3}`}}
	for _, c := range []decoding{
		{"a decimal", avroRecord(`{"name":"a","type":` + decimal + `}`), "\x0409", `{"a":123.45}`},
		{"one that is the whole value", decimal, "09", `123.45`},
		{
			"negative, whole and long ones", `{"type":"array","items":["null","string",` + decimal + `]}`,
			"\x0a\x04\x02\xff\x04\x02\x64\x04\x12\x01" + strings.Repeat("\x00", 8) + "\x00\x02\x02x\x00",
			`[-0.01,1.00,184467440737095516.16,null,"x"]`,
		},
		{
			"a referred type, twice", `{"type":"record","name":"shop.R","fields":[{"name":"a","type":"Price"},
				{"name":"b","type":{"type":"map","values":["null","shop.Price"]}},{"name":"next","type":["null","R"]}]}`,
			"\x00\x01\x04\x02z\x00\x02y\x02\x00\x02\x00\x02\x00\x03\x00\x00",
			`{"a":0.001,"b":{"y":0.002,"z":null},"next":{"a":0.003,"b":{},"next":null}}`,
		},
		{"a big-decimal", avroRecord(`{"name":"a","type":{"type":"bytes","logicalType":"big-decimal"}}`), "\x08\x0409\x04", `{"a":123.45}`},
		{
			"big-decimals with negative scales", `{"type":"array","items":{"type":"bytes","logicalType":"big-decimal"}}`,
			"\x04\x06\x02\xfb\x03\x06\x02\x00\x03\x00", `[-500,0]`,
		},
		{
			"a map in blocks with sizes, and a repeated key", `{"type":"map","values":"int"}`,
			"\x03\x0c\x02b\x02\x02a\x04\x02\x02b\x06\x00", `{"a":2,"b":3}`,
		},
		{"a branch that does not exist", `["null","int"]`, "\x04", "index 2 is out of range"},
		{"a record that contains itself", avroRecord(`{"name":"a","type":"R"}`), "", "nested too deeply"},
		{"a UUID", `{"type":"fixed","name":"F","size":16,"logicalType":"uuid"}`, "0123456789abcdef", `"30313233-3435-3637-3839-616263646566"`},
		{
			"a duration", `{"type":"fixed","name":"F","size":12,"logicalType":"duration"}`,
			"\x01\x00\x00\x00\x02\x00\x00\x00\x03\x00\x00\x00", `{"months":1,"days":2,"milliseconds":3}`,
		},
		{
			"other types as in Avro's JSON", avroRecord(`{"name":"t","type":{"type":"long","logicalType":"timestamp-millis"}},
				{"name":"f","type":"float"},{"name":"b","type":"boolean"},{"name":"x","type":["bytes",{"type":"array","items":"int"}]},
				{"name":"e","type":{"type":"record","name":"Empty","fields":[]}},{"name":"u","type":["null","Empty"]}`),
			"\x02\x00\x00\xc0\x7f\x01\x02\x02\x02\x00\x02", `{"t":1,"f":"NaN","b":true,"x":[1],"e":{},"u":{}}`,
		},
	} {
		c.check(t, format.Avro, referred)
	}
}

// The data is cut off at its end, so the error shows whether decoding stopped before it had expanded all of it.
func TestAvroDecodingStopsWhereAValueExpandsTooMuch(t *testing.T) {
	const tooLarge = "too large as JSON"
	array := func(items string) string { return `{"type":"array","items":` + items + `}` }
	nested := `{"type":"record","name":"R0","fields":[]}`
	for i := range 18 {
		nested = fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"a","type":%s},{"name":"b","type":"R%d"}]}`, i+1, nested, i)
	}
	for _, c := range []decoding{
		{
			"big-decimals with 65 536 places", array(`{"type":"bytes","logicalType":"big-decimal"}`),
			"\x7e" + strings.Repeat("\x0a\x02\x01\x80\x80\x08", 63), tooLarge,
		},
		{"arrays of nulls", array(array(`"null"`)), "\xc8\x01" + strings.Repeat("\x80\x40\x00", 100), tooLarge},
		{"empty records in each other", avroRecord(`{"name":"a","type":` + nested + `},{"name":"b","type":"int"}`), "", tooLarge},
	} {
		c.check(t, format.Avro, nil)
	}
}

func TestProtobufDecodingStopsWhereAValueExpandsTooMuch(t *testing.T) {
	long := strings.Repeat("n", 900)
	fields := func(kind, name string) (text string) {
		for i := range 12 {
			text += fmt.Sprintf("%s %s%d = %d; ", kind, name, i, i+2)
		}
		return text
	}
	for _, c := range []decoding{
		{
			"empty messages", proto3 + `message M { repeated E e = 1; message E { ` + fields("int32", long) + `} }`,
			"\x00" + strings.Repeat("\x0a\x00", 200), "too large as JSON",
		},
		{
			"defaults of enums", proto3 + `message M { repeated M m = 1; ` + fields("E", "e") + `enum E { ` + long + ` = 0; } }`,
			"\x00" + strings.Repeat("\x0a\x00", 200), "too large as JSON",
		},
		{
			"names of enum values", proto3 + `message M { repeated E e = 1; enum E { ` + long + ` = 0; } }`,
			"\x00" + strings.Repeat("\x08\x00", 80_000), "too large as JSON",
		},
	} {
		c.check(t, format.Protobuf, nil)
	}
}

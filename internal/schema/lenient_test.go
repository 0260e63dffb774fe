package schema

import (
	"strings"
	"testing"
)

// decoding is a schema, data, and the JSON or a part of the error.
type decoding struct{ name, schema, data, want string }

func (c decoding) check(t *testing.T, d *decoder, err error) {
	t.Helper()
	var got []byte
	if err == nil {
		got, err = d.decode([]byte(c.data))
	}
	if string(got) != c.want && (err == nil || !strings.Contains(err.Error(), c.want)) {
		t.Errorf("%s: %s, %v; want %s", c.name, got, err, c.want)
	}
}

func avroRecord(fields string) string {
	return `{"type":"record","name":"R","fields":[` + fields + `]}`
}

const proto3 = `syntax = "proto3"; package shop; `

func TestF174ProtobufAsTheRegistryStoresIt(t *testing.T) {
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
		d, err := newProtobuf(t.Context(), c.schema, nil)
		c.check(t, d, err)
	}
}

func TestF174AvroAsTheRegistryStoresIt(t *testing.T) {
	referred := []source{{"a", `{"type":"enum","name":"E","namespace":"my-shop","symbols":["in-stock"],"default":"none"}`}}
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
		{"an unknown type", avroRecord(`{"name":"a","type":"Missing"}`), "", "Missing"},
	} {
		d, err := newAvro(c.schema, referred)
		c.check(t, d, err)
	}
}

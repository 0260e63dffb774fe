package schema

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/schema/format"
)

func mustEncoder(t testing.TB, id ID, kind, text, message string) (*Encoder, *format.Schema) {
	t.Helper()
	parsed, err := format.ParseStored(kind, text, nil)
	if err != nil {
		t.Fatal(err)
	}
	encoder, err := NewEncoder(id, parsed, message)
	if err != nil {
		t.Fatal(err)
	}
	return encoder, parsed
}

const priceType = `{"type":"bytes","logicalType":"decimal","precision":5,"scale":2}`

func TestAvroEncodingIsTheInverseOfDecoding(t *testing.T) {
	for _, c := range []struct{ schema, json, data, decoded string }{
		{`"null"`, `null`, "", ""},
		{`"long"`, `9223372036854775807`, "\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01", ""},
		{`"string"`, `"é"`, "\x04é", ""},
		{`"string"`, `007`, "\x06007", `"007"`},
		{`"bytes"`, `"\u00FFa"`, "\xffa", ""},
		{`"float"`, `"-Infinity"`, "\x00\x00\x80\xff", ""},
		{priceType, `-1.28`, "\x80", ""},
		{priceType, `"128e-2"`, "\x00\x80", `1.28`},
		{`{"type":"fixed","name":"F","size":3,"logicalType":"decimal","precision":5}`, `-2`, "\xff\xff\xfe", ""},
		{`{"type":"bytes","logicalType":"big-decimal"}`, `123.45`, "\x0409\x04", ""},
		{`{"type":"fixed","name":"F","size":16,"logicalType":"uuid"}`, `"30313233-3435-3637-3839-616263646566"`, "0123456789abcdef", ""},
		{`{"type":"fixed","name":"F","size":12,"logicalType":"duration"}`, `{"months":1,"days":2,"milliseconds":3}`, "\x01\x00\x00\x00\x02\x00\x00\x00\x03\x00\x00\x00", ""},
		{`{"type":"int","logicalType":"date"}`, `"1969-12-31"`, "\x01", `-1`},
		{`{"type":"long","logicalType":"timestamp-millis"}`, `"1970-01-01T01:00:00.005+01:00"`, "\x0a", `5`},
		{`{"type":"map","values":{"type":"array","items":"boolean"}}`, `{"a":[true],"b":[]}`, "\x04\x02a\x02\x01\x00\x02b\x00\x00", ""},
		{`["float","long"]`, `16777217`, "\x02\x82\x80\x80\x10", ""},
		{`["bytes","double","string"]`, `"NaN"`, "\x04\x06NaN", ""},
		{`["null","int","long"]`, `{"long":1}`, "\x04\x02", `1`},
		{`[` + avroRecord(`{"name":"a","type":"int","default":1}`) + `,{"type":"record","name":"S","fields":[]}]`, `{}`, "\x02", ""},
		{
			avroRecord(`{"name":"n","type":"int","default":3},{"name":"p","type":` + priceType + `,"default":"\u0001"},{"name":"next","type":["null","R"]}`),
			`{"next":{"R":{"n":1}}}`, "\x06\x02\x01\x02\x02\x02\x01\x00", `{"n":3,"p":0.01,"next":{"n":1,"p":0.01,"next":null}}`,
		},
	} {
		encoder, parsed := mustEncoder(t, ID{Number: 7}, format.Avro, c.schema, "")
		data, err := encoder.Encode([]byte(c.json))
		if err != nil || string(data) != "\x00\x00\x00\x00\x07"+c.data {
			t.Errorf("%s as %s: %q, %v; want %q", c.json, c.schema, data, err, c.data)
		}
		frame, _ := Unframe(data, nil)
		if got, err := binaryDecoder(parsed, true)(frame); !strings.EqualFold(string(got.JSON), cmp.Or(c.decoded, c.json)) {
			t.Errorf("%s as %s is decoded to %s, %v", c.json, c.schema, got.JSON, err)
		}
	}
}

func TestEncodingRejectsWhatWouldLoseData(t *testing.T) {
	items := avroRecord(`{"name":"items","type":["null",{"type":"array","items":{"type":"record","name":"I","fields":[{"name":"n","type":"int"}]}}]}`)
	ambiguous := avroRecord(`{"name":"a","type":["R",{"type":"record","name":"S","fields":[{"name":"a","type":["R","S"]}]}]}`)
	for _, c := range []struct{ kind, schema, json, want string }{
		{"", items, `{"items":[{"n":1},{"n":2147483648}]}`, "field items[1].n: expected int, not 2147483648"},
		{"", items, `{"items":[{}]}`, "field items[0].n: it is missing"},
		{"", items, `{"itmes":[]}`, `record R has no field "itmes"`},
		{"", items, `{} {}`, "not JSON"},
		{"", items, ``, "not JSON"},
		{"", `"long"`, `1.5`, "expected long"},
		{"", `"float"`, `1e39`, "expected float"},
		{"", `"bytes"`, `"€"`, `up to \u00ff`},
		{"", `"string"`, "\xe9", "not UTF-8"},
		{"", `"string"`, "\x00\x00\x00\x00\x09\x02a", "encoded with schema 9 already"},
		{"", `["int","boolean"]`, `[]`, "expected int or boolean, not an array"},
		{"", `{"type":"enum","name":"E","symbols":["A","B"]}`, `"C"`, "one of A, B"},
		{"", `{"type":"long","logicalType":"timestamp-millis"}`, `"2026-01-01T00:00:00.0001Z"`, "timestamp-millis"},
		{"", priceType, `0.001`, "2 of them after the point"},
		{"", priceType, `1000`, "at most 5 digits"},
		{"", priceType, `1e999999999`, "at most 5 digits"},
		{"", ambiguous, strings.Repeat(`{"a":`, 60) + "1" + strings.Repeat("}", 60), "too many steps"},
		{format.Protobuf, proto3 + `message M { int32 n = 1; }`, `{"m":1}`, `unknown field "m"`},
		{format.JSON, `{"type":"object","required":["n"]}`, `{}`, "required"},
	} {
		encoder, _ := mustEncoder(t, ID{Number: 1}, c.kind, c.schema, "")
		if _, err := encoder.Encode([]byte(c.json)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.60s: %v; want %s", c.json, err, c.want)
		}
	}
}

func TestMessageIndexesFollowTheID(t *testing.T) {
	const text, guid = proto3 + `message A { int32 n = 1; } message B { map<string, int32> m = 1; message C { int32 n = 1; } }`, "0123456789abcdef"
	for _, c := range []struct {
		id                    ID
		message, header, data string
	}{
		{ID{Number: 1}, "", "", "\x00\x00\x00\x00\x01\x00"},
		{ID{Number: 1}, "B.C", "", "\x00\x00\x00\x00\x01\x04\x02\x00"},
		{ID{GUID: [16]byte([]byte(guid))}, "B.C", "\x01" + guid + "\x04\x02\x00", ""},
	} {
		encoder, parsed := mustEncoder(t, c.id, format.Protobuf, text, c.message)
		data, err := encoder.Encode([]byte(`{}`))
		if data == nil || string(data) != c.data || string(encoder.Header()) != c.header {
			t.Fatalf("%s: %q with header %q, %v", c.id, data, encoder.Header(), err)
		}
		frame, _ := Unframe(data, encoder.Header())
		if got, err := binaryDecoder(parsed, true)(frame); frame.ID != c.id || got.Message != "shop."+cmp.Or(c.message, "A") {
			t.Errorf("%s: decoded %s as %s, %v", c.id, frame.ID, got.Message, err)
		}
	}
	for _, data := range [][]byte{nil, {0, 0, 0, 1}, {0, 0, 0, 0, 0}, {0, 0x80, 0, 0, 1}, []byte("plain")} {
		if frame, framed := Unframe(data, []byte("\x01short")); framed {
			t.Errorf("%q has schema %s", data, frame.ID)
		}
	}
}

func TestParseVersion(t *testing.T) {
	for text, want := range map[string]string{
		"s": "s -1", "s:2": "s 2", "s:2:latest": "s:2 -1", ":.context:s": ":.context:s -1",
		"": " 0", "s:": " 0", "s:0": " 0", "s:-1": " 0", ":1": " 0",
	} {
		if subject, version, err := ParseVersion(text); fmt.Sprint(subject, " ", version) != want || (err != nil) != (version == 0) {
			t.Errorf("%q: %q, %d, %v", text, subject, version, err)
		}
	}
}

func BenchmarkAvroJSON(b *testing.B) {
	encoder, parsed := mustEncoder(b, ID{Number: 1}, format.Avro, avroRecord(`{"name":"id","type":"long"},
		{"name":"note","type":["null","string"]},{"name":"total","type":`+priceType+`}`), "")
	text, decode := []byte(`{"id":123456789,"note":"leave it at the door","total":123.45}`), binaryDecoder(parsed, true)
	data, _ := encoder.Encode(text)
	frame, _ := Unframe(data, nil)
	for name, convert := range map[string]func() error{
		"encode": func() error { _, err := encoder.Encode(text); return err },
		"decode": func() error { _, err := decode(frame); return err },
	} {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(text)))
			for b.Loop() {
				if err := convert(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func TestOnlyReversibleJSONNamesTheBranchOfAUnion(t *testing.T) {
	const twins = `[{"type":"record","name":"A","fields":[]},{"type":"record","name":"B","fields":[]}]`
	parsed, err := format.Parse(format.Avro, twins, nil)
	if err != nil {
		t.Fatal(err)
	}
	for reversible, want := range map[bool]string{false: `{}`, true: `{"B":{}}`} {
		if got, err := binaryDecoder(parsed, reversible)(Frame{Payload: []byte{2}}); string(got.JSON) != want {
			t.Errorf("got %s, want %s: %v", got.JSON, want, err)
		}
	}
}

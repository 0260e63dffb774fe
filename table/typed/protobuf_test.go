package typed

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
	"pgregory.net/rapid"

	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/table/columns"
)

const proto3 = `syntax = "proto3"; package p; import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
import "google/protobuf/struct.proto"; import "google/type/date.proto"; import "google/type/timeofday.proto";
import "confluent/type/decimal.proto"; enum E { A = 0; B = 1; } `

// serializer writes the messages of one schema.
type serializer struct {
	prefix   string
	messages protoreflect.MessageDescriptors
}

func (tb *table) protobuf(text string) serializer {
	return serializer{tb.Add(subject, format.Protobuf, text), must(format.Parse(format.Protobuf, text, nil)).Protobuf().File().Messages()}
}

func (s serializer) body(index int, text string) string {
	message := dynamicpb.NewMessage(s.messages.Get(index))
	must(0, protojson.Unmarshal([]byte(text), message))
	return string(must(proto.Marshal(message)))
}

func (s serializer) encode(index int, text string) string {
	return s.prefix + varint(1) + varint(int64(index)) + s.body(index, text)
}

func TestProtobufTypes(t *testing.T) {
	for _, c := range []struct{ kind, value, column, row, absent string }{
		{"int32", "-1", "int", "-1", "0"},
		{"sfixed32", "-1", "int", "-1", "0"},
		{"sint64", "-5", "long", "-5", "0"},
		{"fixed32", "4294967295", "long", "4294967295", "0"},
		{"uint64", "18446744073709551615", "decimal(20,0)", "18446744073709551615", "0"},
		{"float", "0.1", "float", "0.1", "0"},
		{"optional bool", "false", "boolean", "false", "null"},
		{"bytes", `"AP8="`, "binary", `"AP8="`, `""`},
		{"E", `"B"`, "string", `"B"`, `"A"`},
		{"E", "7", "string", `"7"`, `"A"`},
		{"repeated double", "[1.5,2.5]", "list<element:double>", "[1.5,2.5]", "[]"},
		{"map<uint64,E>", `{"0":"A","2":"B"}`, "map<key:string value:string>", `{"0":"A","2":"B"}`, "{}"},
		{"M", `{"f":{}}`, "json", `"{\"f\":{}}"`, "null"},
		{"google.protobuf.Timestamp", `"0001-01-01T00:00:00.5Z"`, "timestamp", `"0001-01-01T00:00:00.5Z"`, "null"},
		{"google.protobuf.Timestamp", `"2013-01-31T10:00:00.000001002Z"`, "timestamp", `"2013-01-31T10:00:00.000001Z" {"f":"2013-01-31T10:00:00.000001002Z"}`, "null"},
		{"google.protobuf.Int64Value", "0", "long", "0", "null"},
		{"google.protobuf.Struct", `{"a":[1,null,{"b":"c"}]}`, "json", `"{\"a\":[1,null,{\"b\":\"c\"}]}"`, "null"},
		{"google.type.Date", `{"year":1969,"month":2,"day":28}`, "date", `"1969-02-28"`, "null"},
		{"google.type.Date", `{"year":2013,"month":2}`, "date", `null {"f":{"year":2013,"month":2,"day":0}}`, "null"},
		{"google.type.TimeOfDay", `{"hours":1,"seconds":2}`, "time", `"01:00:02"`, "null"},
		{"confluent.type.Decimal", `{"value":"/w==","scale":2}`, "string", `"-0.01"`, "null"},
	} {
		var tb table
		s := tb.protobuf(proto3 + "message M { " + c.kind + " f = 3; }")
		equal(t, tb.plan(s.encode(0, "{}")), "f:"+c.column)
		equal(t, tb.write(s.encode(0, `{"f":`+c.value+`}`), s.prefix+"\x00"), c.row+"\n"+c.absent)
	}
}

func TestAFieldNumberKeepsItsColumn(t *testing.T) {
	var tb table
	v1 := tb.protobuf(proto3+"message M { int32 a = 1; int32 b = 2; int32 c = 3; }").encode(0, `{"a":1,"b":2,"c":3}`)
	tb.plan(v1)
	s := tb.protobuf(proto3 + "message Other { int32 x = 1; } message M { int32 a = 2; int64 b = 1; string c = 4; }")
	v2, other := s.encode(1, `{"b":10,"a":20,"c":"new"}`), s.encode(0, `{"x":5}`)
	equal(t, tb.write(v2, other), `10 20 null {"c#2":"new"}`+"\n"+`null null null {"x":5}`)
	equal(t, tb.plan(v1), "a:long b:int c:int c_2:string")
	equal(t, tb.plan(other, v2), "a:long b:int c:int c_2:string x:int")
	equal(t, tb.write(v1, v2, other), "1 2 3 null null\n10 20 null \"new\" null\nnull null null null 5")
	stored := slices.DeleteFunc(tb.columns, func(c columns.Column) bool { return c.Holds != "" })
	equal(t, string(must(json.Marshal(stored)))+"\n", string(must(os.ReadFile("testdata/columns.golden"))))
}

func TestProto2GroupsAndUnknownFields(t *testing.T) {
	var tb table
	s := tb.protobuf(`syntax = "proto2"; message M { optional int32 n = 1 [default = 5]; repeated group G = 2 { repeated int32 x = 1; } }`)
	value := s.encode(0, `{"g":[{"x":[1,2]},{}]}`)
	tb.plan(value)
	equal(t, tb.write(value+"\x48\x01"), `null [{"x":[1,2]},{"x":[]}] {"#unknown":["SAE="]}`)
	equal(t, tb.misfits, "#unknown=1")
	equal(t, tb.write(s.prefix+s.body(0, `{"n":7}`)), "7 []") // KafkaJS writes no indexes
	tb.rejects(t, value[:len(value)-1], "invalid")
	tb.rejects(t, value+"\x4a\xff\xff\xff\xff\x7f", "invalid length")
	tb.rejects(t, value+"\x00", "field number")
	tb.rejects(t, s.prefix+varint(1)+varint(3), "message")
}

const mixedMessage = proto3 + `message M { sint32 n = 1; repeated int64 list = 2; map<int32,N> by = 3; N one = 4;
oneof choice { string text = 5; N nested = 6; } M self = 7; google.protobuf.Timestamp at = 8; google.protobuf.Value any = 9; }
message N { uint64 a = 1; repeated string b = 2; }`

// A message may be written in parts. The library merges them into one that has each field once.
func TestConcatenatedMessagesMergeAsInTheLibrary(t *testing.T) {
	var tb table
	s := tb.protobuf(mixedMessage)
	tb.plan(s.encode(0, "{}"))
	templates := rapid.SampledFrom([]string{
		`"n":-#`, `"list":[#,1]`, `"by":{"#":{"a":1}}`, `"by":{"#":{"b":["x"]}}`, `"one":{"a":#}`, `"one":{"b":["#"]}`, `"text":"#"`,
		`"nested":{"a":#}`, `"nested":{"b":["#"]}`, `"self":{"list":[#]}`, `"at":"1970-01-01T00:00:0#.#Z"`, `"any":[#]`, `"any":{"#":null}`,
	})
	rapid.Check(t, func(t *rapid.T) {
		var parts string
		for _, template := range rapid.SliceOfN(templates, 2, 20).Draw(t, "parts") {
			parts += s.body(0, "{"+strings.ReplaceAll(template, "#", fmt.Sprint(rapid.IntRange(0, 3).Draw(t, "n")))+"}")
		}
		merged := dynamicpb.NewMessage(s.messages.Get(0))
		must(0, proto.Unmarshal([]byte(parts), merged))
		got, want, _ := strings.Cut(tb.write(s.prefix+"\x00"+parts, s.prefix+"\x00"+string(must(proto.Marshal(merged)))), "\n")
		if got != want || tb.misfits != "" {
			t.Fatalf("got %s, want %s; misfits: %s", got, want, tb.misfits)
		}
	})
}

func TestADecimalWithADeclaredScaleGetsADecimalColumn(t *testing.T) {
	var tb table
	s := tb.protobuf(proto3 + `import "confluent/meta.proto"; message M { confluent.type.Decimal f = 1
		[(confluent.field_meta) = { params: [{ key: "precision", value: "9" }, { key: "scale", value: "2" }] }]; }`)
	equal(t, tb.plan(s.encode(0, "{}")), "f:decimal(9,2)")
	equal(t, tb.write(s.encode(0, `{"f":{"value":"AQ==","scale":2}}`), s.encode(0, `{"f":{"value":"AQ==","scale":3}}`)), "0.01\nnull {\"f\":\"0.001\"}")
}

package format

import (
	"encoding/base64"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
)

const proto3 = `syntax = "proto3"; package shop; `

func message(body string) string { return proto3 + "message M { " + body + " }" }

func serialized(t testing.TB, s *Schema) string {
	text, err := s.Formatted("serialized")
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func encoded(file *descriptorpb.FileDescriptorProto) string {
	data, _ := proto.Marshal(file)
	return base64.StdEncoding.EncodeToString(data)
}

// protobufSamples are in the printed layout.
var protobufSamples = []string{`syntax = "proto3";
package shop;

import "google/type/money.proto";
import public "google/protobuf/timestamp.proto";
import "confluent/meta.proto";

option java_package = "é\"\n";

message Order {
  reserved 8;
  reserved 100 to max;
  reserved "old";

  option deprecated = true;

  optional string note = 2 [(confluent.field_meta) = { tags: ["a : b", 'PII'], params: [{ key: "k" value: "v" }] }];
  map<string, Line> order_lines = 1;
  repeated int32 codes = 5 [
    packed = false,
    json_name = "c"
  ];

  oneof payment {
    google.type.Money cash = 3;
    google.protobuf.Timestamp due = 4;
  }

  message Line {}
}
enum State {
  reserved 5 to 7;

  option allow_alias = true;
  NEW = 0;
  LOST = -1 [deprecated = true];
  FRESH = 0;
}

service Orders {
  rpc Get (Order) returns (stream Order);
  rpc Put (stream Order) returns (Order) {
    option deprecated = true;
  }
}
`, `syntax = "proto2";

import "google/protobuf/descriptor.proto";

message M {
  required bytes a = 1 [default = "\000\377"];
  optional double b = 2 [default = -inf];
  optional string c = 3 [
    default = "\"",
    (weight) = -1.5
  ];
  repeated group G = 4 {
    optional int32 n = 1 [default = -3];
  }

  extensions 10 to 20;
}

extend google.protobuf.FieldOptions {
  optional float weight = 5000;
}
extend M {
  optional int32 extra = 10;
}
`, `edition = "2023";

message M {
  reserved old;

  int32 a = 1 [features.field_presence = IMPLICIT];
  map<string, string> b = 2 [features.utf8_validation = NONE];
}
`}

func TestProtobufSurvivesTextAndDescriptor(t *testing.T) {
	for _, text := range protobufSamples {
		s := mustParse(t, Protobuf, "// comment\n"+strings.Join(strings.Fields(text), " "))
		expectText(t, "text", s.Text(), text)
		expectText(t, "from the descriptor", mustParse(t, Protobuf, serialized(t, s)).Normalized(), s.Normalized())
	}
	checkPrinting(t, mustParse(t, Protobuf, encoded(protodesc.ToFileDescriptorProto(descriptorpb.File_google_protobuf_descriptor_proto))))
}

func TestProtobufIsNormalized(t *testing.T) {
	s := mustParse(t, Protobuf, proto3+`import "z.proto"; import "a.proto"; message Z { A b = 2 [(z.rule).min = 1];
		int32 a = 1 [(confluent.field_meta).tags = "PII", (confluent.field_meta).doc = "d"]; } message A {}`)
	const meta = `[(confluent.field_meta) = { doc: "d", tags: "PII" }]`
	expectText(t, "normalized", s.Normalized(), `syntax = "proto3";
package shop;

import "a.proto";
import "z.proto";

message Z {
  int32 a = 1 `+meta+`;
  .shop.A b = 2 [(z.rule).min = 1];
}
message A {}
`)
	expect(t, "a known option beside an unknown one", []string{mustParse(t, Protobuf, serialized(t, s)).Text()}, meta)
}

func TestProtobufIndexesMeanTheSameInEveryForm(t *testing.T) {
	const entry = "repeated TagsEntry tags = 1; message TagsEntry { option map_entry = true; string key = 1; int32 value = 2; }"
	for index, tags := range []string{"map<string, int32> tags = 1;", entry} {
		first := mustParse(t, Protobuf, message(tags+"message Inner {}"))
		for _, text := range []string{first.Text(), first.Normalized(), serialized(t, first)} {
			s, want := mustParse(t, Protobuf, text).Protobuf(), []int{0, index}
			if inner, err := s.Message(want); err != nil || inner.Name() != "Inner" || !slices.Equal(s.Indexes(inner), want) {
				t.Errorf("%s: message %v is %v, %v", text, want, inner, err)
			}
			if outer, _ := s.Message(nil); !outer.Fields().Get(0).IsMap() {
				t.Errorf("%s: tags is not a map", text)
			}
		}
		_, err := first.Protobuf().Message([]int{0, index + 1})
		expectError(t, "past the last", err, "does not exist")
	}
}

func TestProtobufReferences(t *testing.T) {
	with := func(field string) *Schema {
		price := Reference{Name: "price.proto", Text: serialized(t, mustParse(t, Protobuf, proto3+"message Price { "+field+" }"))}
		return mustParse(t, Protobuf, serialized(t, mustParse(t, Protobuf, message("Price p = 1;")+`import "price.proto";`, price)), price)
	}
	old := with("int32 cents = 1;")
	expect(t, "wider", Check(with("int64 cents = 1;"), old, Rules{Backward: true}), "")
	expect(t, "changed", Check(with("string cents = 1;"), old, Rules{Backward: true}), "shop.Price.cents: ")
	_, err := old.Protobuf().Types().FindMessageByName("shop.Price")
	expectError(t, "imported type", err, "")
}

func protobufChanges() []change {
	const a, b = "int32 a = 1;", "int32 b = 2;"
	return []change{
		{"fields added, removed and renamed", message(a + b), message("int32 z = 1; string c = 3;"), "", ""},
		{"package", message(""), `package other; message M {}`, `from "shop" to "other"`, `from "shop" to "other"`},
		{"message removed", message("message N {}"), message(""), "shop.M.N: the message is missing from the new schema", ""},
		{"map removed", message("map<string, M> m = 1;"), message(""), "", ""},
		{"map renamed", message("map<string, M> m = 1;"), message("map<string, .shop.M> n = 1;"), "", ""},
		{"map value", message("map<string, bool> m = 1;"), message("map<string, M> m = 1;"), "MEntry.value", "MEntry.value"},
		{"integer to enum", message(a), message("E a = 1; enum E { X = 0; }"), "", ""},
		{"zigzag", message("sint32 a = 1;"), message(a), "shop.M.a: field 1 changed from sint32 to int32", "use sint32 or sint64"},
		{"float", message("fixed32 a = 1;"), message("float a = 1;"), "SCALAR_KIND", "SCALAR_KIND"},
		{"another message", message("M a = 1; message N {}"), message("N a = 1; message N {}"), "use message M", "NAMED_TYPE"},
		{"repeated number", message(a), message("repeated " + a), "keep its label", "keep its label"},
		{"repeated string", message("string a = 1;"), message("repeated bytes a = 1;"), "", ""},
		{"optional", message(a + b), message("optional " + a + "optional " + b), "", ""},
		{"required added", "message M {}", "message M { required " + a + "}", "make it optional", "make it optional"},
		{"made required", "message M { optional " + a + "}", "message M { required " + a + "}", "make it optional", ""},
		{"oneof gains a field", message("oneof o {" + a + "}"), message("oneof o {" + a + b + "}"), "", "ONEOF_FIELD_REMOVED"},
		{"one field into a oneof", message(a), message("oneof o {" + a + b + "}"), "", ""},
		{"two fields into a oneof", message(a + b), message("oneof o {" + a + b + "}"), "MULTIPLE_FIELDS", ""},
		{"into an existing oneof", message("oneof o {" + a + "}" + b), message("oneof o {" + a + b + "}"), "EXISTING_ONEOF", "ONEOF_FIELD_REMOVED"},
	}
}

func TestProtobufCompatibility(t *testing.T) { checkChanges(t, Protobuf, false, protobufChanges()) }

package schema

import (
	"testing"

	"github.com/firnlog/firn/internal/schema/format"
)

func TestTypedJSONKeepsTheTypesOfTheSchema(t *testing.T) {
	for _, c := range []struct{ kind, schema, value, want string }{
		{
			format.Avro, `{"type":"record","name":"R","fields":[{"name":"d","type":"double"},{"name":"f","type":"float"},
				{"name":"n","type":"long"},{"name":"nan","type":"double"},
				{"name":"at","type":["null",{"type":"long","logicalType":"timestamp-millis"}]},
				{"name":"day","type":{"type":"int","logicalType":"date"}},
				{"name":"u","type":[{"type":"record","name":"A","fields":[{"name":"x","type":"int"}]},
					{"type":"record","name":"B","fields":[{"name":"x","type":"int"}]}]}]}`,
			`{"d":5,"f":0.1,"n":9007199254740993,"nan":"NaN","at":1500,"day":1,"u":{"B":{"x":1}}}`,
			`{"d":5.0,"f":0.1,"n":9007199254740993,"nan":null,"at":"1970-01-01T00:00:01.5Z","day":"1970-01-02","u":{"x":1}}`,
		},
		{
			format.Protobuf, `syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
				message M { enum E { OK = 0; FAILED = 1; } int64 n = 1; repeated uint64 u = 2; double d = 3; E e = 4; M m = 5;
					map<int32, sint64> by = 6; google.protobuf.Int64Value w = 7; google.protobuf.Timestamp at = 8; string s = 9; }`,
			`{"n":"9007199254740993","u":["18446744073709551615"],"d":"Infinity","by":{"2":"-1","1":"1"},"w":"7","at":"2026-03-01T00:00:00Z","s":"12"}`,
			`{"n":9007199254740993,"u":[18446744073709551615],"d":1e999,"e":"OK","m":null,"by":{"1":1,"2":-1},"w":7,"at":"2026-03-01T00:00:00Z","s":"12"}`,
		},
	} {
		parsed, err := parseStored(Stored{Type: c.kind, Text: c.schema}, nil)
		if err != nil {
			t.Fatal(err)
		}
		encoder, err := NewEncoder(ID{Number: 1}, parsed, "")
		if err != nil {
			t.Fatal(err)
		}
		data, err := encoder.EncodeJSON([]byte(c.value))
		if err != nil {
			t.Fatal(err)
		}
		frame, _ := Unframe(data, nil)
		if decoded, err := typedSchema(parsed, parsed, nil).decode(frame); err != nil || string(WithoutMarks(decoded.JSON)) != c.want {
			t.Errorf("got %s, %v\nwant %s", decoded.JSON, err, c.want)
		}
	}
}

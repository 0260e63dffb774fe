package schemas

import (
	"strings"
	"testing"
)

func TestSchemaFiles(t *testing.T) {
	for _, c := range []struct{ name, content, want string }{
		{"a.AVSC", "\xef\xbb\xbf{\r\n}", "AVRO {\n}"},
		{"-", "\xff\xfe[\x00]\x00", "AVRO []"},
		{"-", "// note\rmessage M {}", "PROTOBUF // note\nmessage M {}"},
		{"a.json", `{"type":"record"}`, "AVRO"},
		{"a.json", `{"type":["object","null"],"properties":{}}`, "JSON {"},
		{"a.json", `{"type":"string"}`, "add --type"},
		{"a.json", `{"schema":"{}"}`, "jq -r .schema"},
		{"a.json", "{\n\"a\":1,}", "invalid JSON in line 2"},
		{"a.json", "{", "invalid JSON in line 1"},
		{"a.avsc", "[\x00]\x00", "line 1 is not UTF-8: save it as UTF-8"},
		{"a.avsc", "\n\"\xe9\"", "line 2 is not UTF-8"},
		{"a.avsc", " \n", "empty"},
		{"a.avsc", strings.Repeat(" ", maxFileBytes+1), "too large"},
		{"a.avro", "Obj\x01\x00", "data file"},
		{"a.avdl", "protocol P {}", "Avro IDL"},
	} {
		var kind string
		text, err := readText(strings.NewReader(c.content))
		if err == nil {
			kind, err = typeOf("", c.name, text)
		}
		got := kind + " " + text
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s %.40q: %q; want %q", c.name, c.content, got, c.want)
		}
	}
}

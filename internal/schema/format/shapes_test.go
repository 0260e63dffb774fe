package format

import (
	"strconv"
	"strings"
)

// expand makes a large schema from a short template. Every second part between the signs | is repeated, with @ replaced
// by its number and ^ by the next one. The sign ~ stands for a long name.
func expand(template string, count int) string {
	var text strings.Builder
	for i, part := range strings.Split(template, "|") {
		part = strings.ReplaceAll(part, "~", strings.Repeat("n", 900))
		if i%2 == 0 {
			text.WriteString(strings.ReplaceAll(part, "@", strconv.Itoa(count)))
			continue
		}
		for n := 0; n < count && text.Len() <= MaxSize; n++ {
			text.WriteString(strings.ReplaceAll(strings.ReplaceAll(part, "@", strconv.Itoa(n)), "^", strconv.Itoa(n+1)))
		}
	}
	return text.String()
}

type shape struct {
	template string
	count    uint16
}

func avroShapes() []shape {
	const record, last = `{"type":"record","name":"R","fields":[`, `{"name":"z","type":"int"}]}`
	return []shape{
		{`"int"`, 0},
		{record + `|{"name":"field_@","type":["null","string"],"default":null,"doc":"What it means."},|` + last, 5000},
		{record + `|{"name":"f@","type":"int"},|` + last, 2000},
		{`{"type":"int","x":[|0,|0]}`, 10000},
		{`{"type":"int","x":[|{"":0},|0]}`, 5000},
		{`{"type":"int","doc":"|~|"}`, 200},
		{`{"type":"enum","name":"E","symbols":[|"s@",|"z"]}`, 5000},
		{`{"type":"fixed","size":1,"name":"~.E","aliases":[|"s@",|"z"]}`, 99},
		{`{"type":"record","name":"~.R","fields":[|{"name":"f@","type":["null","R"]},|` + last, 1000},
		{`[|{"type":"fixed","name":"F@","size":1},|"int"]`, 1000},
		{`|{"type":"array","items":|{"type":"int","doc":"|~|"}|}|`, 200},
		{`|{"type":"record","name":"R@","fields":[{"name":"a","default":{},"type":|{"type":"record","name":"R@","fields":[]}|}]}|`, 100},
		{`[{"type":"record","name":"R0","fields":[]}|,{"type":"record","name":"R^","fields":[{"name":"a","type":"R@","default":{}},{"name":"b","type":"R@","default":{}}]}|]`, 30},
	}
}

func jsonShapes() []shape {
	return []shape{
		{`{}`, 0},
		{`{"type":"object","properties":{|"field_@":{"type":["null","string"],"description":"What it means."},|"z":{}}}`, 5000},
		{`{"allOf":[|{},|{}]}`, 5000},
		{`{"oneOf":[|{"const":@},|{}]}`, 1000},
		{`{"enum":[|@,|0]}`, 5000},
		{`{"enum":[|@e400,|0]}`, 2000},
		{`{"title":"|~|"}`, 200},
		{`{"$id":"http://a/~/","allOf":[|{"$id":"@"},|{}]}`, 1000},
		{`|{"not":|{"const":"|~|"}|}|`, 200},
		{`{"$ref":"#/$defs/0","$defs":{|"@":{"anyOf":[{"$ref":"#/$defs/^"},{"$ref":"#/$defs/^"}]},|"@":false}}`, 40},
		{`{"dependencies":{|"@":["a"],|"z":[]}}`, 2000},
		{`{"patternProperties":{"(?:|a|){1000}":{}}}`, 3200},
		{`{"patternProperties":{|"@(?:a?b?c?){1000}":{},|"z":{}}}`, 1000},
		{`{"patternProperties":{|"^@\\pL{900}$":{},|"z":{}}}`, 100},
		{`{"patternProperties":{"|()|(?:a?b?){1000}":{}}}`, 900},
		{`{"patternProperties":{"(?i)|[B-\\x{1E942}]|":{}}}`, 300},
	}
}

func protobufShapes() []shape {
	const proto3 = `syntax="proto3";`
	return []shape{
		{proto3 + `message M{}`, 0},
		{proto3 + `import "google/protobuf/timestamp.proto";import "confluent/type/decimal.proto";message M{int32 a=1[(confluent.field_meta)={doc:"a"}];}`, 0},
		{proto3 + "message M {\n|  optional string field_@ = ^; // What it means.\n|}", 5000},
		{proto3 + `message M{|optional string same=^;|}`, 5000},
		{proto3 + `|message M@{}|`, 2000},
		{proto3 + `message M{|map<int32,M>f@=^;|}`, 1000},
		{proto3 + `message ~{|map<int32,int32>f@=^;|}`, 1000},
		{proto3 + `enum E{|V@=@;|}`, 2000},
		{proto3 + `message M{|;|}`, 9000},
		{proto3 + `option (a)={|a:1 |};`, 5000},
		{proto3 + `option (a)={|a{}|};`, 3000},
		{proto3 + `option (a)={a:[|1,|1]};`, 3000},
		{proto3 + `option java_package="|~|";`, 200},
		{proto3 + `|message M{||}|`, 30},
		{proto3 + `message M{}|/*~*/|`, 200},
	}
}

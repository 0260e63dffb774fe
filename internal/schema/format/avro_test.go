package format

import (
	"strings"
	"testing"

	"github.com/twmb/avro"
)

func record(fields string) string { return `{"type":"record","name":"R","fields":[` + fields + `]}` }

const avroSample = `/* licence */ {"z":{"b":1.50,"a":"\u00e9<\u001f"}, "a":true, "aliases":["shop.Old","x.Older"], "doc":"see // this",
	"name":"shop.Order", "type":"record", "fields":[ // comment
	{"default":null, "type":[{"type":"null"},"shop.Order"], "name":"next", "order":"ascending", "aliases":["y","x"]},
	{"name":"e", "order":"IGNORE", "type":{"default":"A", "symbols":["A"], "type":"enum", "name":"E", "namespace":"shop"}},
	{"name":"f", "type":{"values":{"size":2, "type":"fixed", "name":"F", "namespace":""}, "type":"map"}},
	{"name":"g", "type":"F"}, {"name":"t", "type":{"logicalType":"date", "type":"int"}}]}`

func TestAvroIsPrinted(t *testing.T) {
	const want = `{"type":"record","name":"Order","namespace":"shop","doc":"see // this","fields":[` +
		`{"name":"next","type":["null","Order"],"default":null,"aliases":["y","x"]},` +
		`{"name":"e","type":{"type":"enum","name":"E","symbols":["A"],"default":"A"},"order":"ignore"},` +
		`{"name":"f","type":{"type":"map","values":{"type":"fixed","name":"F","namespace":"","size":2}}},` +
		`{"name":"g","type":"F"},{"name":"t","type":{"type":"int","logicalType":"date"}}],` +
		`"z":{"b":1.50,"a":"é<\u001F"},"a":true,"aliases":["Old","x.Older"]}`
	s := mustParse(t, Avro, avroSample)
	expectText(t, "text", s.Text(), want)
	expectText(t, "normalized", s.Normalized(), strings.NewReplacer(`"y","x"`, `"x","y"`,
		`"z":{"b":1.50,"a":"é<\u001F"},"a":true`, `"a":true,"z":{"a":"é<\u001F","b":1.50}`).Replace(want))
	expectText(t, "primitive", mustParse(t, Avro, `{"type":"string"}`).Text(), `"string"`)
}

func TestAvroReferences(t *testing.T) {
	const id = `{"type":"fixed","name":"ID","namespace":"a","size":4}`
	text, reference := record(`{"name":"x","type":"a.ID"},{"name":"y","type":"a.ID"}`), Reference{Name: "a.ID", Text: id}
	longer := Reference{Name: "a.ID", Text: strings.Replace(id, "4", "8", 1)}
	s := mustParse(t, Avro, text, reference, reference)
	expectText(t, "text", s.Text(), text)
	resolved, _ := s.Formatted("resolved")
	expectText(t, "resolved", resolved, strings.Replace(text, `"a.ID"`, id, 1))
	expect(t, "another version", Check(mustParse(t, Avro, text, longer), s, Rules{Backward: true}), "/R/x: the size is 8")
	_, err := Parse(Avro, text, []Reference{reference, longer})
	expectError(t, "both versions", err, "defines the type a.ID differently")
}

func TestAvroCodecOmitsOnlyWhatIsInvalid(t *testing.T) {
	const valid = `{"name":"a","type":{"type":"int","logicalType":"date","connect.name":"D"},"default":1,"aliases":["z"]},`
	text := record(valid + `{"name":"b","type":{"type":"bytes","logicalType":"decimal"},"default":null}`)
	s := mustParse(t, Avro, text)
	expectText(t, "text", s.Text(), text)
	expectText(t, "codec", s.Avro().String(), record(valid+`{"name":"b","type":"bytes"}`))
}

func TestAvroDefaultsDoNotExpandExponentially(t *testing.T) {
	s := mustParse(t, Avro, `[{"type":"record","name":"R0","fields":[{"name":"a","type":"int","default":1}]},`+series(60,
		`{"type":"record","name":"R@","fields":[{"name":"a","type":"R~","default":{}},{"name":"b","type":"R~","default":{}}]}`, ",")+`]`)
	checkPrinting(t, s)
}

func avroChanges() []change {
	const a = `{"name":"a","type":"int"}`
	enum := func(rest string) string { return `{"type":"enum","name":"E","symbols":` + rest + `}` }
	list := func(value string) string {
		return record(`{"name":"next","type":["null","R"]},{"name":"v","type":{"type":"array","items":"` + value + `"}}`)
	}
	return []change{
		{"promotion", `"int"`, `"double"`, "", "use int"},
		{"narrowing", `"long"`, `"int"`, "use long, float, double or a union", ""},
		{"string and bytes", `"string"`, `"bytes"`, "", ""},
		{"array to map", `{"type":"array","items":"int"}`, `{"type":"map","values":"int"}`, "TYPE_MISMATCH", "TYPE_MISMATCH"},
		{"field added", record(""), record(a), "/R/a: the field has no default in the new schema", ""},
		{"field removed", record(a), record(""), "", "keep the field"},
		{"field with a default", record(""), record(`{"name":"a","type":"null","default":null}`), "", ""},
		{"field alias", record(a), record(`{"name":"b","type":"long","aliases":["a"]}`), "", "/R/a"},
		{"record alias", record(""), `{"type":"record","name":"S","aliases":["R"],"fields":[]}`, "", "NAME_MISMATCH"},
		{"symbol added", enum(`["A"]`), enum(`["B","A"]`), "", "lacks the symbols [B]"},
		{"symbol removed with a default", enum(`["A","B"]`), enum(`["A"],"default":"A"`), "", ""},
		{"made optional", `"int"`, `["null","long"]`, "", "cannot read the null"},
		{"branch removed", `["null","int","string"]`, `["int","null"]`, "no branch for the string", ""},
		{"inside a branch", `["null",` + record("") + `]`, `["null",` + record(a) + `]`, "/a: the field has no default", ""},
		{"recursion", list("int"), list("long"), "", "/R/v[]: "},
	}
}

func TestAvroCompatibility(t *testing.T) {
	const decimal = `{"type":"bytes","logicalType":"decimal","precision":`
	checkChanges(t, Avro, false, append(avroChanges(), []change{ // the codec has other rules for logical types and namespaces
		{"precision", decimal + "4}", decimal + "9}", "", ""},
		{"namespace", record(""), `{"type":"record","name":"x.R","fields":[]}`, "", ""},
	}...))
}

func TestAvroCompatibilityAgreesWithTheCodec(t *testing.T) {
	var schemas []*Schema
	for _, c := range avroChanges() {
		schemas = append(schemas, mustParse(t, Avro, c.old), mustParse(t, Avro, c.new))
	}
	for _, writer := range schemas {
		for _, reader := range schemas {
			problems, err := Check(reader, writer, Rules{Backward: true}), avro.CheckCompatibility(writer.Avro(), reader.Avro())
			if (problems == nil) != (err == nil) {
				t.Errorf("%s read as %s: %v, but the codec says %v", writer.Text(), reader.Text(), problems, err)
			}
		}
	}
}

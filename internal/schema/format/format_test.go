package format

import (
	"fmt"
	"strings"
	"testing"
)

func mustParse(t testing.TB, kind, text string, references ...Reference) *Schema {
	t.Helper()
	s, err := Parse(kind, text, references)
	if err != nil {
		t.Fatalf("%.2000s: %v", text, err)
	}
	return s
}

// change is an old and a new schema, and a part of the message of each direction, or "" if it is compatible.
type change struct{ name, old, new, backward, forward string }

func checkChanges(t *testing.T, kind string, lenient bool, changes []change) {
	for _, c := range changes {
		t.Run(c.name, func(t *testing.T) {
			old, candidate := mustParse(t, kind, c.old), mustParse(t, kind, c.new)
			expect(t, "backward", Check(candidate, old, Rules{Backward: true, Lenient: lenient}), c.backward)
			expect(t, "forward", Check(candidate, old, Rules{Forward: true, Lenient: lenient}), c.forward)
		})
	}
}

func expect(t *testing.T, what string, problems []string, want string) {
	t.Helper()
	if got := strings.Join(problems, "\n"); (got == "") != (want == "") || !strings.Contains(got, want) || strings.Contains(got, "%!") {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func expectError(t *testing.T, what string, err error, want string) {
	t.Helper()
	var problems []string
	if err != nil {
		problems = []string{err.Error()}
	}
	expect(t, what, problems, want)
}

func expectText(t *testing.T, what, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("%s:\n%s\nwant:\n%s", what, got, want)
	}
}

// series joins n copies of a text, with @ replaced by 1 to n and ~ by the number before.
func series(n int, text, separator string) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = strings.ReplaceAll(strings.ReplaceAll(text, "@", fmt.Sprint(i+1)), "~", fmt.Sprint(i))
	}
	return strings.Join(parts, separator)
}

func TestInvalidSchemasAreRejected(t *testing.T) {
	nested := func(n int, open, core, end string) string {
		return strings.Repeat(open, n) + core + strings.Repeat(end, n)
	}
	for _, c := range []struct{ kind, text, want string }{
		{"XML", "<a/>", "use AVRO, PROTOBUF or JSON"},
		{Avro, " \n", "empty"},
		{Avro, "\xff\xfe\"\x00", "UTF-16"},
		{Avro, `"int"` + strings.Repeat(" ", MaxSize), "the limit is 1 MiB"},
		{Avro, "{\n\"type\": int}", "line 2"},
		{Avro, `"int" "int"`, "invalid JSON"},
		{Avro, `7`, "not a type"},
		{Avro, `{"type":"map"}`, `needs "values"`},
		{Avro, `["int",{"type":"int"}]`, "contains int twice"},
		{Avro, `["int",["long"]]`, "another union"},
		{Avro, `{"type":"fixed","name":"F","size":"x"}`, `"size"`},
		{Avro, `{"type":"enum","name":"E","symbols":["A"],"default":"B"}`, "not a symbol"},
		{Avro, record(`{"name":"a","type":"Price"}`), `field a: unknown type "Price"`},
		{Avro, record(`{"name":"a-b","type":"int"}`), `invalid field name "a-b"`},
		{Avro, record(`{"name":"a","type":"int"},{"name":"a","type":"int"}`), "field a twice"},
		{Avro, record(`{"name":"a","type":` + record("") + `}`), "defined twice"},
		{Avro, nested(401, `{"type":"array","items":`, `"int"`, `}`), "400 levels"},
		{Protobuf, "// nothing", "empty"},
		{Protobuf, "word", "neither a .proto file nor"},
		{Protobuf, proto3 + "\nmessage M { int32 a; }", "schema:2:"},
		{Protobuf, message("int32 a = 1; int32 b = 1;"), "same tag"},
		{Protobuf, message("int32 a = 1 [deprecated = 7];"), "expecting bool"},
		{Protobuf, message("Other a = 1;") + `import "other.proto";`, "add a reference for the import of other.proto"},
		{Protobuf, message(series(10_001, "int32 f@ = @;", "")), "more than 10000 members"},
		{Protobuf, proto3 + "option (a) = " + nested(1000, "{a:", "1", "}") + ";", "100 levels"},
		{Protobuf, proto3 + "message " + strings.Repeat("M", 1025) + " {}", "1024 bytes"},
		{Protobuf, proto3 + nested(30, "message M{", series(9000, "int32 f@=@[(a)=1,(b)=2];", ""), "}"), "the formatted schema has"},
		{Protobuf, message("map<int32, M> a = 1; AEntry b = 2;"), "the entry of a map"},
		{Protobuf, message("") + "/* open", "comment"},
		{Protobuf, message(series(4000, "M f@ = @ [(m) = {f1: {}}];", "")) +
			`import "google/protobuf/descriptor.proto"; extend google.protobuf.FieldOptions { M m = 5000; }`, "too many options"},
		{JSON, `[]`, "must be an object"},
		{JSON, `{"properties":{"a":{"type":"text"}}}`, "properties: a: type: must be one or more of"},
		{JSON, `{"required":"a"}`, "array of property names"},
		{JSON, `{"maximum":1e999999999}`, "exponent"},
		{JSON, `{"multipleOf":0}`, "positive"},
		{JSON, `{"$ref":"#/$defs/a"}`, "no such definition"},
		{JSON, `{"$ref":"https://schemas.invalid/a.json"}`, "never opened"},
		{JSON, `{"$ref":"file:a.json"}`, "never opened"},
	} {
		_, err := Parse(c.kind, c.text, nil)
		expectError(t, fmt.Sprintf("%.80s", c.text), err, c.want)
	}
}

func TestReferencesAreBounded(t *testing.T) {
	_, err := Parse(Avro, `"int"`, make([]Reference, MaxReferences+1))
	expectError(t, "count", err, "the limit is 200")
	_, err = Parse(Avro, `"int"`, []Reference{{Text: strings.Repeat(" ", maxTotalSize)}})
	expectError(t, "size", err, "the limit is 4 MiB")
	_, err = Parse(Protobuf, `import "a";`, []Reference{{Name: "a", Text: `import "b";`}, {Name: "b", Text: `import "a";`}})
	expectError(t, "cycle", err, "a imports itself")
	var ladder []Reference
	for i := range 60 {
		ladder = append(ladder, Reference{Name: fmt.Sprint(i), Text: fmt.Sprintf(`import public "%d"; import public "%d";`, i-1, i-2)})
	}
	_, err = Parse(Protobuf, `import "59"; message M { optional Missing m = 1; }`, ladder)
	expectError(t, "public imports", err, "more than 1000 imports")
	_, err = Parse(Protobuf, "package "+series(100, "p", ".")+`; import "11"; message M {`+series(1000, "optional M f@ = @;", "")+"}", ladder)
	expectError(t, "names in many files", err, "too many type names")
}

func TestStoredSchemasAreParsedLeniently(t *testing.T) {
	for kind, text := range map[string]string{
		Avro:     record(`{"name":"a-b","order":"up","aliases":1,"type":{"type":"enum","name":"1","symbols":["x y"],"default":"z"}}`),
		Protobuf: message("int32 a = 1 [deprecated = 7, colour = RED];"),
		JSON:     `{"required":true,"properties":{"a":{"$ref":"gone.json"},"b":7}}`,
	} {
		_, err := ParseStored(kind, text, nil)
		expectError(t, kind, err, "")
	}
}

func TestLayoutDoesNotChangeTheIdentity(t *testing.T) {
	for kind, text := range map[string]string{Avro: `[ "null", "int" ]`, Protobuf: message("int32 a = 1;"), JSON: `{ "type": "null" }`} {
		saved := "\ufeff" + strings.ReplaceAll(text, " ", "\r\n\t")
		expectText(t, kind, mustParse(t, kind, saved).Text(), mustParse(t, kind, text).Text())
	}
}

func TestAnotherKindIsIncompatible(t *testing.T) {
	const text = `{"type":"string"}`
	old, candidate := mustParse(t, "", text), mustParse(t, JSON, text)
	expect(t, "forward", Check(candidate, old, Rules{Forward: true}), "is JSON and the old schema is AVRO")
	expect(t, "none", Check(candidate, old, Rules{}), "")
}

// largeChanges are compatible changes of schemas of up to MaxSize, by kind.
func largeChanges() map[string][2]string {
	both := func(text, narrow, wide string) [2]string {
		return [2]string{text, strings.ReplaceAll(text, narrow, wide)}
	}
	return map[string][2]string{
		Avro:     both(record(series(24_000, `{"name":"f@","type":["null","int"]}`, ",")), "int", "long"),
		Protobuf: both(proto3+series(4, "message M@ {"+series(10_000, "int32 f@ = @;", "")+"}", ""), "int32", "int64"),
		JSON:     both(open(series(36_000, `"f@":{"type":"integer"}`, ",")), "integer", "number"),
	}
}

func BenchmarkLargestSchemas(b *testing.B) {
	for kind, texts := range largeChanges() {
		b.Run(kind+"/parse", func(b *testing.B) {
			for b.Loop() {
				mustParse(b, kind, texts[0])
			}
		})
		b.Run(kind+"/check", func(b *testing.B) {
			old, candidate := mustParse(b, kind, texts[0]), mustParse(b, kind, texts[1])
			for b.Loop() {
				Check(candidate, old, Rules{Backward: true})
			}
		})
	}
}

// checkPrinting requires that each printed form of a schema parses, prints as itself and means the same.
func checkPrinting(t *testing.T, s *Schema) {
	for _, form := range []func(*Schema) string{(*Schema).Text, (*Schema).Normalized} {
		again := mustParse(t, s.Kind(), form(s))
		expectText(t, "printed again", form(again), form(s))
		if problems := Check(again, s, Rules{Backward: true, Forward: true}); problems != nil && !strings.Contains(problems[0], "too complex") {
			t.Errorf("%s is incompatible with itself: %v", form(s), problems)
		}
	}
}

func fuzzChanges(f *testing.F, kind string, changes []change) {
	for _, c := range changes {
		f.Add(c.old, c.new)
	}
	f.Fuzz(func(t *testing.T, oldText, newText string) {
		candidate, err := Parse(kind, newText, nil)
		if err != nil {
			if strings.Contains(err.Error(), "runtime error") {
				t.Fatal(err)
			}
			return
		}
		checkPrinting(t, candidate)
		candidate.ValidateJSON([]byte(oldText))
		if old, err := ParseStored(kind, oldText, nil); err == nil {
			old.Normalized()
			Check(candidate, old, Rules{Backward: true, Forward: true})
		}
	})
}

func FuzzAvro(f *testing.F) { fuzzChanges(f, Avro, append(avroChanges(), change{new: avroSample})) }

func FuzzJSON(f *testing.F) { fuzzChanges(f, JSON, jsonChanges()) }

func FuzzProtobuf(f *testing.F) {
	changes := protobufChanges()
	for _, text := range protobufSamples {
		changes = append(changes, change{old: text, new: text}, change{new: serialized(f, mustParse(f, Protobuf, text))})
	}
	fuzzChanges(f, Protobuf, changes)
}

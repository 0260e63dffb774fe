package export

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/avro/ocf"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/tableoption"
	"github.com/firnlog/firn/internal/testing/golden"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/typed/typedtest"
)

// Tests put hidden into every excluded field, and shown into a field that stays. Both are short enough for statistics
// and for the quotes in errors.
const hidden, shown = "S3CR3T", "V1S1BL"

// newExcludingWorld returns a topic whose export appends to uncompressed files.
func newExcludingWorld(t *testing.T, schema, list string) *keyedWorld {
	w := newKeyedWorld(t, 1)
	w.request.Layout.Mode, w.request.Layout.Schema = "", schema
	w.exclude(list)
	return w
}

func (w *keyedWorld) exclude(list string) {
	w.t.Helper()
	w.request.Layout.Exclude = nil
	if list != "" {
		must(w.t, w.request.Layout.Set(tableoption.Exclude, list))
	}
}

// holders returns the names of all outputs that contain text, also in base64: the notes, and every version of every
// object, with manifests decompressed.
func (w *keyedWorld) holders(text string) (names []string) {
	forms := []string{text}
	for shift := range 3 {
		encoded := base64.RawStdEncoding.EncodeToString([]byte(strings.Repeat(" ", shift) + text))
		forms = append(forms, encoded[2*shift:len(encoded)-1])
	}
	search := func(name string, data []byte) {
		if slices.ContainsFunc(forms, func(form string) bool { return bytes.Contains(data, []byte(form)) }) {
			names = append(names, name)
		}
	}
	search("notes", fmt.Append(nil, w.notes))
	for key, data := range w.bucket.AllVersions() {
		if strings.HasSuffix(key, ".avro") {
			reader, err := ocf.NewReader(bytes.NewReader(data))
			for data = nil; err == nil; {
				var entry any
				err = reader.Decode(&entry)
				data = fmt.Appendf(data, "%s", entry)
			}
			same(w.t, errors.Is(err, io.EOF), true)
		}
		search(key, data)
	}
	return names
}

// exportHiding exports, compares the totals, and fails if any output has the hidden value.
func (w *keyedWorld) exportHiding(rows, dead int64) Result {
	w.t.Helper()
	result := w.export()
	w.notes = append(w.notes, fmt.Sprintf("%+v", result))
	if holders := w.holders(hidden); len(holders) > 0 || result.Rows != rows || result.Dead != dead {
		w.t.Fatalf("%d rows and %d dead letters; the excluded value is in %q", result.Rows, result.Dead, holders)
	}
	if !slices.ContainsFunc(w.holders(shown), func(key string) bool { return strings.HasSuffix(key, ".parquet") }) {
		w.t.Fatal("the search does not find a value that was exported")
	}
	return result
}

// checkRows compares the field columns of the table's rows, as JSON.
func (w *keyedWorld) checkRows(want ...string) {
	w.t.Helper()
	var got []string
	for _, row := range w.cells() {
		for name, cell := range row {
			if strings.HasPrefix(name, "kafka_") || string(cell) == "null" {
				delete(row, name)
			}
		}
		text, err := json.Marshal(row)
		must(w.t, err)
		got = append(got, strings.ReplaceAll(string(text), shown, "+"))
	}
	same(w.t, got, want)
}

func (w *keyedWorld) checkRejected(want string) {
	w.t.Helper()
	_, err := w.try(w.bucket)
	rejected(w.t, err, want)
	if strings.Contains(err.Error(), hidden) || len(w.holders(hidden)) > 0 {
		w.t.Fatalf("%v; the excluded value is in %q", err, w.holders(hidden))
	}
}

// plant replaces ! with the hidden value, and + with the shown one, as JSON strings.
func plant(text string) string {
	return strings.NewReplacer("!", `"`+hidden+`"`, "+", `"`+shown+`"`).Replace(text)
}

func TestExclusionsKeepJSONFieldsOutOfEveryOutput(t *testing.T) {
	for _, plain := range []bool{false, true} {
		w := newExcludingWorld(t, SchemaInfer, "email,user.phone,items[].card,by.*.pin,secrets,late?")
		w.plain = plain
		w.put(0, "k", plant(`{"n":1,"note":+,"email":!,"user":{"phone":!,"id":2},"items":[{"card":!,"q":3},{"q":4}],`+
			`"by":{"a.b":{"pin":!,"x":5}},"secrets":{"a":[!]}}`))
		w.exportHiding(1, 0)
		w.checkNoted("no sampled record has the field late", true)
		if !plain {
			w.checkRows(`{"by":{"a_b":{"x":5}},"items":[{"q":3},{"q":4}],"n":1,"note":"+","user":{"id":2}}`)
		}
		w.exclude("") // the destination remembers them
		for _, value := range []string{
			"\uFEFF" + ` { "EMAIL" : ! , "e\u006dail":!, "email":[!], "late":! } `,
			`{"n":{"x":1},"user":[[{"phone":!,"id":"other type"}]],"items":{"card":!,"q":1}}`,
			`{"user.phone":!,"secrets.a":!,"items":[7,{"card":{"deep":!},"new":true}]}`,
			`{"email":!x}`, `{"email":!`, `[{"email":!}]`, `!`, "{\"n\":\"\xff\",\"email\":!}", ``,
		} {
			w.put(0, "k", plant(value))
		}
		w.put(0, plant(`{"email":!}`), `{"n":1}`)
		if result := w.exportHiding(4, 6); len(result.Misfits) == 0 {
			t.Error("no value went to the column other")
		}
		letters := string(bytes.Join(slices.Collect(maps.Values(w.files(".jsonl"))), nil))
		same(t, strings.Count(letters, `"key":"k","value":"","headers":[],"value_encoding":"omitted"`), 5)
		same(t, strings.Count(letters, `"key":null,"value":"","headers":[],"value_encoding":"omitted"`), 1)
	}
}

func TestExclusionsFollowAvroFieldsThroughRenames(t *testing.T) {
	const rest = `{"name":"note","type":"string"},{"name":"tags","type":{"type":"map","values":"string"}},` +
		`{"name":"items","type":{"type":"array","items":{"type":"record","name":"Item","fields":[` +
		`{"name":"card","type":"bytes"},{"name":"q","type":"int"}]}}},{"name":"only","type":{"type":"record",` +
		`"name":"Only","fields":[{"name":"pin","type":["null","long","string"]}]}}`
	for _, name := range []string{"email", "mail"} {
		w := newExcludingWorld(t, "", name+",tags.ssn,items.card,only.pin")
		registry := w.useRegistry()
		row := func(field string) fields {
			return fields{
				field: hidden, "note": shown, "tags": fields{"a": "1", "ssn": hidden, "z": "2"},
				"items": []any{fields{"card": []byte(hidden), "q": 3}}, "only": fields{"pin": hidden},
			}
		}
		old := registry.Avro("events-value", typedtest.Record(`{"name":"email","type":"string"},`+rest))(row("email"))
		renamed := registry.Avro("events-value", typedtest.Record(`{"name":"mail","aliases":["email"],"type":"string"},`+rest))
		w.add(0, old, renamed(row("mail")), old+"trailing", hidden)
		same(t, len(w.exportHiding(2, 2).Misfits), 0)
		want := `{"items":[{"q":3}],"note":"+","only":"{}","tags":{"a":"1","z":"2"}}`
		w.checkRows(want, want)
		same(t, slices.ContainsFunc(w.table().Schema().Fields, func(f iceberg.Field) bool { return strings.Contains(f.Name, "mail") }), false)
	}
}

func TestExclusionsFollowProtobufFieldsAndDropUnknownOnes(t *testing.T) {
	w := newExcludingWorld(t, "", "users.email")
	registry := w.useRegistry()
	field := func(number protowire.Number, content string) string {
		return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), content))
	}
	version := func(list, user string) string {
		return registry.Add("events-value", "PROTOBUF", `syntax = "proto3"; message Row { repeated User `+list+` = 1; } `+
			`message User { string note = 1; `+user+` }`) + "\x00" + field(1, field(1, shown)+field(2, hidden))
	}
	w.add(0, version("users", ""), version("users", "string email = 2;"))
	w.exportHiding(2, 0)
	w.add(0, version("people", "string contact = 2;"))
	w.exportHiding(1, 0)
	w.checkNoted("also leaving out people.email, users.contact, people.contact,", true)
	w.checkRows(slices.Repeat([]string{`{"users":[{"note":"+"}]}`}, 3)...)
}

func TestExclusionsFollowProtobufFieldsWithoutACommonSubject(t *testing.T) {
	field := func(number protowire.Number, content string) string {
		return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), content))
	}
	user := field(1, shown) + field(2, hidden)
	for _, plain := range []bool{false, true} {
		w := newExcludingWorld(t, "", "email,users.email,by.*.email")
		w.plain = plain
		registry := w.useRegistry()
		for _, names := range [][2]string{{"email", "users"}, {"contact", "users"}, {"mail", "people"}} {
			prefix := registry.Add("by-"+names[0], "PROTOBUF", fmt.Sprintf(`syntax = "proto3"; message Row { string note = 1; `+
				`string %s = 2; repeated User %s = 3; map<string, User> by = 4; } `+
				`message User { string note = 1; string %[1]s = 2; }`, names[0], names[1]))
			w.add(0, prefix+"\x00"+user+field(3, user)+field(4, field(1, "k")+field(2, user)))
			w.exportHiding(1, 0)
		}
		if !plain {
			w.checkRows(slices.Repeat([]string{`{"by":{"k":{"note":"+"}},"note":"+","users":[{"note":"+"}]}`}, 3)...)
		}
	}
}

func TestExclusionsApplyToJSONWithASchema(t *testing.T) {
	connect, registered := newExcludingWorld(t, SchemaConnect, "email"), newExcludingWorld(t, "", "email")
	prefix := registered.useRegistry().Add("events-value", "JSON",
		`{"type":"object","properties":{"note":{"type":"string"},"email":{"type":"string"}}}`)
	for _, payload := range []string{plant(`{"note":+,"email":!}`), plant(`{"email":!x}`)} {
		connect.add(0, connectValue(`{"field":"note","type":"string"},{"field":"email","type":"string"}`, payload))
		registered.add(0, prefix+payload)
	}
	for _, w := range []*keyedWorld{connect, registered} {
		w.exportHiding(1, 1)
		w.checkRows(`{"note":"+"}`)
		same(t, strings.Contains(w.table().Properties[keyColumns], "email"), false)
	}
}

func TestExclusionsCoverBothRowsOfAChangeEvent(t *testing.T) {
	event := plant(`{"before":{"id":1,"email":!},"after":{"id":1,"note":+,"email":!},"op":"u"}`)
	for _, c := range []struct{ mode, right, wrong, row string }{
		{ModeAppend, "after.email", "email", `{"after":{"id":1,"note":"+"},"before":{"id":1},"op":"u"}`},
		{ModeAppend, "before,after.email", "after.mail", `{"after":{"id":1,"note":"+"},"op":"u"}`},
		{ModeDebezium, "email", "after.email", `{"id":1,"note":"+"}`},
	} {
		w := newExcludingWorld(t, SchemaInfer, c.wrong)
		w.request.Layout.Mode = c.mode
		w.put(0, `{"id":1}`, event)
		w.checkRejected("no sampled record has the field " + c.wrong)
		w.exclude(c.right)
		w.exportHiding(1, 0)
		w.checkRows(c.row)
	}
}

func TestExclusionsHideTheDefaultsAndPlaceholdersOfDebezium(t *testing.T) {
	w := newExcludingWorld(t, SchemaConnect, "email?")
	w.request.Layout.Mode = ModeDebezium
	event := func(more, after string) string {
		return plant(connectValue(`{"field":"after","type":"struct","fields":[{"field":"note","type":"string"}`+more+`]}`,
			`{"op":"u","after":`+after+`}`))
	}
	const email = `,{"field":"email","type":"string","default":!}`
	w.put(0, "a", event("", `{"note":+}`))
	w.exportHiding(1, 0)
	w.put(0, "b", event(email, `{"note":+,"email":!}`))
	w.put(0, "c", event(email, `{"note":+,"email":"__debezium_unavailable_value"}`))
	w.exportHiding(2, 0)
	w.checkCounted("")
	w.put(0, "", event(email, `{"note":+,"email":!}`))
	w.exportHiding(0, 1)
	w.checkRows(slices.Repeat([]string{`{"note":"+"}`}, 3)...)
}

func TestExclusionsOfKeyFieldsAreRejected(t *testing.T) {
	for _, key := range []string{plant(`{"email":!}`), hidden, "user:" + hidden, plant(`{"payload":{"id":!}}`)} {
		for _, mode := range []string{ModeAppend, ModeUpsert} {
			w := newExcludingWorld(t, SchemaInfer, "email")
			w.request.Layout.Mode = mode
			w.put(0, key, plant(`{"email":!}`))
			w.checkRejected("the key has the excluded field email")
		}
	}
	w := newExcludingWorld(t, "", "id")
	must(t, w.request.Layout.Set(tableoption.Bytes, "binary"))
	registry, text := w.useRegistry(), typedtest.Record(`{"name":"id","type":"int"}`)
	w.put(0, registry.Avro("events-key", text)(fields{"id": 1}), registry.Avro("events-value", text)(fields{"id": 1}))
	w.checkRejected("the key has the excluded field id")
}

func TestExclusionsOfValuesThatKeysHoldInAnotherFormAreRejected(t *testing.T) {
	for _, c := range [][3]string{
		{"名前", `{"name":"\u540d\u524d"}`, "name"},
		{"\x00\x00\x00\x00\x07\x5b\xcd\x15", `{"ssn":123456789}`, "ssn"},
		{"\x07\x5b\xcd\x15", `{"ssn":123456789}`, "ssn"},
		{`{"id":7}`, `{"before":null,"after":{"id":7},"op":"c"}`, "after.id"},
	} {
		t.Run(c[2], func(t *testing.T) {
			w := newExcludingWorld(t, SchemaInfer, c[2])
			w.put(0, c[0], c[1])
			w.checkRejected("the key has the excluded field " + c[2])
		})
	}
	w := newExcludingWorld(t, "", "ssn")
	registry, record := w.useRegistry(), func(name string) string {
		return typedtest.Record(`{"name":"` + name + `","type":"int"}`)
	}
	w.put(0, registry.Avro("events-key", record("id"))(fields{"id": 123456789}),
		registry.Avro("events-value", record("ssn"))(fields{"ssn": 123456789}))
	w.checkRejected("the key has the excluded field ssn")
}

func TestExclusionsOfValuesThatHeadersHoldGiveAWarning(t *testing.T) {
	for header, warns := range map[string]bool{"to:" + hidden: true, shown: false, "7": false} {
		w := newExcludingWorld(t, SchemaInfer, "email,age")
		w.batch(0, record.PlainProducer(), func(b *record.Builder) {
			b.Append(0, nil, []byte(plant(`{"note":+,"email":!,"age":7}`)),
				record.Header{Key: "null"}, record.Header{Key: "user", Value: []byte(header)})
		})
		same(t, w.export().Rows, int64(1))
		notes := fmt.Sprint(w.notes)
		same(t, strings.Contains(notes, "the header"), warns)
		same(t, strings.Contains(notes, `the header "user" has the value of the field email`), warns)
		same(t, strings.Contains(notes, hidden), false)
	}
}

func TestExclusionsAreEachCheckedForMisspellings(t *testing.T) {
	for _, list := range []string{"before,after.%s", "op,*.%s"} {
		w := newExcludingWorld(t, SchemaInfer, fmt.Sprintf(list, "emial"))
		w.put(0, "k", plant(`{"before":null,"after":{"note":+,"email":!},"op":"c"}`))
		w.checkRejected(".emial, so nothing was exported")
		w.exclude(fmt.Sprintf(list, "email"))
		w.exportHiding(1, 0)
	}
	w := newExcludingWorld(t, SchemaInfer, "user,user.email")
	w.put(0, "k", plant(`{"note":+,"user":{"email":!}}`))
	w.exportHiding(1, 0)
}

func TestAnExclusionThatNoMatchHasNamesTheExpression(t *testing.T) {
	w := newExcludingWorld(t, SchemaInfer, "email")
	w.request.Layout.Where = "n > 1"
	w.put(0, "k", plant(`{"n":1,"email":!}`))
	w.checkRejected("no sampled record that matches --where has the field email")
	w.put(0, "k", plant(`{"n":2,"note":+,"email":!}`))
	w.exportHiding(1, 0)
}

func TestExclusionsRejectConflictingOptions(t *testing.T) {
	for _, c := range [][3]string{
		{tableoption.Schema, SchemaRaw, "--exclude requires --schema"},
		{tableoption.Schema, SchemaConnect, "--schema connect fits no sampled record"},
		{tableoption.Schema, SchemaInfer, "--schema infer requires JSON objects"},
		{tableoption.Types, "user[].id=long", "the field user[].id is excluded"},
		{tableoption.PartitionBy, "bucket(4,user.id)", "cannot partition by user.id: the field is excluded"},
	} {
		w := newExcludingWorld(t, SchemaInfer, "user")
		must(t, w.request.Layout.Set(c[0], c[1]))
		w.add(0, plant(`{"user":!x}`))
		w.checkRejected(c[2])
	}
}

func TestExclusionsAreFixedByTheFirstRecords(t *testing.T) {
	for _, plain := range []bool{false, true} {
		w := newExcludingWorld(t, SchemaInfer, "emial")
		w.plain = plain
		w.export()
		w.exclude("email,phon")
		w.export()
		w.exclude("")
		w.add(0, plant(`{"note":+,"email":!,"phone":!}`))
		w.checkRejected("no sampled record has the field phon,")
		w.exclude("email,phone")
		w.exportHiding(1, 0)
		w.add(0, plant(`{"email":!,"phone":!}`))
		for _, list := range []string{"email", "email,phone,note"} {
			w.exclude(list)
			w.checkRejected("the table was created with --exclude email,phone")
		}
		w.exclude("Phone?,email")
		w.exportHiding(1, 0)

		w = newExcludingWorld(t, SchemaInfer, "")
		w.plain = plain
		w.export()
		w.exclude("email")
		w.checkRejected("the table was created without --exclude")
	}
}

func TestExclusionsRaiseTheVersionOfPlanAndTable(t *testing.T) {
	const file = "testdata/plan-v5.golden"
	prepare := func(list string) *keyedWorld {
		w := newExcludingWorld(t, "", list)
		w.add(0, w.useRegistry().Avro("events-value", typedtest.Record(`{"name":"note","type":"string"},`+
			`{"name":"mail","aliases":["email"],"type":"string"}`))(fields{"note": shown, "mail": hidden}))
		return w
	}
	w := prepare("mail,user.phone?")
	_, plan := w.begin()
	plan.ID = "01"
	got, err := json.MarshalIndent(plan, "", " ")
	must(t, err)
	golden.Check(t, file, string(got))

	w = prepare("")
	w.plain = true
	must(t, Ledger{Bucket: w.bucket}.write(t.Context(), planKey(1), json.RawMessage(got)))
	w.exportHiding(1, 0)

	w = prepare("mail")
	w.exportHiding(1, 0)
	same(t, w.table().Properties[keyVersion], "5")
	_, err = iceberg.WithProperties(t.Context(), catalogOf(w.bucket), w.table(), Layout{Schema: SchemaRegistry}.stored())
	must(t, err)
	w.exclude("")
	w.checkRejected("it lacks the excluded fields")
}

func TestExclusionsLeaveRowsAndDeadLettersErasable(t *testing.T) {
	w := newExcludingWorld(t, SchemaInfer, "email")
	for _, key := range []string{"erased-key", "kept-key"} {
		w.put(0, key, plant(`{"note":+,"email":!}`))
		w.put(0, key, plant(`{"email":!x}`))
	}
	w.exportHiding(2, 2)
	erased, err := w.erase(w.bucket, Erasure{ID: "1", Ends: []int64{4}, Selects: func(_ int32, _ int64, key []byte) bool {
		return string(key) == "erased-key"
	}})
	must(t, err)
	same(t, erased, int64(2))
	same(t, w.holders("erased-key"), []string(nil))
}

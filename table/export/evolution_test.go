package export

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"math/big"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/avro"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/typed/typedtest"
)

var evolutionSeeds = flag.Uint64("evolutions", 24, "seeds of TestEveryValueOfAnEvolvingSchemaIsInAColumnOrCounted")

// scalarType is a type in a schema language, with values that its encoder accepts.
type scalarType struct {
	text   string
	values []any
}

func scalarTypes(kind string) []scalarType {
	ints, longs := []any{0, -7, 1<<31 - 1}, []any{5, -1<<40 - 1, 1<<53 + 1}
	floats, doubles := []any{float32(0.5), float32(-3)}, []any{0.1, 4.0, -1e300}
	texts, binaries, booleans := []any{"n/a", "12", "abcd", `"é"`}, []any{[]byte("ok"), []byte{255, 0}}, []any{true, false}
	switch kind {
	case format.Protobuf:
		return []scalarType{
			{"int32", ints}, {"int64", longs}, {"uint32", []any{1<<32 - 1}}, {"uint64", []any{3, uint64(1<<64 - 1)}},
			{"float", floats}, {"double", doubles}, {"string", texts}, {"bytes", binaries}, {"bool", booleans},
		}
	case format.JSON:
		return []scalarType{
			{`{"type":"integer"}`, append(longs, "n/a")}, {`{"type":"number"}`, append(doubles, 1<<53+1)},
			{`{"type":"string"}`, texts}, {`{"type":"boolean"}`, booleans}, {`{"type":["number","string"]}`, []any{1.5, "x"}},
			{`{"type":"string","format":"date"}`, []any{"2026-02-03"}},
			{`{"type":"string","format":"date-time"}`, []any{"2026-02-03T04:05:06Z"}},
		}
	}
	huge, _ := new(big.Rat).SetString("123456789012345678901234567890123456.5")
	return []scalarType{
		{`"int"`, ints}, {`"long"`, longs}, {`"float"`, floats}, {`"double"`, doubles}, {`"string"`, texts},
		{`"bytes"`, binaries}, {`"boolean"`, booleans}, {`["long","string"]`, []any{6, "x"}},
		{avroDecimal(10, 2), []any{big.NewRat(999, 100), big.NewRat(-3, 1)}}, {avroDecimal(12, 4), []any{big.NewRat(1, 16)}},
		{avroDecimal(38, 1), []any{big.NewRat(1, 2), huge}},
	}
}

// evolvingField has one scalar, which may be nested.
type evolvingField struct {
	id, renames int
	nesting     int // none, a list, a map, a struct, or a list of structs
	scalarType
}

const nestings = 5

func (f evolvingField) name() string { return fmt.Sprintf("f%dv%d", f.id, f.renames) }

func (f evolvingField) nest(v any) any {
	return [nestings]any{v, []any{v}, fields{"k": v}, fields{"x": v}, []any{fields{"x": v}}}[f.nesting]
}

func (f evolvingField) declare(kind string) string {
	if kind == format.Protobuf {
		inner := fmt.Sprint("S", f.id)
		forms := [nestings]string{"optional " + f.text, "repeated " + f.text, "map<string," + f.text + ">", inner, "repeated " + inner}
		return fmt.Sprintf("message %s { optional %s x = 1; } %s %s = %d;", inner, f.text, forms[f.nesting], f.name(), f.id)
	}
	list := func(of string) string { return `{"type":"array","items":` + of + `}` }
	if kind == format.JSON {
		inner := `{"type":"object","properties":{"x":` + f.text + `}}`
		forms := [nestings]string{f.text, list(f.text), `{"type":"object","additionalProperties":` + f.text + `}`, inner, list(inner)}
		return fmt.Sprintf("%q:%s", f.name(), forms[f.nesting])
	}
	inner := fmt.Sprintf(`{"type":"record","name":"S%d","fields":[{"name":"x","type":%s}]}`, f.id, f.text)
	forms := [nestings]string{strings.Trim(f.text, "[]"), list(f.text), `{"type":"map","values":` + f.text + `}`, inner, list(inner)}
	aliases := ""
	if f.renames > 0 {
		aliases = fmt.Sprintf(`"f%dv%d"`, f.id, f.renames-1)
	}
	return fmt.Sprintf(`{"name":%q,"aliases":[%s],"type":["null",%s],"default":null}`, f.name(), aliases, forms[f.nesting])
}

type schemaVersion struct {
	*format.Schema
	fields []evolvingField
	prefix string
}

func (v schemaVersion) encode(t *testing.T, row fields) string {
	data, err := json.Marshal(row)
	must(t, err)
	switch v.Kind() {
	case format.JSON:
	case format.Protobuf:
		message := dynamicpb.NewMessage(v.Protobuf().File().Messages().Get(0))
		must(t, protojson.Unmarshal(data, message))
		data, err = proto.MarshalOptions{}.MarshalAppend([]byte{0}, message)
	default:
		data, err = avro.MustParse(v.Text()).AppendEncode(nil, row)
	}
	must(t, err)
	return v.prefix + string(data)
}

// evolution is a subject with random versions that the registry's rules accept.
type evolution struct {
	*rand.Rand
	kind     string
	rules    format.Rules
	registry *typedtest.Registry
	versions []schemaVersion
	lastID   int
}

func pick[T any](r *rand.Rand, list []T) T { return list[r.IntN(len(list))] }

func (e *evolution) mutate(list []evolvingField) []evolvingField {
	scalar := pick(e.Rand, scalarTypes(e.kind))
	if len(list) < 3 {
		e.lastID++
		return append(list, evolvingField{id: e.lastID, nesting: e.IntN(nestings), scalarType: scalar})
	}
	switch at := e.IntN(len(list)); e.IntN(16) {
	case 0:
		return slices.Delete(list, at, at+1)
	case 1:
		list[at].renames++
	case 2:
		list[at].nesting = e.IntN(nestings)
	default:
		list[at].scalarType = scalar
	}
	return list
}

func (e *evolution) register(t *testing.T) {
	var last schemaVersion
	if len(e.versions) > 0 {
		last = e.versions[len(e.versions)-1]
	}
	for range 50 {
		list := e.mutate(slices.Clone(last.fields))
		var parts []string
		for _, f := range list {
			parts = append(parts, f.declare(e.kind))
		}
		text := map[string]string{
			format.Avro: typedtest.Record(strings.Join(parts, ",")), format.Protobuf: `syntax = "proto3"; message Row {` + strings.Join(parts, " ") + "}",
			format.JSON: `{"type":"object","properties":{` + strings.Join(parts, ",") + "}}",
		}[e.kind]
		parsed, err := format.Parse(e.kind, text, nil)
		must(t, err)
		if last.Schema == nil || parsed.Text() != last.Text() && len(format.Check(parsed, last.Schema, e.rules)) == 0 {
			e.versions = append(e.versions, schemaVersion{parsed, list, e.registry.Add("events-value", e.kind, text)})
			return
		}
	}
}

// scalarsIn returns the text of each scalar in a cell, with bytes decoded.
func scalarsIn(t *testing.T, field iceberg.Field, cell json.RawMessage) (texts []string) {
	var members map[string]json.RawMessage
	var elements []json.RawMessage
	switch text := string(cell); {
	case text == "" || text == "null":
	case field.Type == iceberg.Struct:
		must(t, json.Unmarshal(cell, &members))
		for _, child := range field.Children {
			texts = append(texts, scalarsIn(t, child, members[child.Name])...)
		}
	case field.Type == iceberg.Map:
		must(t, json.Unmarshal(cell, &members))
		for _, value := range members {
			texts = append(texts, scalarsIn(t, field.Children[1], value)...)
		}
	case field.Type == iceberg.List:
		must(t, json.Unmarshal(cell, &elements))
		for _, element := range elements {
			texts = append(texts, scalarsIn(t, field.Children[0], element)...)
		}
	case field.Type == iceberg.Float: // its text is only the shortest that identifies it
		f, err := strconv.ParseFloat(text, 32)
		must(t, err)
		return []string{fmt.Sprint(f)}
	case field.Type == iceberg.Binary:
		var data []byte
		must(t, json.Unmarshal(cell, &data))
		return []string{string(data)}
	default:
		_ = json.Unmarshal(cell, &text)
		return []string{text}
	}
	return texts
}

// shows reports whether a text is a value, or JSON that has just that value.
func shows(text string, value any) bool {
	want := fmt.Sprint(value)
	data, isBinary := value.([]byte)
	if isBinary {
		want = string(data)
	}
	a, isNumber := new(big.Rat).SetString(text)
	if b, both := new(big.Rat).SetString(want); text == want || isNumber && both && a.Cmp(b) == 0 {
		return true
	}
	inner := strings.NewReplacer(`{"k":`, "", `{"x":`, "", "[", "", "]", "", "}", "").Replace(text)
	if unquoted, err := strconv.Unquote(inner); err == nil {
		inner = unquoted
		if isBinary {
			decoded, _ := base64.StdEncoding.DecodeString(inner)
			return bytes.Equal(decoded, data)
		}
	}
	return inner != text && shows(inner, value)
}

// checkValues returns how many values are in no column, and fails if a column has another value than its record.
func (w *keyedWorld) checkValues(written []map[int]any) (missing int64) {
	t, schema := w.t, w.table().Schema()
	rows, want := w.cells(), len(written)
	if w.request.Layout.Upserts() {
		want = len(w.model)
	}
	if len(rows) != want {
		t.Fatalf("%d rows, want %d", len(rows), want)
	}
	for _, row := range rows {
		offset, _ := strconv.Atoi(string(row["kafka_offset"]))
		found := map[int]bool{}
		for _, field := range schema.Fields {
			var id int
			if _, err := fmt.Sscanf(field.Name, "f%dv", &id); err != nil {
				continue
			}
			for _, text := range scalarsIn(t, field, row[field.Name]) {
				found[id] = true
				if !shows(text, written[offset][id]) {
					t.Fatalf("offset %d has %s in %s, want %#v; notes %q", offset, row[field.Name], field.Name, written[offset][id], w.notes)
				}
			}
		}
		for id, value := range written[offset] {
			if !found[id] {
				missing++
				t.Logf("offset %d lacks %v in field %d: %s", offset, value, id, row)
			}
		}
	}
	return missing
}

package schema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/schema/format"
)

// modelType is an Avro type whose fields keep their ids, so that what a reader sees follows without Avro's rules.
type modelType struct {
	kind    string
	names   []string // of a record or enum, the newest first
	fields  []modelField
	symbols []string // the first is the default
	item    *modelType
}

type modelField struct {
	id    int
	names []string // the newest first
	modelType
	fallback any // a model value: a record is a map by id
}

type evolver struct {
	*rand.Rand
	serial int
}

func (e *evolver) name(prefix string) string {
	e.serial++
	return prefix + strconv.Itoa(e.serial)
}

func pick[T any](e *evolver, among ...T) T { return among[e.IntN(len(among))] }

func (e *evolver) newType(depth int) modelType {
	t := modelType{kind: pick(e, "int", "long", "float", "double", "string", "bytes", "boolean", "enum")}
	if depth > 0 && e.IntN(2) == 0 {
		t.kind = pick(e, "record", "record", "array", "map", "optional")
	}
	switch t.kind {
	case "enum":
		t.names, t.symbols = []string{e.name("E")}, []string{e.name("S"), e.name("S"), e.name("S")}
	case "record":
		return e.newRecord(depth - 1)
	case "array", "map", "optional":
		if t.item = new(e.newType(depth - 1)); t.item.kind == "optional" {
			t.item = t.item.item
		}
	}
	return t
}

func (e *evolver) newRecord(depth int) modelType {
	t := modelType{kind: "record", names: []string{e.name("R")}}
	for range 1 + e.IntN(4) {
		t.fields = append(t.fields, e.newField(e.name("f"), depth))
	}
	return t
}

func (e *evolver) newField(name string, depth int) modelField {
	field := modelField{names: []string{name}, modelType: e.newType(depth)}
	e.serial++
	field.id, field.fallback = e.serial, e.value(field.modelType)
	return field
}

func (e *evolver) value(t modelType) any {
	switch t.kind {
	case "int":
		return pick[int64](e, 0, -7, 16777217)
	case "long":
		return pick[int64](e, 0, 42, 9007199254740993)
	case "float":
		return float64(pick[float32](e, 0, 0.1, -2.5))
	case "double":
		return pick(e, 0, 0.1, 1e30)
	case "string", "bytes":
		return pick(e, "", "a", `"\`)
	case "boolean":
		return e.IntN(2) == 0
	case "enum":
		return pick(e, t.symbols...)
	case "optional":
		return pick(e, nil, e.value(*t.item))
	case "array":
		return []any{e.value(*t.item), e.value(*t.item)}[:e.IntN(3)]
	case "map":
		return map[string]any{"b": e.value(*t.item), "a": e.value(*t.item)}
	}
	record := map[int]any{}
	for _, field := range t.fields {
		record[field.id] = e.value(field.modelType)
	}
	return record
}

// evolve returns a version that can read all earlier ones.
func (e *evolver) evolve(t modelType) modelType {
	if t.item != nil {
		t.item = new(e.evolve(*t.item))
	}
	if len(t.names) > 0 && e.IntN(5) == 0 {
		t.names = append([]string{e.name("N")}, t.names...)
	}
	switch t.kind {
	case "int", "long", "float":
		numbers := []string{"int", "long", "float", "double"}
		t.kind = pick(e, t.kind, pick(e, numbers[slices.Index(numbers, t.kind):]...))
	case "string", "bytes":
		t.kind = pick(e, t.kind, t.kind, "string", "bytes")
	case "enum":
		t.symbols = append(slices.Delete(slices.Clone(t.symbols), 1, 1+e.IntN(2)), e.name("S"))
	case "record":
		old := t.fields
		t.fields = nil
		for _, field := range old {
			before := field.modelType
			field.modelType = e.evolve(before)
			switch e.IntN(8) {
			case 0:
				continue
			case 1:
				if field.kind != "optional" {
					field.modelType = modelType{kind: "optional", item: new(field.modelType)}
				}
			case 2, 3:
				if len(field.names) == 1 && field.names[0][0] == 'f' && e.IntN(4) == 0 { // a new field takes the name
					t.fields = append(t.fields, e.newField(field.names[0], 0))
					t.fields[len(t.fields)-1].names = append(t.fields[len(t.fields)-1].names, e.name("reused"))
				}
				if !strings.HasPrefix(field.names[len(field.names)-1], "reused") {
					field.names = append([]string{e.name("g")}, field.names...)
				}
			}
			field.fallback = e.value(field.modelType)
			t.fields = append(t.fields, field)
		}
		// Without the renamed field, nothing says that the new field with its name is another one.
		t.fields = slices.DeleteFunc(slices.Clone(t.fields), func(field modelField) bool {
			return strings.HasPrefix(field.names[len(field.names)-1], "reused") &&
				!slices.ContainsFunc(t.fields, func(other modelField) bool { return slices.Index(other.names, field.names[0]) > 0 })
		})
		for range e.IntN(3) {
			t.fields = append(t.fields, e.newField(e.name("f"), 1))
		}
		e.Shuffle(len(t.fields), func(i, j int) { t.fields[i], t.fields[j] = t.fields[j], t.fields[i] })
	}
	return t
}

func (t modelType) schema(nullFirst bool) any {
	switch t.kind {
	case "optional":
		if nullFirst {
			return []any{"null", t.item.schema(true)}
		}
		return []any{t.item.schema(true), "null"}
	case "array":
		return map[string]any{"type": "array", "items": t.item.schema(true)}
	case "map":
		return map[string]any{"type": "map", "values": t.item.schema(true)}
	case "enum":
		return map[string]any{"type": "enum", "name": t.names[0], "aliases": t.names[1:], "symbols": t.symbols, "default": t.symbols[0]}
	case "record":
		fields := []any{}
		for _, f := range t.fields {
			fields = append(fields, map[string]any{
				"name": f.names[0], "aliases": f.names[1:], "type": f.schema(f.fallback == nil), "default": f.read(f.fallback, f.modelType),
			})
		}
		return map[string]any{"type": "record", "name": t.names[0], "namespace": "shop", "aliases": t.names[1:], "fields": fields}
	}
	return t.kind
}

// read returns a value of the written type as t shows it.
func (t modelType) read(value any, written modelType) any {
	switch {
	case value == nil:
		return nil
	case t.kind == "optional":
		return t.item.read(value, written)
	case written.kind == "optional":
		return t.read(value, *written.item)
	}
	switch value := value.(type) {
	case int64:
		return map[string]any{"int": value, "long": value, "float": shortest(float32(value)), "double": float64(value)}[t.kind]
	case float64:
		return map[string]any{"float": shortest(float32(value)), "double": value}[t.kind]
	case string:
		if t.kind == "enum" && !slices.Contains(t.symbols, value) {
			return t.symbols[0]
		}
	case []any:
		items := []any{}
		for _, item := range value {
			items = append(items, t.item.read(item, *written.item))
		}
		return items
	case map[string]any:
		return map[string]any{"a": t.item.read(value["a"], *written.item), "b": t.item.read(value["b"], *written.item)}
	case map[int]any:
		record := map[string]any{}
		for _, old := range written.fields {
			if !slices.ContainsFunc(t.fields, func(f modelField) bool { return f.id == old.id }) {
				record[old.names[0]] = old.read(value[old.id], old.modelType)
			}
		}
		for _, f := range t.fields {
			record[f.names[0]] = f.read(f.fallback, f.modelType)
			if at := slices.IndexFunc(written.fields, func(old modelField) bool { return old.id == f.id }); at >= 0 {
				record[f.names[0]] = f.read(value[f.id], written.fields[at].modelType)
			}
		}
		return record
	}
	return value
}

func shortest(number float32) float64 {
	wide, _ := strconv.ParseFloat(fmt.Sprint(number), 64)
	return wide
}

// treeOf parses JSON. A number is an int64 or a float64, as in a filter.
func treeOf(t *testing.T, text []byte) (tree any) {
	decoder := json.NewDecoder(bytes.NewReader(WithoutMarks(text)))
	decoder.UseNumber()
	if err := decoder.Decode(&tree); err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	var convert func(any) any
	convert = func(value any) any {
		switch value := value.(type) {
		case json.Number:
			if whole, err := value.Int64(); err == nil {
				return whole
			}
			number, _ := value.Float64()
			return number
		case []any:
			for i := range value {
				value[i] = convert(value[i])
			}
		case map[string]any:
			for name := range value {
				value[name] = convert(value[name])
			}
		}
		return value
	}
	return convert(tree)
}

func parsedSchema(t *testing.T, kind, text string) *format.Schema {
	parsed, err := parseStored(Stored{Type: kind, Text: text}, nil)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return parsed
}

func frameOf(t *testing.T, writer *format.Schema, value any) Frame {
	encoder, err := NewEncoder(ID{Number: 1}, writer, "")
	if err != nil {
		t.Fatal(err)
	}
	data, err := encoder.EncodeJSON([]byte(jsonOf(value)))
	if err != nil {
		t.Fatalf("%s: %v", jsonOf(value), err)
	}
	frame, _ := Unframe(data, nil)
	return frame
}

func jsonOf(value any) string {
	text, _ := json.Marshal(value)
	return string(text)
}

// checkView compares the view of a frame with want, and checks what AsWritten claims of its fields. It returns the
// number of those claims.
func checkView(t *testing.T, writer, newest *format.Schema, frame Frame, want any) (claims int) {
	view := typedSchema(writer, newest, nil)
	decoded, err := view.decode(frame)
	if err != nil {
		t.Fatal(err)
	}
	got := treeOf(t, decoded.JSON).(map[string]any)
	if diff := cmp.Diff(want, any(got)); diff != "" {
		t.Fatalf("writer %s\nnewest %s\n%s", writer.Text(), newest.Text(), diff)
	}
	decoded, _ = typedSchema(writer, writer, nil).decode(frame)
	written := treeOf(t, decoded.JSON).(map[string]any)
	frame.former = true // which leaves out what a Protobuf message lacks
	decoded, _ = binaryDecoder(writer, false)(frame)
	present := treeOf(t, decoded.JSON).(map[string]any)
	for _, name := range slices.Concat(slices.Collect(maps.Keys(got)), slices.Collect(maps.Keys(written))) {
		if _, found := present[name]; !view.asWritten([]string{name}) || !found && writer.Protobuf() != nil {
			continue
		}
		unquoted := func(value any) string { return strings.ReplaceAll(jsonOf(value), `"`, "") }
		claims++
		if unquoted(got[name]) != unquoted(written[name]) {
			t.Fatalf("writer %s\nnewest %s\n%s is %v, but was written as %v", writer.Text(), newest.Text(), name, got[name], written[name])
		}
	}
	return claims
}

// eachAvroEvolution visits a value of each version of random schemas.
func eachAvroEvolution(t *testing.T, visit func(writer, newest *format.Schema, frame Frame, want any)) {
	for seed := range uint64(100) {
		e := &evolver{Rand: rand.New(rand.NewPCG(seed, 1))}
		versions := []modelType{e.newRecord(3)}
		for range 1 + e.IntN(3) {
			versions = append(versions, e.evolve(versions[len(versions)-1]))
		}
		last := versions[len(versions)-1]
		newest := parsedSchema(t, format.Avro, jsonOf(last.schema(true)))
		for _, version := range versions {
			writer, value := parsedSchema(t, format.Avro, jsonOf(version.schema(true))), e.value(version)
			visit(writer, newest, frameOf(t, writer, version.read(value, version)), last.read(value, version))
		}
	}
}

func TestEvolvedAvroIsReadAsTheNewestSchemaMeansIt(t *testing.T) {
	claims := 0
	eachAvroEvolution(t, func(writer, newest *format.Schema, frame Frame, want any) {
		claims += checkView(t, writer, newest, frame, want)
	})
	if claims < 250 {
		t.Errorf("only %d fields count as written", claims)
	}
}

package term_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/query/term"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/internal/testing/golden"
)

// schemas is a registry whose ids are the positions from 1.
type schemas struct {
	schema.Source
	all []schema.Stored
}

func (s schemas) Schema(_ context.Context, id schema.ID) (schema.Stored, error) {
	if int(id.Number) > len(s.all) {
		return schema.Stored{}, schema.ErrNotFound
	}
	return s.all[id.Number-1], nil
}

func newReader(t *testing.T, source schemas, names ...string) *term.Reader {
	t.Helper()
	var terms []term.Term
	for _, name := range names {
		parsed, err := term.Parse(name)
		if err != nil || parsed.String() != name {
			t.Fatalf("%s is parsed as %s, %v", name, parsed, err)
		}
		terms = append(terms, parsed)
	}
	registry := schema.NewReversible(source)
	return term.NewReader(terms, func(f schema.Frame) (schema.Decoded, error) { return registry.Decode(t.Context(), f) })
}

func (schemas) Subjects(context.Context, schema.ID) ([]string, error) { return nil, nil }

// formerReader reads the fields v and v.v as an erasure of release 0.8 does.
func formerReader(t *testing.T, source schemas) *term.Reader {
	t.Helper()
	fixed := schema.NewFixed(t.Context(), source, "t")
	terms := []term.Term{{Path: []string{"v"}}, {Path: []string{"v", "v"}}}
	reader := term.NewReader(terms, func(frame schema.Frame) (schema.Decoded, error) {
		writer, err := fixed.Writer(frame.ID)
		if err != nil {
			t.Fatal(err)
		}
		return writer.DecodeFormer(frame)
	})
	reader.KeepsEnvelopes = true
	return reader
}

// show describes what a reader finds in a record.
func show(reader *term.Reader, key, value []byte, headers iter.Seq2[[]byte, []byte]) string {
	var text []string
	result, err := reader.Read(key, value, headers, func(v term.Value) {
		text = append(text, fmt.Sprintf("%d=%q", v.Term, v.Bytes))
	})
	if err != nil {
		return err.Error()
	}
	if slices.Max(result.Traits) != 0 {
		text = append(text, fmt.Sprintf("traits %d", result.Traits))
	}
	if result.Undecodable != nil {
		text = append(text, "undecodable")
	}
	return strings.Join(text, " ")
}

func ignore(term.Value) {}

const (
	avroSchema = `{"type":"record","name":"R","fields":[{"name":"v","type":%s}]}`
	protoFile  = `syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
		message M { enum E { OK = 0; FAILED = 1; } message N { int32 v = 1; } %s v = 1; }`
)

// Indexes and erasures store hashes of these values: a line of the golden files must never change.
func TestCanonicalValuesAreStable(t *testing.T) {
	golden.Check(t, "testdata/canonical.golden", canonicalValues(t, formerReader))
	golden.Check(t, "testdata/typed.golden", canonicalValues(t, func(t *testing.T, source schemas) *term.Reader {
		return newReader(t, source, "value:v", "value:v.v")
	}))
}

func canonicalValues(t *testing.T, readerOf func(*testing.T, schemas) *term.Reader) string {
	var got strings.Builder
	reader := readerOf(t, schemas{})
	for _, value := range []string{
		`42`, `42.0`, `4.2e1`, `4200E-2`, `"42"`, `"42.0"`, `"4.2e1"`, `"042"`, `"0e12"`, `-0`, `-0.0`, `0.050`, `-1.5e-3`,
		`1e3`, `1e18`, `1e999`, `0.1000000000000000001`, `18446744073709551615`, `18446744073709551616`,
		`-9223372036854775809`, `true`, `null`, `""`, `"\u00e9\ud83d\ude00\n\/\ud83d"`, `"é"`, `[1,[2,null],"x"]`, `[]`,
		`{"v":1,"\u0076":2}`, `[{"v":[1,2]},{"w":3},{"v":4}]`, `"123E4567-E89B-12D3-A456-426614174000"`, `"2026-03-01"`,
		`"2026-03-01T00:00:00.000Z"`, `"2026-03-01T12:00:00.50+01:30"`, `"2026-03-01 12:00:00"`, `"2026-03-01 12:00"`,
		`"2026-03-01-17"`, `1,`,
	} {
		fmt.Fprintf(&got, "JSON %s: %s\n", value, show(reader, nil, []byte(`{"v":`+value+`}`), nil))
	}
	logical := func(base, name string) string { return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, base, name) }
	twin := func(name string) string { return strings.Replace(fmt.Sprintf(avroSchema, `"int"`), "R", name, 1) }
	for _, c := range [][3]string{
		{format.Avro, `"long"`, `9007199254740993`}, {format.Avro, `"float"`, `0.1`}, {format.Avro, `"double"`, `42`},
		{format.Avro, `"double"`, `"NaN"`}, {format.Avro, `["null","string"]`, `null`}, {format.Avro, `"bytes"`, `"aÿ"`},
		{format.Avro, `["null","string"]`, `"<é>"`}, {format.Avro, logical("int", "date"), `"2026-03-01"`},
		{format.Avro, logical("long", "timestamp-micros"), `1500000`}, {format.Avro, logical("int", "time-millis"), `5`},
		{format.Avro, logical("long", "local-timestamp-millis"), `1500`},
		{format.Avro, `{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}`, `-12.5`},
		{format.Avro, `{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}`, `"123e4567-e89b-12d3-a456-426614174000"`},
		{format.Avro, `{"type":"enum","name":"E","symbols":["A","B"]}`, `"B"`},
		{format.Avro, `{"type":"map","values":"int"}`, `{"v":1}`}, {format.Avro, `{"type":"array","items":"int"}`, `[1,2]`},
		{format.Avro, "[" + twin("A") + "," + twin("B") + "]", `{"B":{"v":1}}`},
		{format.Protobuf, "int64", `"9007199254740993"`}, {format.Protobuf, "int64", `0`}, {format.Protobuf, "string", `""`},
		{format.Protobuf, "optional int64", `0`}, {format.Protobuf, "repeated int32", `[0,1]`},
		{format.Protobuf, "float", `0.1`}, {format.Protobuf, "E", `"FAILED"`}, {format.Protobuf, "E", `"OK"`},
		{format.Protobuf, "E", `7`}, {format.Protobuf, "bytes", `"YWI="`}, {format.Protobuf, "N", `{"v":3}`},
		{format.Protobuf, "map<string, bool>", `{"v":true}`}, {format.Protobuf, "google.protobuf.Int64Value", `"7"`},
		{format.Protobuf, "google.protobuf.Timestamp", `"2026-03-01T12:00:00.5Z"`},
	} {
		text := fmt.Sprintf(map[string]string{format.Avro: avroSchema, format.Protobuf: protoFile}[c[0]], c[1])
		source := schemas{all: []schema.Stored{{Type: c[0], Text: text}}}
		parsed, err := schema.Load(t.Context(), source, source.all[0])
		if err != nil {
			t.Fatal(err)
		}
		encoder, err := schema.NewEncoder(schema.ID{Number: 1}, parsed, "")
		if err != nil {
			t.Fatal(err)
		}
		value, err := encoder.EncodeJSON([]byte(`{"v":` + c[2] + `}`))
		if err != nil {
			t.Fatal(c, err)
		}
		reader := readerOf(t, source)
		fmt.Fprintf(&got, "%s %s %s: %s\n", c[0], c[1], c[2], show(reader, nil, value, nil))
	}
	return got.String()
}

func TestWrittenAndTypedValuesHaveTheFormOfRecords(t *testing.T) {
	reader, field := newReader(t, schemas{}, "value:v"), term.Term{Path: []string{"v"}}
	for _, c := range []struct {
		stored, written string
		typed           any
	}{
		{`42`, "42.0", 42.0}, {`"42"`, "42", int64(42)}, {`1e-1`, "0.10", float32(0.1)}, {`true`, "true", true},
		{`12.5`, "12.500", json.Number("1250e-2")}, {`"a\u00e9"`, "aé", "aé"},
		{`"2026-03-01"`, "2026-03-01T01:00:00+01:00", time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)},
		{`"ab000000-0000-0000-0000-000000000000"`, "AB000000-0000-0000-0000-000000000000", [16]byte{0xab}},
	} {
		var want string
		_, _ = reader.Read(nil, []byte(`{"v":`+c.stored+`}`), nil, func(v term.Value) { want = "x" + string(v.Bytes) })
		typed, _ := term.AppendTyped([]byte("x"), c.typed)
		written := field.AppendCanonical([]byte("x"), []byte(c.written))
		if string(typed) != want || string(written) != want {
			t.Errorf("%s: typed %s, written %s, want %s", c.stored, typed, written, want)
		}
	}
	if got := (term.Term{Header: "h"}).AppendCanonical(nil, []byte("42.0")); string(got) != "42.0" {
		t.Errorf("a header's value became %s", got)
	}
}

func headers(pairs ...string) func(func(name, value []byte) bool) {
	var all [][]byte
	for _, text := range pairs {
		all = append(all, []byte(text))
	}
	return func(yield func(name, value []byte) bool) {
		for i := 0; i < len(all); i += 2 {
			yield(all[i], all[i+1])
		}
	}
}

func TestUndecodableIsNotAbsent(t *testing.T) {
	source := schemas{all: []schema.Stored{{Text: fmt.Sprintf(avroSchema, `"int"`)}}}
	reader := newReader(t, source, "key", "header:h", "value:v")
	for value, want := range map[string]string{
		`{"w":1}`: "", `7`: "", ` [{"v":1}] `: ` 2="1"`, `{"v":1`: " undecodable", "": " undecodable",
		"\x00\x00\x00\x00\x01\x02": ` 2="1"`, "\x00\x00\x00\x00\x01": " undecodable", "\x00\x00\x00\x00\x09\x02": " undecodable",
	} {
		got := show(reader, []byte("k"), []byte(value), headers("h", "a", "h", "b"))
		if want = `0="k" 1="a" 1="b"` + want; got != want {
			t.Errorf("%q: got %s, want %s", value, got, want)
		}
	}
	if got := show(reader, nil, nil, nil); got != "" {
		t.Errorf("a tombstone has %s", got)
	}
	id := headers(schema.ValueHeader, "\x00\x00\x00\x00\x01")
	result, _ := reader.Read(nil, []byte{4}, id, ignore)
	if got := show(reader, nil, []byte{4}, id); got != `2="2"` || result.Schema.Number != 1 {
		t.Errorf("with the id in a header: %s", got)
	}
	reader = term.NewReader([]term.Term{{Path: []string{"v"}}}, func(schema.Frame) (schema.Decoded, error) {
		return schema.Decoded{}, schema.ErrUnavailable
	})
	if _, err := reader.Read(nil, []byte("\x00\x00\x00\x00\x01\x02"), nil, ignore); !errors.Is(err, schema.ErrUnavailable) {
		t.Errorf("without a registry: %v", err)
	}
}

func TestReadingJSONDoesNotAllocate(t *testing.T) {
	reader := newReader(t, schemas{}, "key", "header:h", "value:a.b", `value:["c.d"]`)
	value := []byte(`{"\u0061":[{"b":1.50e1},{"b":"\u00e9\n"}],"c.d":["2026-03-01T12:00:00Z","2026-03-01-17"]}`)
	some := headers("h", "a")
	if allocs := testing.AllocsPerRun(10, func() { _, _ = reader.Read(value, value, some, ignore) }); allocs != 0 {
		t.Errorf("%v allocations", allocs)
	}
}

func TestMalformedTermsAreRejected(t *testing.T) {
	for _, text := range []string{"", "value", "value:", "value:a..b", "value:a.", "value:a[0]", "value:a.*", "header:"} {
		if parsed, err := term.Parse(text); err == nil {
			t.Errorf("%q is parsed as %s", text, parsed)
		}
	}
}

//go:build integration

package indexing

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/query/skip"
	"github.com/firnlog/firn/internal/query/where"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/internal/tagged"
	"github.com/firnlog/firn/table/typed/typedtest"
	"github.com/firnlog/firn/tiering/index"
	"github.com/firnlog/firn/tiering/segment"
)

// fieldType is a type in Avro and in Protobuf, with values in JSON. The first is the default in Avro.
type fieldType struct {
	avro, protobuf string
	values         []string
}

func fieldTypes() []fieldType {
	numbers, texts := []string{"1", "0", "2", "3"}, []string{`"x"`, `""`, `"1"`, `"é"`, `"YQ=="`}
	return []fieldType{
		{`"int"`, "int32", numbers}, {`"long"`, "int64", append(numbers, "9007199254740993")},
		{`"float"`, "float", []string{"0.1", "0", "1"}}, {`"double"`, "double", []string{"0.1", "0", "1"}},
		{`"string"`, "string", texts}, {`"bytes"`, "bytes", []string{`"YQ=="`, `""`}},
		{`["null","long"]`, "optional int64", []string{"null", "0", "1"}}, {`"boolean"`, "bool", []string{"true", "false"}},
		{`{"type":"enum","name":"E%d","symbols":["x","y"]}`, "E", []string{`"x"`, `"y"`}},
		{`{"type":"array","items":"long"}`, "repeated int64", []string{"[1]", "[]", "[0,2]"}},
		{`{"type":"map","values":"int"}`, "map<string, int32>", []string{`{"x":1}`, `{"y":0}`}},
		{
			`["null",{"type":"long","logicalType":"timestamp-millis"}]`, "google.protobuf.Timestamp",
			[]string{"null", `"2026-03-01T00:00:00Z"`, `"2026-03-01T12:00:00Z"`},
		},
	}
}

func constants() []string {
	return []string{
		"0", "1", "2", "3u", "1.0", "0.1", "0.10000000149011612", "9007199254740993", "9007199254740992.0", "true", "false",
		`""`, `"x"`, `"y"`, `"1"`, `"é"`, `"a"`, `"YQ=="`, `"2026-03-01"`, `"2026-03-01 13:00+01:00"`, `"\ufffd"`,
	}
}

func oddJSON() []string {
	return []string{
		"1.0", "1e0", "-0", "0.1000000000000000001", "9007199254740992", "9007199254740993.0", `"\u00e9"`, `"\ud800"`, "[[1]]",
		`"2026-03-01"`, `"2026-03-01 12:00"`, `"2026-03-01T13:00:00+01:00"`, `[{"x":1},{"x":2}]`, `1,"a":2`, "{",
	}
}

type field struct {
	fieldType
	name, alias string
	number      int
}

// history is a partition whose values have an object c, whose fields evolve.
type history struct {
	*testing.T
	random   *rand.Rand
	kind     string // of the schemas; empty for plain JSON
	registry typedtest.Registry
	fields   []field
	numbers  int
	encoder  *schema.Encoder
	records  []*kgo.Record
}

func pick[T any](h *history, among []T) T { return among[h.random.IntN(len(among))] }

func names() []string { return []string{"a", "b", "d"} }

// evolve adds, removes, renames or retypes a field, and registers the schema.
func (h *history) evolve() {
	name := pick(h, names())
	switch at := slices.IndexFunc(h.fields, func(f field) bool { return f.name == name }); {
	case at < 0 && len(h.fields) > 0 && h.random.IntN(2) == 0:
		f := &h.fields[h.random.IntN(len(h.fields))]
		f.name, f.alias = name, f.name
	case at < 0:
		h.numbers++
		h.fields = append(h.fields, field{fieldType: pick(h, fieldTypes()), name: name, number: h.numbers})
	case h.random.IntN(3) == 0:
		h.fields = slices.Delete(h.fields, at, at+1)
	case h.random.IntN(2) == 0:
		h.fields[at].fieldType = pick(h, fieldTypes()[:6])
	}
	if h.kind != "" {
		h.registry.Add("t-value", h.kind, h.schema())
		stored := h.registry.Stored[len(h.registry.Stored)-1]
		parsed := testbed.Try(schema.Load(h.Context(), &h.registry, stored)).OrFail(h.T)
		h.encoder = testbed.Try(schema.NewEncoder(schema.ID{Number: stored.ID}, parsed, "")).OrFail(h.T)
	}
}

func (h *history) schema() string {
	var avro, protobuf []string
	for _, f := range h.fields {
		aliases := ""
		if f.alias != "" && !slices.ContainsFunc(h.fields, func(other field) bool { return other.name == f.alias }) {
			aliases = fmt.Sprintf(`,"aliases":[%q]`, f.alias)
		}
		kind := strings.Replace(f.avro, "%d", fmt.Sprint(f.number), 1)
		avro = append(avro, fmt.Sprintf(`{"name":%q,"type":%s,"default":%s%s}`, f.name, kind, f.values[0], aliases))
		protobuf = append(protobuf, fmt.Sprintf("%s %s = %d;", f.protobuf, f.name, f.number))
	}
	if h.kind == format.Avro {
		return typedtest.Record(`{"name":"c","type":{"type":"record","name":"C","fields":[` + strings.Join(avro, ",") + `]}}`)
	}
	return `syntax = "proto3"; import "google/protobuf/timestamp.proto"; message M { C c = 1; } ` +
		"enum E { x = 0; y = 1; } message C { " + strings.Join(protobuf, " ") + " }"
}

func (h *history) write() {
	var members []string
	for _, f := range h.fields {
		value := pick(h, f.values)
		if h.kind == "" && h.random.IntN(4) == 0 {
			value = pick(h, oddJSON())
		}
		members = append(members, fmt.Sprintf("%q:%s", f.name, value))
	}
	r := &kgo.Record{Topic: "t", Offset: int64(len(h.records)), Key: []byte(pick(h, []string{"x", "1", "2026-03-01 00:00"}))}
	r.Headers = []kgo.RecordHeader{{Key: "h", Value: []byte(pick(h, []string{"x", "y", ""}))}}
	r.Value = []byte(`{"c":{` + strings.Join(members, ",") + "}}")
	if h.encoder != nil {
		r.Value = testbed.Try(h.encoder.EncodeJSON(r.Value)).OrFail(h.T)
	}
	h.records = append(h.records, r)
}

func (h *history) expression(depth int) string {
	if depth > 0 {
		return "(" + h.expression(depth-1) + pick(h, []string{" && ", " || "}) + h.expression(h.random.IntN(depth)) + ")"
	}
	path := pick(h, []string{"c.", "c.", "record.value.c."}) + pick(h, names())
	return strings.NewReplacer("P", path, "A", pick(h, constants()), "B", pick(h, constants())).Replace(pick(h, []string{
		"P == A", "P == A", "P == A", "A == P", "P in [A, null, B]", "A in P", "P.exists(c, c == A)", "P[0] == A", "P.x == A",
		"P.exists(i, i.x == A)", "P != A", "!(P == A)", "record.key == A", "record.headers.h in [A, B]",
	}))
}

// indexed is the index of a history, with a block for each record. It implements records.Index and segment.Getter.
type indexed struct {
	records.Index
	*index.Object
	header *index.Header
}

func (x *indexed) Get(_ context.Context, _ string, position int64, dst []byte) (int, error) {
	return io.ReadFull(io.NewSectionReader(x.Object, position, x.Size()), dst)
}

func (x *indexed) Lookup(ctx context.Context, lookup skip.Lookup) (answer skip.Answer, err error) {
	var request kmsg.ListOffsetsRequestTopicPartition
	tagged.AskLookup(&request, lookup)
	lookup.Where = tagged.ConditionAsked(&request)
	answer.Fields = skip.Fields{Writers: x.header.Writers, Used: lookup.Where.Within(x.header.Terms).Terms()}
	answer.Skips, err = x.header.Skips(ctx, x, lookup)
	return answer, err
}

// decoding implements index.Schemas.
type decoding struct{ registry *schema.Registry }

func (d decoding) Decode(f schema.Frame) (schema.Decoded, error) {
	return d.registry.Decode(context.Background(), f)
}
func (d decoding) Writer(id schema.ID) (string, error) {
	return d.registry.Writer(context.Background(), id)
}

func (h *history) index() *indexed {
	key := segment.Key{Kind: segment.KindSegment, EndOffset: int64(len(h.records))}
	builder := index.NewBuilder(index.BuildOptions{
		Segment: key, BlockBytes: 1, Schemas: decoding{schema.New(&h.registry)},
		Terms: []string{"key", "header:h", "value:c.a", "value:c.b", "value:c.d", "value:c.a.x", "value:c.b.x"},
	})
	for _, r := range h.records {
		one := record.NewBuilder(record.PlainProducer())
		one.Append(0, r.Key, r.Value, record.Header{Key: "h", Value: r.Headers[0].Value})
		batch := one.Build()
		batch.SetBaseOffset(r.Offset)
		testbed.Must(h.T, builder.Add(batch))
	}
	x := &indexed{Object: testbed.Try(builder.Finish(h.Context())).OrFail(h.T)}
	x.header = testbed.Try(index.ReadHeader(h.Context(), x, key, 0)).OrFail(h.T)
	return x
}

// compare checks that the index rules out no match of an expression, and in JSON no error of a single comparison. It
// reports whether the index has ruled out some records, and others match.
func (h *history) compare(x *indexed, reader decoding, expression string) (useful bool) {
	e := where.New(where.Options{Decode: func(_ string, f schema.Frame) (schema.Decoded, error) { return reader.Decode(f) }})
	testbed.Must(h.T, e.SetExpression(expression))
	e.SetStrict(h.kind == "" && strings.HasPrefix(expression, "c.") && !strings.ContainsAny(expression, "(["))
	var skips records.Skips
	testbed.Must(h.T, skips.Narrow(h.Context(), x, skip.Lookup{Where: e.Condition("t", true)}, 0, int64(len(h.records))))
	for _, r := range h.records {
		matches, err := e.Match(r)
		if (matches || err != nil) && skips.Count(r.Offset, r.Offset+1) == 0 {
			h.Fatalf("%s skips %q (%v), with the schemas %+v", expression, bytes.TrimSpace(r.Value), err, h.registry.Stored)
		}
		useful = useful || matches && len(skips.List) > 0
	}
	return useful
}

//suite:release
func TestEvolvingSchemasGiveTheSameResultsWithAndWithoutTheIndex(t *testing.T) {
	first, count := testbed.Seeds(t, 60)
	for _, kind := range []string{"", format.Avro, format.Protobuf} {
		useful := 0
		for seed := first; seed < first+count; seed++ {
			t.Run(fmt.Sprint(kind, seed), func(t *testing.T) {
				h := &history{T: t, random: rand.New(rand.NewPCG(seed, 0)), kind: kind}
				for i := range 48 {
					if i%6 == 0 {
						h.evolve()
					}
					h.write()
				}
				x := h.index()
				h.evolve()
				if stored := h.registry.Stored; seed%4 == 0 && kind != "" { // the reader's registry has other ids
					stored[2].Text, stored[5].Text = stored[5].Text, stored[2].Text
				}
				reader := decoding{schema.New(&h.registry)}
				for range 200 {
					expression := h.expression(h.random.IntN(2) * h.random.IntN(3))
					if h.compare(x, reader, expression) && !strings.Contains(expression, "record.") {
						useful++
					}
				}
			})
		}
		t.Logf("%q: the index of a field helped %d searches", kind, useful)
		if useful < int(count) && count > 10 {
			t.Error("that is too few to test it")
		}
	}
}

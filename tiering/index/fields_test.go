package index

import (
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/skip"
	"github.com/firnlog/firn/internal/query/term"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/testing/golden"
	"github.com/firnlog/firn/internal/vfs"
)

// jsonSchemas knows the ids below 100 as JSON Schemas, and is unavailable for 200.
type jsonSchemas struct{}

func (jsonSchemas) Decode(frame schema.Frame) (schema.Decoded, error) {
	return schema.Decoded{Kind: schema.JSONSchema, JSON: frame.Payload}, nil
}

func (jsonSchemas) Writer(id schema.ID) (string, error) {
	switch {
	case id.Number == 200:
		return "", schema.ErrUnavailable
	case id.Number >= 100:
		return id.String() + "/", schema.ErrNotFound
	}
	return id.String() + "/f", nil
}

func framed(id byte, text string) string { return "\x00\x00\x00\x00" + string([]byte{id}) + text }

// withValues has a block for each value. Its offset is its position, and so is its key.
func withValues(t *testing.T, values ...string) (*stored, error) {
	t.Helper()
	b := NewBuilder(BuildOptions{
		Segment: keyOf(0, int64(len(values))), Terms: []string{"key", "value:a.id", "value:b"}, Salt: kafka.UUID{6},
		BlockBytes: 1, Schemas: jsonSchemas{},
	})
	for i, value := range values {
		builder := record.NewBuilder(record.PlainProducer())
		builder.Append(0, []byte(strconv.Itoa(i)), []byte(value))
		batch := builder.Build()
		batch.SetBaseOffset(int64(i))
		if err := b.Add(batch); err != nil {
			return nil, err
		}
	}
	return finish(t, b), nil
}

func leaf(name string, values ...string) *skip.Condition {
	c := &skip.Condition{Term: name}
	for _, value := range values {
		c.Values = append(c.Values, []byte(value))
	}
	return c
}

func TestConditionsKeepTheBlocksThatMayMatch(t *testing.T) {
	index := must(withValues(t, `{"a":{"id":1},"b":"x"}`, `{"a":{"id":2.0},"b":"x"}`, `{"a":[{"id":1},{"id":3}],"b":"y"}`,
		`{"b":"z"}`, framed(7, `{"a":{"id":4}}`), framed(8, `{"a":{"id":"5"}}`), "text", framed(100, "{}")))
	var text strings.Builder
	for line := range slices.Chunk(index.data, 32) {
		fmt.Fprintf(&text, "%x\n", line)
	}
	golden.Check(t, "testdata/index-v2-fields.golden", text.String())
	one, x, other := leaf("value:a.id", "1"), leaf("value:b", "x"), leaf("value:c", "1")
	for name, c := range map[string]struct {
		where *skip.Condition
		want  string
	}{
		"a field":         {one, "[{0 1} {2 3} {6 8}]"},
		"a list":          {leaf("value:a.id", "9", "4", "2"), "[{1 2} {4 5} {6 8}]"},
		"and":             {skip.AllOf(one, x, other), "[{0 1} {6 8}]"},
		"and the key":     {skip.AllOf(one, leaf("key", "2")), "[{2 3}]"},
		"or":              {skip.AnyOf(one, x), "[{0 3} {6 8}]"},
		"or another term": {skip.AnyOf(one, other), "[{0 8}]"},
		"nested":          {skip.AllOf(x, skip.AnyOf(leaf("value:a.id", "2"), leaf("key", "3"))), "[{1 2} {6 8}]"},
		"a distrusted":    {&skip.Condition{Term: "value:a.id", Distrusted: []string{"7/f"}}, "[{4 5} {6 8}]"},
		"another type":    {&skip.Condition{Term: "value:a.id", Unsure: byte(term.Text | term.List)}, "[{2 3} {5 8}]"},
		"malformed":       {&skip.Condition{All: []*skip.Condition{nil, {}}, Any: []*skip.Condition{nil, one}}, "[{0 8}]"},
	} {
		if got := fmt.Sprint(must(index.left(skip.Lookup{Where: c.where}, 0))); got != c.want {
			t.Errorf("%s: reads %s, want %s", name, got, c.want)
		}
	}
	h := must(ReadHeader(t.Context(), index, index.key, 0))
	got := fmt.Sprint(h.Writers, h.Present(), h.UndecodableShare(h.Terms), h.UndecodableShare(h.Terms[:1]))
	if want := "[7/f 8/f 100/] [value:a.id value:b] 0.25 0"; got != want {
		t.Errorf("the header has %s, want %s", got, want)
	}
}

// Release 0.8 would have left out the fields of a record in Kafka Connect's envelope.
func TestAnIndexOfRelease08ServesOnlyKeysAndHeaders(t *testing.T) {
	text := must(os.ReadFile("testdata/index-v2.golden"))
	index := &stored{key: keyOf(0, 8), data: must(hex.DecodeString(strings.ReplaceAll(string(text), "\n", "")))}
	for where, want := range map[*skip.Condition]string{leaf("value:a.id", "1"): "[{0 8}]", leaf("key", "2"): "[{2 3}]"} {
		if got := fmt.Sprint(must(index.left(skip.Lookup{Where: where}, 0))); got != want {
			t.Errorf("%s: reads %s, want %s", where.Term, got, want)
		}
	}
	if h := must(ReadHeader(t.Context(), index, index.key, 0)); h.Covers([]string{"value:b"}) || !h.Covers([]string{"key"}) {
		t.Errorf("the header has the terms %s", h.Terms)
	}
}

func TestALongListTakesNoMoreMemoryThanItsBatch(t *testing.T) {
	value := `{"b":[` + strings.Repeat("1e399,", 200_000) + "2]}"
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	index := must(withValues(t, value))
	runtime.ReadMemStats(&after)
	left := must(index.left(skip.Lookup{Where: leaf("value:b", "2")}, 0))
	if used := after.TotalAlloc - before.TotalAlloc; used > 8*uint64(len(value)) || len(left) != 1 {
		t.Errorf("%d bytes for a value of %d, and reads %v", used, len(value), left)
	}
}

func TestAnUnavailableRegistryFailsTheBuild(t *testing.T) {
	if _, err := withValues(t, framed(200, "{}")); !errors.Is(err, schema.ErrUnavailable) {
		t.Errorf("got %v", err)
	}
}

func TestBlocksWithTooManyWritersAreRead(t *testing.T) {
	var values []string
	for id := range byte(maxWriters + 2) {
		values = append(values, framed(id+1, `{"b":1}`))
	}
	left := must(must(withValues(t, values...)).left(skip.Lookup{Where: leaf("value:b", "2")}, 0))
	if want := (skip.List{{From: maxWriters, To: maxWriters + 2}}); !slices.Equal(left, want) {
		t.Errorf("reads %v, want %v", left, want)
	}
}

// orders returns batches of orders of about 200 bytes, each of another customer.
func orders(count int64) (batches []record.Batch, dataBytes int64) {
	const order = `{"order":%d,"time":"2026-03-01T12:00:00Z","status":"paid","customer":{"id":%d,"city":"Oslo"},` +
		`"items":[{"sku":"a-17","count":2,"price":19.95},{"sku":"b-4","count":1,"price":5}],"note":null}`
	for base := int64(0); base < count; base += 100 {
		builder := record.NewBuilder(record.PlainProducer())
		for offset := base; offset < base+100; offset++ {
			builder.Append(0, nil, fmt.Appendf(nil, order, offset, 7*offset))
		}
		batch := builder.Build()
		batch.SetBaseOffset(base)
		batches, dataBytes = append(batches, batch), dataBytes+int64(len(batch))
	}
	return batches, dataBytes
}

func byCustomer(batches []record.Batch) *Builder {
	b := NewBuilder(BuildOptions{
		Segment: keyOf(0, 100*int64(len(batches))), Terms: []string{"value:customer.id"},
		Scratch: must(vfs.NewMem().Create("scratch")),
	})
	for _, batch := range batches {
		must(0, b.Add(batch))
	}
	return b
}

func TestTheIndexOfAFieldIsSmallAndALongListTakesFewRequests(t *testing.T) {
	const count, listed = 200_000, 1000
	batches, dataBytes := orders(count)
	index, list := finish(t, byCustomer(batches)), leaf("value:customer.id")
	for offset := range listed {
		list.Values = append(list.Values, []byte(strconv.Itoa(7*(count/2+20*offset))))
	}
	left := must(index.left(skip.Lookup{Where: list}, dataBytes))
	t.Logf("%.2f bytes a record, %d requests", float64(len(index.data))/count, index.requests)
	if left.Count(count/2, count/2+20*listed) != 0 || left.Count(0, count) < count*3/4 {
		t.Errorf("reads %v", left)
	}
	if len(index.data) > 4*count || index.requests > 2+len(index.data)/spanBytes {
		t.Errorf("the index has %d bytes, and the lookup took %d requests", len(index.data), index.requests)
	}
	b := byCustomer(batches[:1])
	if allocs := testing.AllocsPerRun(10, func() { must(0, b.Add(batches[0])) }); allocs > 20 {
		t.Errorf("%v allocations for a batch of 100 records", allocs)
	}
}

func BenchmarkBuildField(b *testing.B) {
	batches, dataBytes := orders(500_000)
	b.SetBytes(dataBytes)
	for b.Loop() {
		must(byCustomer(batches).Finish(b.Context()))
	}
}

package keylist

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/schema"
)

// verdict returns "match", "none", or the doubt about a record.
func verdict(t *testing.T, source schema.Source, field, line, value string) string {
	t.Helper()
	list, _, err := ReadValues(strings.NewReader(line), Text, []string{"value:" + field}, "")
	if err != nil {
		t.Fatal(err)
	}
	switch found, err := list.WithSchemas(t.Context(), source, "t", Choices{}).Matcher().Match([]byte(value), nil); {
	case err != nil:
		return err.Error()
	case found.Doubt != nil:
		return found.Doubt.Error()
	case found.Erase:
		return "match"
	}
	return "none"
}

func TestARecordIsAMatchNoMatchOrDoubtful(t *testing.T) {
	const decimal = `{"schema":{"type":"struct","fields":[{"field":"id","type":"bytes","parameters":{"scale":"0"},` +
		`"name":"org.apache.kafka.connect.data.Decimal"}]},"payload":{"id":"EGg="}}`
	for _, c := range []struct{ field, line, value, want string }{
		{"id", "4200", decimal, "match"},
		{"payload.id", "4200", decimal, "match"},
		{"payload.id", "EGg=", decimal, "match"},
		{"id", "EGg=", decimal, "none"},
		{"id", "4201", decimal, "none"},
		{"id", "4200", `{"id":"EGg="}`, "in base64"},
		{"id", "4200", `{"id":{"scale":0,"value":"EGg="}}`, "in base64"},
		{"id", "7", `{"id":{"scale":1,"value":"Rg=="}}`, "in base64"},
		{"id", "70", `{"id":{"scale":1,"value":"Rg=="}}`, "none"},
		{"id", "0", `{"id":{"scale":0,"value":"EGg="}}`, "none"},
		{"id", "4201", `{"id":"EGg="}`, "none"},
		{"id", "220599", `{"id":"A123"}`, "in base64"},
		{"id", "7", `{"id":{"number":8,"tenant":7}}`, "in id.tenant"},
		{"id", "7", `{"id":{"$numberDouble":"7.0"}}`, "in id.$numberDouble"},
		{"id", "7", "{\"id\":{\"Ha\xff\":7}}", "in id.Ha"},
		{"after.id", "7", `{"op":"c","after":"{\"id\": {\"$numberDecimal\": \"7.0\"}}"}`, "within a text"},
		{"id", "7", `{"id":{"$numberLong":"7"}}`, "in id.$numberLong, which"},
		{"id", "7", `{"id":{"$numberLong":"8"}}`, "none"},
		{"id", "7", `{"id":[{"long":7},7]}`, "match"},
		{"id", "7", `{"id":{"7":{"long":7}}}`, "as a name"},
		{"a.id", "7", `{"a":{"shop.A":{"id":7}}}`, `in a["shop.A"].id`},
		{"id", "7", `{"schema":1,"payload":{"id":7}}`, "in payload.id"},
		{"id", "7", `{"id":1,"payload":{"id":7}}`, "none"},
		{"id", "7", `{"n":1,"shop":{"id":7}}`, "none"},
		{"id", "7", `"{\"id\":7}"`, "within a text"},
		{"after.id", "7", `{"op":"c","after":"{\"id\": {\"$numberLong\": \"7\"}}"}`, "within a text"},
		{"id", "7", `{"id":"{7"}`, "none"},
		{"id", "7", `{"id":` + strings.Repeat(`{"a":`, 40) + "1" + strings.Repeat("}", 41), "levels"},
		{"id", "9:00", `{"id":"09:00:00"}`, "match"},
		{"id", "2026-03-01 13:00+01:00", `{"id":"2026-03-01T12:00:00Z"}`, "match"},
		{"id", "2m", `{"id":"120s"}`, "none"},
	} {
		if got := verdict(t, nil, c.field, c.line, c.value); !strings.Contains(got, c.want) {
			t.Errorf("%s = %s in %.80s: %s, want %s", c.field, c.line, c.value, got, c.want)
		}
	}
}

func TestAValueThatOnlyAFilterSeesIsDoubtful(t *testing.T) {
	record := func(fields string) string { return `{"type":"record","name":"r","fields":[` + fields + `]}` }
	message := func(fields string) string {
		return `syntax = "proto3"; import "google/protobuf/duration.proto"; message M {` + fields + "}"
	}
	const first, n = "\x00\x00\x00\x00\x01", `{"name":"n","type":"long"}`
	for _, c := range []struct {
		source            history
		line, value, want string
	}{
		{history{record(n), record(n + `,{"name":"id","type":"long","default":7}`)}, "7", "\x02", "newest schema"},
		{history{record(n), record(n + `,{"name":"id","type":"long","default":7}`)}, "1", "\x02", "none"},
		{history{message("int64 id = 1;")}, "0", "\x00", "whose default"},
		{history{message(""), message("int64 id = 1;")}, "0", "\x00", "whose default"},
		{history{message("optional int64 id = 1;")}, "0", "\x00", "none"},
		{history{message("int64 id = 1;"), message("bool id = 1;")}, "true", "\x00\x08\x07", "newest schema"},
		{history{message("google.protobuf.Duration id = 1;")}, "2m", "\x00\x0a\x02\x08\x78", "match"},
	} {
		if got := verdict(t, c.source, "id", c.line, first+c.value); !strings.Contains(got, c.want) {
			t.Errorf("%s in %s: %s, want %s", c.line, c.source, got, c.want)
		}
	}
}

func matcherOf(t *testing.T, line string, terms ...string) *Matcher {
	t.Helper()
	list, _, err := ReadValues(strings.NewReader(line), Text, terms, "")
	if err != nil {
		t.Fatal(err)
	}
	return list.WithSchemas(t.Context(), nil, "t", Choices{EraseUndecodable: true}).Matcher()
}

func TestAnEventIsSharedIfOnlyItsOldRowMatches(t *testing.T) {
	for lead, outer := range map[string]string{
		"": `{"schema":null,"payload":%s}`, "payload.": `{"payload":%s}`, "data.": `{"specversion":"1.0","data":%s}`,
	} {
		m := matcherOf(t, "ann", "value:"+lead+"before.owner", "value:"+lead+"after.owner")
		for after, shared := range map[string]bool{`{"owner":"bob"}`: true, `{"owner":"ann"}`: false, "null": false} {
			value := fmt.Appendf(nil, outer, `{"before":{"owner":"ann"},"after":`+after+"}")
			if found, err := m.Match(value, nil); err != nil || !found.Erase || found.Shared != shared {
				t.Errorf("%s: %+v, %v", value, found, err)
			}
		}
	}
}

// The escapes of such a key would double at each level.
func TestMapsAsKeysTakeLittleMemory(t *testing.T) {
	described, payload := `"type":"string"`, `"a"`
	for range 24 {
		described, payload = `"type":"map","values":{"type":"int8"},"keys":{`+described+`}`, "[["+payload+",1]]"
	}
	value := `{"schema":{"type":"struct","fields":[{"field":"m",` + described + `}]},"payload":{"id":7,"m":` + payload + "}}"
	m := matcherOf(t, "7", "value:id")
	var found *Match
	if bytes := allocatedBy(func() { found, _ = m.Match([]byte(value), nil) }); bytes > 1<<20 || found.Terms == 0 {
		t.Errorf("%d bytes for %+v", bytes, found)
	}
}

func allocatedBy(work func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestMemoryDoesNotGrowWithTheValuesOfAField(t *testing.T) {
	for _, shape := range [][2]string{
		{`{"id":[%s7]}`, "7,"}, {`{"id":[%s7]}`, "1e399,"}, {`{%s"id":7}`, `"id":7,`}, {`{"id":{%s"a":7}}`, `"a":7,`},
	} {
		value := fmt.Appendf(nil, shape[0], strings.Repeat(shape[1], 100_000))
		m := matcherOf(t, "7", "value:id")
		var found *Match
		if bytes := allocatedBy(func() { found, _ = m.Match(value, nil) }); !found.Erase || bytes > 64<<10 {
			t.Errorf("%s: %d bytes for %+v", shape, bytes, found)
		}
	}
}

func BenchmarkMatch(b *testing.B) {
	const order = `{"order":1,"time":"2026-03-01T12:00:00Z","status":"paid","customer":{"id":42,"city":"Oslo"},` +
		`"items":[{"sku":"a-17","count":2,"price":19.95},{"sku":"b-4","count":1,"price":5}],"note":null}`
	list, _, _ := ReadValues(strings.NewReader("7"), Text, []string{"value:customer.id"}, "")
	for name, former := range map[string]bool{"0.8": true, "current": false} {
		b.Run(name, func(b *testing.B) {
			list := list.WithSchemas(b.Context(), nil, "t", Choices{})
			list.content.former = former
			m, value := list.Matcher(), []byte(order)
			b.SetBytes(int64(len(value)))
			for b.Loop() {
				if found, err := m.Match(value, nil); err != nil || !found.HasTerm {
					b.Fatal(found, err)
				}
			}
		})
	}
}

package exclude

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
)

func TestPathsSelectOnlyTheirFields(t *testing.T) {
	for _, c := range [][3]string{
		{"a", `{"a":1,"ab":2,"b":{"a":3},"A":4,"a[]":5}`, `{"ab":2,"b":{"a":3}}`},
		{"a.b", `{"a":[{"b":1},[{"b":2,"c":3}],4],"a.b":5,"a.bc":6,"b":7}`, `{"a":[{},[{"c":3}],4],"a.bc":6,"b":7}`},
		{"a.b.c", `{"a.b":{"c":1},"a":{"b.c":2,"b":"c"}}`, `{"a.b":{},"a":{"b":"c"}}`},
		{"*.b,a.c", `{"a":{"b":1,"c":2,"d":3},"x":{"b":1,"c":2},"b":1}`, `{"a":{"d":3},"x":{"c":2},"b":1}`},
		{"after", `{"before":{"a":1},"after":{"a":1}}`, `{"before":{"a":1}}`},
		{"p.before.a", `{"p":{"before":{"a":1},"after":{"a":1},"x":{"a":1}}}`, `{"p":{"before":{},"after":{},"x":{"a":1}}}`},
		{"a", `{"":1,"b":[ ],"c":1.50}`, `{"":1,"b":[ ],"c":1.50}`},
	} {
		event, err := New(strings.Split(c[0], ",")).Decoder(&connect.Decoder{}).Decode(&columns.Record{Value: []byte(c[1])})
		if err != nil || string(event.Record.Value) != c[2] {
			t.Errorf("%s of %s: got %+v, %v", c[0], c[1], event, err)
		}
	}
}

func TestDecodingDoesNotAllocate(t *testing.T) {
	decoder := New([]string{"a.b", "c"}).Decoder(&connect.Decoder{})
	record := &columns.Record{Key: []byte(`{"id":1}`), Value: []byte(`{"a":[{"b":1,"c":2}],"c":"x","d":{"e":null}}`)}
	if count := testing.AllocsPerRun(10, func() { _, _ = decoder.Decode(record) }); count > 0 {
		t.Errorf("%v allocations", count)
	}
}

func FuzzDecodingKeepsWhatIsNotExcluded(f *testing.F) {
	f.Add([]byte(` { "a" : [ { "c" : "}" } , [ ] , 1 ] , "b\n" : { } } `))
	f.Add([]byte(`{"a":{"c":1,}}`))
	decoder := New([]string{"*.*.*.never"}).Decoder(&connect.Decoder{})
	f.Fuzz(func(t *testing.T, value []byte) {
		var got, want any
		event, err := decoder.Decode(&columns.Record{Value: value})
		if err != nil || json.Unmarshal(value, &want) != nil || bytes.Contains(bytes.ToLower(value), []byte("never")) {
			return
		}
		if err := json.Unmarshal(event.Record.Value, &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %s, %v", event.Record.Value, err)
		}
	})
}

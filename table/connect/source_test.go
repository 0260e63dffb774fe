package connect

import (
	"testing"

	"github.com/firnlog/firn/table/columns"
)

func TestAnOldKeyHasTheFormOfItsEventsKey(t *testing.T) {
	const typed = `{"schema":{"type":"struct","fields":[{"field":"day","type":"int32","name":"io.debezium.time.Date"}]},"payload":{"day":0}}`
	for _, c := range [][3]string{
		{`{"a": 2, "b": "x"}`, `{"b":"y","a":1}`, `{"a": 1, "b": "y"}`},
		{`{"id":2,"` + routedField + `":"t"}`, `{"schema":{},"payload":{"id":1}}`, `{"id":1,"` + routedField + `":"t"}`},
		{`{"price":"2.50"}`, `{"price":1.50}`, `{"price":"1.50"}`},
		{typed, `{"day":1}`, `{"day":"1970-01-02"}`},
		{`{"id":2}`, `Struct{id=1}`, ""},
		{`{"id":2}`, `7`, ""},
		{`{"id":`, `{"id":1}`, ""},
	} {
		event, err := (&Decoder{Debezium: true}).Decode(&columns.Record{
			Key: []byte(c[0]), Headers: []columns.Header{{Key: []byte(oldKeyHeader), Value: []byte(c[1])}},
		})
		if err != nil || string(event.OldKey()) != c[2] {
			t.Errorf("%q: got %s, %v", c, event.OldKey(), err)
		}
	}
}

func TestAnEventThatOnlyStartsAsUsualIsRejected(t *testing.T) {
	const usual = `{"before":null,"after":{"a":1},"op":"c"}`
	for _, valid := range []string{usual, `{"schema":null,"payload":` + usual + `}`} {
		d := &Decoder{Debezium: true}
		for end := 1; end <= len(valid)+1; end++ {
			for _, text := range []string{valid, (valid + "}")[:end]} {
				if _, err := d.Decode(&columns.Record{Value: []byte(text)}); (err == nil) != (text == valid) {
					t.Errorf("%s: %v", text, err)
				}
			}
		}
	}
}

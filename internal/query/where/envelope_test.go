package where

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func changeEvent(name string) []byte {
	return []byte(`{"schema":{"type":"struct","fields":[{"field":"after","type":"struct","fields":[
		{"field":"id","type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"0"}},
		{"field":"day","type":"int32","name":"io.debezium.time.Date"},{"field":"photo","type":"bytes"},
		{"field":"tags","type":"map","keys":{"type":"int32"},"values":{"type":"string"}}]}]},
		"payload":{"after":{"id":"EGg=","day":20513,"photo":"YWI=","tags":[[1,"a"]],"name":"` + name + `"},"payload":1}}`)
}

func TestAConnectPayloadHasTheNamesAndTypesOfATable(t *testing.T) {
	record := &kgo.Record{Key: []byte(`{"payload":{"id":1},"schema":null}`), Value: changeEvent("a")}
	for expression, want := range map[string]string{
		`after.id == 4200 && after.day == "2026-03-01" && after.photo == "ab" && after.tags["1"] == "a"`: "true",

		`after.id == 4201`: "false",
		`record.key.id == 1 && "after" in record.value`:         "true",
		`payload.after.id == "EGg=" && payload.after.day > 2e4`: "true",
		`after.id == 4200 && payload.payload == 1`:              "true",
		`after.id == 4200 && schema.type == "struct"`:           "true",
		`after.id == 4200 && size(record.value) == 2`:           "true",
		`aftr.id == 4200`: "did you mean after",
		`payload.after.id == "EGg=" && !("op" in record.value)`: "true",
	} {
		if got := outcome(compiled(t, expression, Options{}), record); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", expression, got, want)
		}
	}
	e := New(Options{})
	must(t, e.SetFields("after.id,after"))
	line, err := e.JSONOutput()(nil, nil, record)
	must(t, err)
	if want := `{"after.id":4200,"after":{"id":4200,"day":"2026-03-01","photo":"YWI=",`; !strings.HasPrefix(string(line), want) {
		t.Errorf("the fields are %s", line)
	}
}

func TestAnEnvelopeThatCannotBeDecodedIsNoMissingField(t *testing.T) {
	got := outcome(compiled(t, "after.id == 4200", Options{}), &kgo.Record{Value: changeEvent("\xff")})
	if !strings.Contains(got, "not UTF-8") {
		t.Error(got)
	}
}

package records

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestCSVQuotesFieldsAndTellsNullFromEmpty(t *testing.T) {
	output, got := NewCSVOutput(false), []byte{}
	for _, record := range []*kgo.Record{
		{Topic: "t", Partition: 1, Offset: 7, Timestamp: time.UnixMilli(1500), Key: []byte(`"`), Value: []byte("{\"a\":1,\n\"é\"")},
		{Topic: "t", Timestamp: time.UnixMilli(-1), Value: []byte{}},
	} {
		got, _ = output(got, nil, record)
	}
	const want = `topic,partition,offset,timestamp,key,value
t,1,7,1970-01-01T00:00:01.500Z,"""","{""a"":1,
""é"""
t,0,0,,,""
`
	if string(got) != want {
		t.Errorf("got\n%s", got)
	}
}

func TestCSVKeepsFormulasAsText(t *testing.T) {
	for text, want := range map[string]string{
		"=1+1": `"'=1+1"`, "+49 30": `"'+49 30"`, "@a": `"'@a"`, "-1+1": `"'-1+1"`, "\t=1": "\"'\t=1\"", "-": `"'-"`,
		"-12.5": `"-12.5"`, "a=1": `"a=1"`, "": `""`,
	} {
		if got := AppendCSVText(nil, []byte(text), false); string(got) != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
		if got := AppendCSVText(nil, []byte(text), true); string(got) != `"`+text+`"` {
			t.Errorf("raw %q: got %s", text, got)
		}
	}
}

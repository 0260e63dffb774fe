package records

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestExactHeadersMatchWholeValues(t *testing.T) {
	record := &kgo.Record{Headers: []kgo.RecordHeader{
		{Key: "id", Value: []byte("a=1")}, {Key: "id", Value: []byte("b")}, {Key: "null"}, {Key: "empty", Value: []byte{}},
	}}
	for text, want := range map[string]bool{
		"id=a=1": true, "id=b": true, "empty=": true, "id=a": false, "id=.": false, "ID=b": false, "null=": false,
	} {
		header, err := ParseExactHeader(text)
		filter := Filter{ExactHeaders: []kgo.RecordHeader{header}}
		if err != nil || filter.MatchesTimeAndHeaders(record) != want {
			t.Errorf("%s: want %t; error %v", text, want, err)
		}
	}
	for _, text := range []string{"", "id", "=a", "id:a"} {
		if _, err := ParseExactHeader(text); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}

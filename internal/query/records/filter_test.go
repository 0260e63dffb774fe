package records

import (
	"regexp"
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

func TestPatternsFindTextHoweverJSONSpellsIt(t *testing.T) {
	for _, c := range []struct {
		text, value string
		want        bool
	}{
		{"Zoë", `{"a":"Zo\u00EB"}`, true}, {`Zo\u00eb`, `"Zo\u00eb"`, true}, {"a/b", `["a\/b"]`, true},
		{"😀", `"\ud83d\ude00"`, true}, {`say "ë"`, `"say \"\u00eb\""`, true}, {`\"ë\"`, `"\u0022\u00eb\""`, true},
		{"a\nb", `"a\nb"`, true}, {"ë", `"\\u00eb"`, false}, {"a\nb", `C:\a\nb`, false}, {"ë", `"\u00eb`, false},
	} {
		filter := Filter{Value: regexp.MustCompile(regexp.QuoteMeta(c.text))}
		if filter.MatchesValue([]byte(c.value)) != c.want {
			t.Errorf("%q in %s: want %t", c.text, c.value, c.want)
		}
	}
}

package records

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestOutputFormats(t *testing.T) {
	record := &kgo.Record{Topic: "t", Partition: 1, Offset: 9, Key: []byte("k"), Value: []byte("v"),
		Timestamp: time.UnixMilli(0)}
	null := &kgo.Record{Topic: "t"}
	form := func(separator, delimiter, null string) OutputForm {
		form := OutputForm{TextForm: TextForm{Delimiter: []byte(delimiter)}}
		if separator != "" {
			form.Separator = []byte(separator)
		}
		if null != "" {
			form.Null = []byte(null)
		}
		return form
	}
	coloured := form("\t", "\n", "")
	coloured.BeforeKey, coloured.AfterKey = "<", ">"
	for _, test := range []struct {
		name, format string
		form         OutputForm
		want         string
	}{
		{"values", FormatText, form("", "\n", ""), "v\n\n"},
		{"keys and values", FormatText, form("\t", "\n", ""), "k\tv\n\t\n"},
		{"another end of a record", FormatText, form("", "\x00", ""), "v\x00\x00"},
		{"null is said", FormatText, form(":", ";", "NULL"), "k:v;NULL:NULL;"},
		{"a key in colour", FormatText, coloured, "<k>\tv\n<>\t\n"},
		{"a layout", `%t/%p@%o %k=%v\n`, form("", "", ""), "t/1@9 k=v\nt/0@0 =\n"},
		{"a layout that says null", `%K:%k %V:%v;`, form("", "", "nil"), "1:k 1:v;3:nil 3:nil;"},
		{"a date", `%d{go#RFC3339#};`, form("", "", ""), "1970-01-01T00:00:00Z;"},
	} {
		t.Run(test.name, func(t *testing.T) {
			output, err := NewOutput(test.format, test.form)
			if err != nil {
				t.Fatal(err)
			}
			line, err := output(nil, &kgo.FetchPartition{}, record)
			if err == nil && !strings.Contains(test.format, "%d") {
				line, err = output(line, &kgo.FetchPartition{}, null)
			}
			if err != nil || string(line) != test.want {
				t.Errorf("printed %q, error %v, want %q", line, err, test.want)
			}
		})
	}
}

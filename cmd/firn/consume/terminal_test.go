package consume

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestRecordsCannotSendEscapesToATerminal(t *testing.T) {
	record := kgo.KeyStringRecord("\x1b]0;k\a", "ë\r\u009b\n")
	record.Headers = []kgo.RecordHeader{{Key: "\x1b", Value: []byte("\b")}}
	for format, want := range map[string]string{
		"text":                 "\x1b[36m" + `\x1b]0;k\a` + "\x1b[0m\t" + `ë\r\u009b` + "\n\n",
		"json":                 `\r\u009b\n"`,
		"csv":                  `"\x1b]0;k\a"`,
		"%K %k{hex} %h{%k=%v}": `6 1b5d303b6b07 \x1b=\b`,
		`\x1b[1m%k`:            "\x1b[1m" + `\x1b]0;k\a`,
	} {
		c := &Request{format: format, keys: format == "text", delimiter: `\n`}
		output, err := c.output(true, false)
		if err != nil {
			t.Fatal(err)
		}
		got, err := c.forTerminal(output)(nil, &kgo.FetchPartition{}, record)
		if err != nil || !strings.Contains(string(got), want) || strings.ContainsAny(string(got), "\a\b\r\u009b") {
			t.Errorf("%s: %q, %v", format, got, err)
		}
	}
}

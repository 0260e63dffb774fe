package records

import (
	"strings"
	"testing"
)

// Each input holds the values a and b, as an editor or a shell may save them.
func TestSavedTextGivesItsValuesOrAWarning(t *testing.T) {
	const utf32 = "\xff\xfe\x00\x00a\x00\x00\x00\n\x00\x00\x00b\x00\x00\x00\n\x00\x00\x00"
	for _, test := range []struct{ name, format, in, advice string }{
		{"lines that end with CR", FormatText, "a\rb\r", "--delimiter"},
		{"joined files with marks", FormatText, "\ufeffa\r\n\ufeffb\r\n", "byte order mark"},
		{"a layout and UTF-32", `%v\n`, utf32, "UTF-"},
	} {
		t.Run(test.name, func(t *testing.T) {
			var values, told string
			input, err := NewInput(strings.NewReader(test.in), test.format, formOf(t, "", ""),
				func(text string) { told += text })
			for err == nil {
				record, failed := input.Next()
				if err = failed; err == nil {
					values += string(record.Value) + ";"
				}
			}
			if told += err.Error(); values != "a;b;" && !strings.Contains(told, test.advice) {
				t.Errorf("sent %q, and told %q", values, told)
			}
		})
	}
}

package records

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"
)

// formOf is the form of texts with escapes.
func formOf(t *testing.T, separator, delimiter string) TextForm {
	t.Helper()
	var form TextForm
	var err error
	if form.Separator, err = Unescape(separator); err != nil {
		t.Fatal(err)
	}
	if form.Delimiter, err = Unescape(delimiter); err != nil {
		t.Fatal(err)
	}
	return form
}

func readAll(t *testing.T, format, separator, in string) ([]*kgo.Record, error) {
	t.Helper()
	input, err := NewInput(strings.NewReader(in), format, formOf(t, separator, ""), func(string) {})
	if err != nil {
		t.Fatal(err)
	}
	var records []*kgo.Record
	for {
		record, err := input.Next()
		if errors.Is(err, io.EOF) {
			return records, nil
		}
		if err != nil {
			return records, err
		}
		records = append(records, record)
	}
}

func TestInputFormats(t *testing.T) {
	type pair struct{ Key, Value []byte }
	value := func(text string) pair { return pair{nil, []byte(text)} }
	for _, test := range []struct {
		name, format, separator, in string
		want                        []pair
	}{
		{"lines", FormatText, "", "a\nb\n", []pair{value("a"), value("b")}},
		{"a last line without an end", FormatText, "", "a\nb", []pair{value("a"), value("b")}},
		{"no input", FormatText, "", "", nil},
		{"an empty line is an empty value, not null", FormatText, "", "a\n\nb\n", []pair{value("a"), value(""), value("b")}},
		{"lines of Windows", FormatText, "", "a\r\n\r\nb\rc\r\n", []pair{value("a"), value(""), value("b\rc")}},
		{"a byte order mark is no content", FormatText, ":", "\ufeffk:v\r\n", []pair{{[]byte("k"), []byte("v")}}},
		{"UTF-16", FormatText, "", "\xff\xfe\xe9\x00\r\x00\n\x00\xac\x20\n\x00", []pair{value("é"), value("€")}},
		{"what is no UTF-8 stays", FormatText, "", "caf\xe9\n\xff\n", []pair{value("caf\xe9"), value("\xff")}},
		{"keys", FormatText, ":", "k:v\n:v\nk:\nk:v:w\n",
			[]pair{{[]byte("k"), []byte("v")}, {[]byte{}, []byte("v")}, {[]byte("k"), []byte{}}, {[]byte("k"), []byte("v:w")}}},
		{"an escaped separator", FormatText, `\t`, "k\tv\n", []pair{{[]byte("k"), []byte("v")}}},
		{"JSON lines and blank ones", FormatJSONLines, "", "{\"value\":\"a\"}\n\n{\"key\":\"k\",\"value\":null}\n",
			[]pair{value("a"), {[]byte("k"), nil}}},
		{"JSON on several lines", FormatJSON, "", "{\r\n  \"value\": \"a\"\r\n}\r\n{\"value\":\"b\"}",
			[]pair{value("a"), value("b")}},
		{"a JSON array", FormatJSON, "", "\ufeff\n[{\"value\":\"a\"},\n{\"value\":null}\n]\n", []pair{value("a"), {}}},
		{"an empty JSON array", FormatJSON, "", "[]", nil},
		{"JSON in UTF-16", FormatJSON, "", "\xfe\xff\x00[\x00]", nil},
		{"JSON that is no text becomes itself, as written", FormatJSON, "",
			`{"key":12345678901234567890.10,"value":{"b" : [1.0,"\u00e9"], "a":null}} {"key":false,"value":[ ]}`,
			[]pair{{[]byte("12345678901234567890.10"), []byte(`{"b" : [1.0,"\u00e9"], "a":null}`)},
				{[]byte("false"), []byte("[ ]")}}},
		{"json is the same as jsonl", FormatJSON, "", `{"value":"a"}`, []pair{value("a")}},
		{"a layout", `%k %v\n`, "", "k v\nl w\n", []pair{{[]byte("k"), []byte("v")}, {[]byte("l"), []byte("w")}}},
		{"a layout for a file of Windows", `%k %v\r\n`, "", "\ufeffk v\r\n", []pair{{[]byte("k"), []byte("v")}}},
		{"a layout with sizes takes every byte", `%V{byte}%v`, "", "\xff\xfe" + strings.Repeat("a", 254),
			[]pair{value("\xfe" + strings.Repeat("a", 254))}},
		{"a sized layout", `%V{ascii} %v;`, "", "3 a;b;1 c;", []pair{value("a;b"), value("c")}},
	} {
		t.Run(test.name, func(t *testing.T) {
			records, err := readAll(t, test.format, test.separator, test.in)
			if err != nil {
				t.Fatal(err)
			}
			var got []pair
			for _, record := range records {
				got = append(got, pair{record.Key, record.Value})
				if record.Partition != AnyPartition {
					t.Errorf("the record names partition %d", record.Partition)
				}
			}
			if diff := cmp.Diff(test.want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestWrongInputNamesItsLine(t *testing.T) {
	for _, test := range []struct{ name, format, separator, in, want string }{
		{"a line without a separator", FormatText, ":", "k:v\nnone\n", "line 2 has no key separator"},
		{"broken JSON", FormatJSON, "", "{\"value\":\"v\"}\n\n{", "line 3: "},
		{"JSON without a brace", FormatJSON, "", "{\"value\":\"v\"}\n{\"value\":\"w\"\n{\"value\":\"x\"}\n", "line 2: "},
		{"a broken JSON array", FormatJSON, "", "[{\"value\":\"v\"},\n{]", "record 2 of the array: "},
		{"a layout that ends early", `%V{ascii} %v;`, "", "3 a;b;9 c", "record 2 does not match the layout"},
	} {
		t.Run(test.name, func(t *testing.T) {
			records, err := readAll(t, test.format, test.separator, test.in)
			if err == nil || !strings.Contains(err.Error(), test.want) || len(records) != 1 {
				t.Errorf("%d records, error %v, want 1 and %q", len(records), err, test.want)
			}
		})
	}
}

// TestTimesOfJSONRecords: as numbers they are what consume prints, as text what people and other programs write.
func TestTimesOfJSONRecords(t *testing.T) {
	for text, want := range map[string]string{
		`1357035300000`: "2013-01-01T10:15:00Z", `"1357035300000"`: "2013-01-01T10:15:00Z",
		`"2013-01-01T11:15:00.5+01:00"`: "2013-01-01T10:15:00.5Z", `"2013-01-01 10:15:00Z"`: "2013-01-01T10:15:00Z",
		`"2013-01-01T11:15:00.250+0100"`: "2013-01-01T10:15:00.25Z",
		`"1950-06-01"`:                   "1950-06-01T00:00:00Z", `-1`: "1969-12-31T23:59:59.999Z", `null`: "0001-01-01T00:00:00Z",
	} {
		record, err := parseRecordJSON([]byte(`{"value":"v","timestamp":` + text + `}`))
		if err != nil {
			t.Errorf("%s: %v", text, err)
		} else if got := record.Timestamp.UTC().Format(time.RFC3339Nano); got != want {
			t.Errorf("%s is %s, want %s", text, got, want)
		}
	}
}

// TestStrangeInputIsToldOnce: it is sent as it is, since nobody can know what it was meant to be.
func TestStrangeInputIsToldOnce(t *testing.T) {
	for _, test := range []struct{ name, format, delimiter, in, want string }{
		{"plain text", FormatText, "", "a\nb\n", ""},
		{"Latin-1", FormatText, "", "a\ncaf\xe9\nno\xebl\n", "line 2 is not UTF-8"},
		{"UTF-16 without a mark", FormatText, "", "a\x00\n\x00b\x00\n\x00", "line 1 is not UTF-8"},
		{"lines of old Macintoshes", FormatText, "", "a\rb\r", `use --delimiter '\r'`},
		{"any bytes with a delimiter", FormatText, ";", "a\r\n\xe9\x00;\xff;", ""},
		{"a layout and lines of Windows", `%v\n`, "", "a\r\nb\r\n", "the first value ends with a carriage return"},
		{"any bytes with a layout of sizes", `%V{byte}%v`, "", "\x01\r", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			var notes []string
			input, err := NewInput(strings.NewReader(test.in), test.format, formOf(t, "", test.delimiter),
				func(text string) { notes = append(notes, text) })
			if err != nil {
				t.Fatal(err)
			}
			for err == nil {
				_, err = input.Next()
			}
			if got := strings.Join(notes, "|"); !strings.Contains(got, test.want) || len(notes) > 1 || test.want == "" && got != "" {
				t.Errorf("told %q, want %q", got, test.want)
			}
			if !errors.Is(err, io.EOF) {
				t.Error(err)
			}
		})
	}
}

func TestTheFirstLineIsReadBeforeMoreIsTyped(t *testing.T) {
	for _, line := range []string{"\n", "a\n", "é\n", "\ufeffa\n"} {
		typed, keys := io.Pipe()
		go io.WriteString(keys, line)
		record, err := newLineInput(typed, TextForm{}, nil).Next()
		if err != nil || string(record.Value) != strings.Trim(line, "\ufeff\n") {
			t.Errorf("%q: %v, %v", line, record, err)
		}
	}
}

// TestNothingIsMisreadInSilence: what is sent is what the input says, or the user hears of it.
func TestNothingIsMisreadInSilence(t *testing.T) {
	for _, test := range []struct{ name, format, delimiter, in, want string }{
		{"half of a character in JSON", FormatJSON, "", `{"value":"a\udcff"}`, `line 1: value: \udcff is an unpaired surrogate`},
		{"two first halves", FormatJSON, "", `{"key":"\uD83D\uD83D","value":""}`, `line 1: key: \uD83D is an unpaired surrogate`},
		{"half of a header's key", FormatJSON, "", `{"value":"","headers":[{"key":"\ud83d"}]}`,
			`line 1: header key: \ud83d is an unpaired surrogate`},
		{"whole characters in JSON", FormatJSON, "", `{"value":"\ud83d\ude00 \\udcff \u00e9\ufffd"}`,
			"😀 \\udcff é\ufffd;EOF"},
		{"joined files with marks", FormatText, "", "\ufeffa\r\n\ufeffb\r\n", "a;line 2 starts with a byte order mark"},
		{"a layout and any bytes", `%v\x00`, `\n`, "\xff\xfe\x01\x02\r\x00", "\xff\xfe\x01\x02\r;EOF"},
	} {
		t.Run(test.name, func(t *testing.T) {
			var got strings.Builder
			input, err := NewInput(strings.NewReader(test.in), test.format, formOf(t, "", test.delimiter),
				func(text string) { got.WriteString(text + ";") })
			if err != nil {
				t.Fatal(err)
			}
			for err == nil {
				var record *kgo.Record
				if record, err = input.Next(); err == nil {
					got.WriteString(string(record.Value) + ";")
				}
			}
			got.WriteString(err.Error())
			if !strings.HasPrefix(got.String(), test.want) {
				t.Errorf("got %q, want %q", got.String(), test.want)
			}
		})
	}
}

// BenchmarkInput reads records as `firn produce` does, of about 100 bytes each.
func BenchmarkInput(b *testing.B) {
	const records = 10000
	line := strings.Repeat("0123456789", 10)
	for name, test := range map[string]struct{ format, line string }{
		"text": {FormatText, line + "\n"},
		"json": {FormatJSON, `{"key":"k","value":"` + line + `","headers":[]}` + "\n"},
	} {
		text := strings.Repeat(test.line, records)
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			b.SetBytes(int64(len(text)))
			for b.Loop() {
				input, err := NewInput(strings.NewReader(text), test.format, TextForm{}, func(string) {})
				if err != nil {
					b.Fatal(err)
				}
				read := 0
				for ; err == nil; read++ {
					_, err = input.Next()
				}
				if read != records+1 || !errors.Is(err, io.EOF) {
					b.Fatalf("%d records, error %v", read-1, err)
				}
			}
		})
	}
}

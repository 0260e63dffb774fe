package records

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"
)

// same reports whether two records have the same content, null and empty told apart.
func same(a, b *kgo.Record) string {
	type content struct {
		Partition  int32
		Timestamp  int64
		Key, Value []byte
		Headers    []kgo.RecordHeader
	}
	of := func(r *kgo.Record) content {
		headers := r.Headers
		if len(headers) == 0 {
			headers = nil
		}
		return content{r.Partition, r.Timestamp.UnixMilli(), r.Key, r.Value, headers}
	}
	return cmp.Diff(of(a), of(b))
}

func roundTrip(record *kgo.Record) (*kgo.Record, error) {
	line, err := AppendJSON(nil, nil, record)
	if err != nil {
		return nil, err
	}
	if bytes.Count(line, []byte("\n")) != 1 || !bytes.HasSuffix(line, []byte("\n")) {
		return nil, errors.New("the record is not one line")
	}
	return parseRecordJSON(line)
}

// parseRecordJSON reads the only record of an input.
func parseRecordJSON(text []byte) (*kgo.Record, error) {
	input := newJSONInput(bytes.NewReader(text))
	record, err := input.Next()
	if err != nil {
		return nil, err
	}
	if second, err := input.Next(); !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("after the record comes %+v, error %w", second, err)
	}
	return record, nil
}

func TestJSONLinesLoseNothing(t *testing.T) {
	for _, test := range []struct {
		name   string
		record kgo.Record
	}{
		{"null key and null value", kgo.Record{}},
		{"empty key and empty value", kgo.Record{Key: []byte{}, Value: []byte{}}},
		{"text", kgo.Record{Key: []byte("ключ"), Value: []byte("line\nbreak \u2028 <&> \"quoted\"")}},
		{"the word null", kgo.Record{Key: []byte("null"), Value: []byte("null")}},
		{"bytes that are no text", kgo.Record{Key: []byte{0xff, 0}, Value: []byte{0xed, 0xa0, 0x80}}},
		{"headers in order, repeated, null, empty, binary", kgo.Record{Value: []byte("v"), Headers: []kgo.RecordHeader{
			{Key: "b", Value: []byte("1")}, {Key: "a", Value: nil}, {Key: "b", Value: []byte{}},
			{Key: "", Value: []byte{0xfe}}, {Key: "\xff", Value: []byte("x")}}}},
		{"the timestamp that means none", kgo.Record{Timestamp: time.UnixMilli(-1)}},
		{"the first timestamp", kgo.Record{Timestamp: time.UnixMilli(0)}},
		{"a partition", kgo.Record{Partition: 7, Timestamp: time.UnixMilli(1357035300000)}},
	} {
		t.Run(test.name, func(t *testing.T) {
			if test.record.Timestamp.IsZero() {
				test.record.Timestamp = time.UnixMilli(1)
			}
			got, err := roundTrip(&test.record)
			if err != nil {
				t.Fatal(err)
			}
			if diff := same(&test.record, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestAnyRecordSurvivesJSON(t *testing.T) {
	data := rapid.OneOf(rapid.Just[[]byte](nil), rapid.SliceOf(rapid.Byte()),
		rapid.Map(rapid.String(), func(s string) []byte { return []byte(s) }))
	header := rapid.Custom(func(t *rapid.T) kgo.RecordHeader {
		return kgo.RecordHeader{Key: string(rapid.SliceOf(rapid.Byte()).Draw(t, "key")), Value: data.Draw(t, "value")}
	})
	rapid.Check(t, func(t *rapid.T) {
		record := &kgo.Record{Partition: rapid.Int32Range(0, 100).Draw(t, "partition"), Key: data.Draw(t, "key"),
			Value: data.Draw(t, "value"), Headers: rapid.SliceOfN(header, 0, 4).Draw(t, "headers"),
			Timestamp: time.UnixMilli(rapid.Int64Range(-1, 1<<45).Draw(t, "timestamp"))}
		got, err := roundTrip(record)
		if err != nil {
			t.Fatal(err)
		}
		if diff := same(record, got); diff != "" {
			t.Fatal(diff)
		}
	})
}

func TestAPrintedRecordSaysWhereItLies(t *testing.T) {
	record := &kgo.Record{Topic: "flights", Partition: 2, Offset: 41, LeaderEpoch: 3, Timestamp: time.UnixMilli(5),
		Attrs: kgo.NewRecordAttrs(kgo.RecordAttrsOpts{}), Key: []byte("k")}
	line, err := AppendJSON([]byte("before\n"), nil, record)
	if err != nil {
		t.Fatal(err)
	}
	want := "before\n" + `{"topic":"flights","partition":2,"offset":41,"leader_epoch":3,"timestamp":5,` +
		`"timestamp_type":"CreateTime","key":"k","value":null,"headers":[]}` + "\n"
	if string(line) != want {
		t.Errorf("printed\n%s\nwant\n%s", line, want)
	}
}

func TestWrongJSONLinesAreRefused(t *testing.T) {
	for _, test := range []struct{ line, want string }{
		{`1`, "expected a JSON object, not a number"},
		{`[[]]`, "record 1 of the array: expected a JSON object, not an array"},
		{`{`, "line 1: the JSON object is not terminated"},
		{`{}`, `"value" is missing`},
		{`{"key":"k"}`, `"value" is missing`},
		{`{"value":"v","vlaue":"w"}`, `unknown field "vlaue": the fields are topic, partition, offset, `},
		{`{"value":{},"value_encoding":"base64"}`, "a base64 value must be a string"},
		{"{\"value\":\"caf\xe9\"}", "line 1: it is not UTF-8, which JSON requires"},
		{"{\x00}\x00", "it is not UTF-8, which JSON requires: convert it"},
		{`[{"value":"v"}`, "the JSON array is not terminated"},
		{`[{"value":"v"}] {"value":"w"}`, "unexpected data after the JSON array"},
		{`[{"value":"v"},`, "the JSON array is not terminated"},
		{`{"value":"?","value_encoding":"base64"}`, "is not base64"},
		{`{"value":"v","value_encoding":"hex"}`, "unknown encoding"},
		{`{"value":"v","key":"?","key_encoding":"base64"}`, "key: "},
		{`{"value":"v","headers":[{"key":"h","value":"?","value_encoding":"base64"}]}`, "header h: "},
		{`{"value":"v","partition":"1"}`, `"partition" must not be a string`},
		{`{"value":"v","timestamp":1.5}`, `"timestamp" is 1.5: use whole milliseconds`},
		{`{"value":"v","timestamp":"1/2/2013"}`, `"timestamp": "1/2/2013" is not a time`},
	} {
		if record, err := parseRecordJSON([]byte(test.line)); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s is %+v, error %v, want %q", test.line, record, err, test.want)
		}
	}
}

func FuzzParseRecordJSON(f *testing.F) {
	f.Add([]byte(`{"topic":"t","partition":2,"timestamp":5,"key":"k","value":"AA==","value_encoding":"base64"}`))
	f.Add([]byte(`{"value":null,"headers":[{"key":"a","value":null}]}`))
	f.Fuzz(func(t *testing.T, line []byte) {
		record, err := parseRecordJSON(line)
		if err != nil {
			return
		}
		if record.Timestamp.IsZero() {
			record.Timestamp = time.UnixMilli(0)
		}
		again, err := roundTrip(record)
		if err != nil {
			t.Fatal(err)
		}
		if diff := same(record, again); diff != "" {
			t.Fatal(diff)
		}
	})
}

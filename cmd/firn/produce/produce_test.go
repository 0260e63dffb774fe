package produce

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/query/records"
)

// contents reads an input to its end: the values, and what it ended with.
func contents(t *testing.T, request produceRequest, stdin io.Reader) (values []string, err error) {
	t.Helper()
	input, err := request.input(stdin)
	if err != nil {
		t.Fatal(err)
	}
	for {
		record, err := input.Next()
		if errors.Is(err, io.EOF) {
			return values, nil
		}
		if err != nil {
			return values, err
		}
		values = append(values, string(record.Value))
	}
}

func TestFilesAreReadOneAfterTheOther(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	first, empty, second := write("first", "a\nb"), write("empty", ""), write("second", "c\n")
	broken := write("broken", "{\"value\":\"v\"}\nno\n")
	for _, test := range []struct {
		name    string
		request produceRequest
		want    []string
		failed  string
	}{
		{"lines", produceRequest{format: cli.FormatText, inputs: []string{first, empty, "-", second}},
			[]string{"a", "b", "stdin", "c"}, ""},
		{"files as values", produceRequest{format: records.FormatRaw, inputs: []string{first, empty, second}},
			[]string{"a\nb", "", "c\n"}, ""},
		{"standard input as one value", produceRequest{format: records.FormatRaw}, []string{"stdin"}, ""},
		{"another end of a record", produceRequest{format: cli.FormatText, delimiter: "d", exact: true, inputs: []string{"-"}},
			[]string{"st", "in"}, ""},
		{"an error names its file", produceRequest{format: cli.FormatJSON, inputs: []string{broken, first}},
			[]string{"v"}, broken + ": line 2: "},
	} {
		t.Run(test.name, func(t *testing.T) {
			got, err := contents(t, test.request, strings.NewReader("stdin"))
			if diff := cmp.Diff(test.want, got); diff != "" {
				t.Error(diff)
			}
			if err != nil && test.failed == "" || test.failed != "" && !strings.HasPrefix(fmt.Sprint(err), test.failed) {
				t.Errorf("error %v, want %q", err, test.failed)
			}
		})
	}
}

func TestAnInputThatBreaksOffIsAnError(t *testing.T) {
	broken := io.MultiReader(strings.NewReader("a\nb\n"), iotest.ErrReader(io.ErrClosedPipe))
	got, err := contents(t, produceRequest{format: cli.FormatText}, broken)
	if len(got) != 2 || !errors.Is(err, io.ErrClosedPipe) || !strings.HasPrefix(err.Error(), "read line 3: ") {
		t.Errorf("read %q, error %v", got, err)
	}
	if _, err := contents(t, produceRequest{format: records.FormatRaw}, iotest.ErrReader(io.ErrClosedPipe)); err == nil {
		t.Error("a value that breaks off is sent")
	}
}

func TestNumbersOfBytes(t *testing.T) {
	for text, want := range map[string]cli.BytesFlag{
		"0": 0, "16384": 16384, "16k": 16384, "16KiB": 16384, "1m": 1 << 20, "1 MB": 1 << 20, "2g": 2 << 30, "7b": 7,
		"1.5m": 3 << 19, "1TiB": 1 << 40,
	} {
		var got cli.BytesFlag
		if err := got.Set(text); err != nil || got != want {
			t.Errorf("%s is %d, error %v, want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"", "k", "-1", "1.5", "1x", "1kk", "9999999999g", "0x10"} {
		var got cli.BytesFlag
		if err := got.Set(text); err == nil {
			t.Errorf("%q is %d", text, got)
		}
	}
}

func TestWhatTheCommandLineGivesToRecords(t *testing.T) {
	flight := time.UnixMilli(1357035300000)
	request := produceRequest{topic: "t", format: cli.FormatText, key: "fallback", hasKey: true,
		headers: []string{"a=1", "b:2=3", "c"}, partition: records.AnyPartition, nullValue: true, timestamp: "2013-01-31"}
	defaults, err := request.defaults()
	if err != nil {
		t.Fatal(err)
	}
	record := &kgo.Record{Partition: 3, Value: []byte{}}
	if err := defaults.apply(record); err != nil {
		t.Fatal(err)
	}
	want := &kgo.Record{Topic: "t", Partition: 3, Key: []byte("fallback"), Timestamp: time.Date(2013, 1, 31, 0, 0, 0, 0, time.UTC),
		Headers: []kgo.RecordHeader{{Key: "a", Value: []byte("1")}, {Key: "b", Value: []byte("2=3")}, {Key: "c"}}}
	if !reflect.DeepEqual(record, want) {
		t.Errorf("the record is %+v, want %+v", record, want)
	}
	own := &kgo.Record{Partition: records.AnyPartition, Key: []byte{}, Value: []byte("v"), Timestamp: flight}
	if err := defaults.apply(own); err != nil {
		t.Fatal(err)
	}
	if own.Key == nil || len(own.Key) != 0 || !own.Timestamp.Equal(flight) || string(own.Value) != "v" {
		t.Errorf("what the record had was replaced: %+v", own)
	}
	for _, partition := range []int32{4, -2} {
		if err := checkPartition(&kgo.Record{Partition: partition}, 4); err == nil {
			t.Errorf("partition %d of a topic with 4 was accepted", partition)
		}
	}
}

func TestPartitionsGivenOnTheCommandLine(t *testing.T) {
	fixed := recordDefaults{topic: "t", partition: 2}
	byKey := recordDefaults{topic: "t", partition: records.AnyPartition, byKey: true}
	for _, test := range []struct {
		defaults   recordDefaults
		named, got int32
	}{{fixed, records.AnyPartition, 2}, {fixed, 1, 2}, {byKey, 1, records.AnyPartition}, {byKey, 99, records.AnyPartition}} {
		record := &kgo.Record{Partition: test.named}
		if err := test.defaults.apply(record); err != nil || record.Partition != test.got {
			t.Errorf("partition %d becomes %d, error %v, want %d", test.named, record.Partition, err, test.got)
		}
	}
}

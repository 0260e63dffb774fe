package messages

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/jsonscan"
)

// Keys and values may be any bytes, and null differs from empty.
func TestEveryKindOfBytesIsToldApart(t *testing.T) {
	for _, c := range []struct {
		data                []byte
		asked, format, text string
		note                string
	}{
		{data: nil, format: "null"},
		{data: []byte{}, format: "text"},
		{data: []byte("<script>\n\tä"), format: "text", text: "<script>\n\tä"},
		{data: []byte("42"), format: "text", text: "42"},
		{data: []byte("42"), asked: "json", format: "json", text: "42"},
		{data: []byte(` {"n": 12345678901234567890}`), format: "json", text: ` {"n": 12345678901234567890}`},
		{data: []byte(`{"n":`), asked: "json", format: "text", text: `{"n":`, note: "Not valid JSON"},
		{data: []byte("{}"), asked: "hex", format: "hex", text: "7b7d"},
		{data: []byte("a\x00"), format: "hex", text: "6100"},
		{data: []byte("\xed\xa0\x80"), format: "hex", text: "eda080"},
		{data: []byte("[\"\xff\"]"), format: "hex", text: "5b22ff225d"},
		{data: []byte("a\xff"), asked: "text", format: "text", text: "a\uFFFD", note: "not valid UTF-8"},
		{data: []byte("\x00\x00\x00\x00\x07!"), format: "hex", text: "000000000721", note: "schema 7"},
	} {
		got := viewer{format: c.asked, limit: rowBytes, schemas: true}.content(t.Context(), c.data)
		if got.Format != c.format || got.Text != c.text || got.Bytes != len(c.data) || got.Cut ||
			!strings.Contains(got.Note, c.note) || c.note == "" && got.Note != "" {
			t.Errorf("%q as %q: %+v", c.data, c.asked, got)
		}
	}
}

func TestARowIsCutBetweenCharactersAndHasFewHeaders(t *testing.T) {
	record := &kgo.Record{Key: bytes.Repeat([]byte{1}, 1<<20), Value: []byte(strings.Repeat("€", 1<<20)), Headers: make([]kgo.RecordHeader, 10_000)}
	got := viewer{limit: rowBytes}.message(t.Context(), record, 0)
	if !got.Key.Cut || len(got.Key.Text) != rowBytes || !got.Value.Cut || got.Value.Text != strings.Repeat("€", rowBytes/3) ||
		len(got.Headers) != rowBytes/headerBytes || got.HeaderCount != 10_000 {
		t.Errorf("%d and %d bytes, %d headers", len(got.Key.Text), len(got.Value.Text), len(got.Headers))
	}
}

func TestJSONIsLaidOutAsTheLibraryDoesButWithinALimit(t *testing.T) {
	for _, text := range []string{`1e400`, ` [ ] `, `{"a":{},"b\"":[1.10,-0,"],\\",{"c":null}],"n":12345678901234567890}`} {
		var want bytes.Buffer
		json.Indent(&want, []byte(strings.TrimSpace(text)), "", "  ")
		if got := jsonscan.Indent([]byte(text), wholeBytes); string(got) != want.String() {
			t.Errorf("%s, want %s", got, &want)
		}
	}
	deep := []byte(strings.Repeat("[", 5000) + strings.Repeat("]", 5000))
	if shown, isCut := (viewer{limit: wholeBytes}).json(deep); isCut || shown != string(deep) || len(jsonscan.Indent(deep, 100)) > 200 {
		t.Errorf("%d bytes are shown of %d", len(shown), len(deep))
	}
}

func TestWrongQueriesSayWhatToDo(t *testing.T) {
	for raw, want := range map[string]string{
		"start=first":                         "use one of newest, oldest, offset, time, live",
		"start=offset":                        "offset: required with start=offset",
		"time=-2h":                            "time: required with start=time",
		"start=offset&offset=-1":              "not a number from 0",
		"start=time&time=noon":                "try 1357035300000",
		"start=time&time=1969-12-31":          "before 1970",
		"start=time&time=-1h&until=-2h":       "is before its start",
		"start=live&until=now":                "cannot have an end",
		"partition=4":                         "from 0 to 3",
		"limit=501":                           "from 1 to 500",
		"value=(&regex=true":                  "missing closing )",
		"header==x":                           "has no header name",
		"key=a&key=b":                         "once",
		"keys=a":                              `"keys": unknown parameter`,
		"key=%zz":                             "not URL-encoded",
		"value=" + strings.Repeat("x", 1<<11): "too long",
	} {
		if _, err := parseQuery(raw, 4, time.Now()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: %v, want %q", raw, err, want)
		}
	}
}

func TestTheCommandOfASearch(t *testing.T) {
	for raw, want := range map[string]string{
		"":                                      "--offset=-50",
		"start=live&partition=2,0&markers=true": "--offset=end --follow --partitions=0,2 --print-control-records",
		"key=it's.&header=h=$x&header=g":        `--filter-key='it'\''s\.' --filter-header='h=\$x' --filter-header=g`,
		"start=offset&offset=7&value=a|b&regex=true&ignore_case=true":            "--offset=7 --filter-value='(?i)a|b'",
		"start=time&time=1970-01-02&until=1970-01-03&isolation=read_uncommitted": "--offset=@86400000:172800000 --isolation=read_uncommitted",
	} {
		q, err := parseQuery(raw, 4, time.Now())
		if got := q.command("events"); err != nil || got != "firn consume events --format=json "+want {
			t.Errorf("%s: %s, %v", raw, got, err)
		}
	}
}

func TestReadersLeaveRoomForOtherUsersAndAdministrators(t *testing.T) {
	var all readers
	var leaves []func()
	expect := func(user string, want int) {
		t.Helper()
		before := len(leaves)
		for {
			_, leave, err := all.enter(user, user == "root", 0)
			if err != nil {
				break
			}
			leaves = append(leaves, leave)
		}
		if got := len(leaves) - before; got != want {
			t.Fatalf("%s gets %d calls, want %d", user, got, want)
		}
	}
	expect("alice", maxUserCalls)
	for _, user := range []string{"bob", "carol", "dave", "erin"} {
		expect(user, 1)
	}
	expect("frank", 0)
	expect("root", reservedCalls)
	for _, leave := range leaves {
		leave()
	}
	expect("root", maxUserCalls)
}

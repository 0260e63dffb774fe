package reassign

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/text/encoding/unicode"

	"github.com/firnlog/firn/cluster/balance"
	"github.com/firnlog/firn/internal/kafka"
)

const written = `{"version":1,"partitions":[
  {"topic":"a","partition":0,"replicas":[2,0],"log_dirs":["any","/data/ä"]}
]}
`

func TestFilesAreReadAsPeopleSaveThem(t *testing.T) {
	wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(written)
	for name, text := range map[string]string{
		"as written": written, "by Notepad": "\ufeff" + strings.ReplaceAll(written, "\n", "\r\n"), "by PowerShell": wide,
		"by another tool": `{"partitions":[{"log_dirs":["any","/data/\u00e4"],"replicas":[2,0],"partition":0,"topic":"a","size":5}]}`,
	} {
		read, err := parseFile(strings.NewReader(text))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		entry := read.Partitions[0]
		again := fileText([]balance.Move{{Partition: entry.id(), To: entry.brokers()}},
			map[replica]string{{entry.id(), 0}: entry.LogDirs[1]})
		if string(again) != written {
			t.Errorf("%s is read as %s", name, again)
		}
	}
	if read, err := parseFile(bytes.NewReader(fileText(nil, nil))); err != nil || read.Partitions == nil {
		t.Errorf("an empty plan is read as %v, %v", read, err)
	}
}

func TestAWrongFileIsRefusedWithItsCause(t *testing.T) {
	with := func(entries string) string { return `{"version":1,"partitions":[` + entries + `]}` }
	const good = `{"topic":"a","partition":0,"replicas":[1]}`
	for text, want := range map[string]string{
		" \n":                           "it is empty",
		"{}":                            `no "partitions"`,
		"[" + good + "]":                "the file has a JSON array where an object is expected",
		with(good + ",\n"):              "line 2, column 1",
		with(good) + with(good):         "after top-level value",
		with(good + "," + good):         "a-0 is listed twice",
		"{\x00\"\x00":                   "save it as UTF-8",
		`{"version":2,"partitions":[]}`: "version 2",
		`{"partitions":[],"topics":[]}`: "keep one of them",
		"Current partition replica assignment\n{}\n\nProposed partition reassignment configuration\n{}": "keep only the JSON below",
		with(`{"topic":"a","replicas":[1]}`):                                    "entry 1",
		with(`{"topic":"a","partition":0,"replicas":[]}`):                       "entry 1",
		with(`{"topic":"a","partition":0,"replicas":[null]}`):                   "entry 1",
		with(`{"topic":"a","partition":0,"replicas":["1"]}`):                    "partitions.0.replicas.0 has a JSON string where an integer",
		with(`{"topic":"a","partition":0,"replicas":[1,1]}`):                    "a broker twice",
		with(`{"topic":"a","partition":0,"replicas":[1,2],"log_dirs":["any"]}`): `1 "log_dirs" for 2`,
	} {
		if _, err := parseFile(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestProgressIsALineNowAndThenAndSaysWhenNothingArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		move := balance.Move{To: []kafka.BrokerID{1}, Tail: 2048}
		p := newProgress(&out, []balance.Move{move, move})
		for range 62 {
			time.Sleep(time.Second)
			p.tell(0, func() int64 { return 1024 })
		}
		lines := strings.Split(strings.TrimSpace(out.String()), "\n")
		if len(lines) != 13 || lines[0] != "0 of 2 moved, 1.0 KiB of 4.0 KiB, 15s left" ||
			!strings.HasPrefix(lines[12], "note: no reassignment has made progress") || p.bar() != "[#####---------------]" {
			t.Errorf("%s%s", &out, p.bar())
		}
	})
}

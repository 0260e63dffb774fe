//go:build integration

package importer

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/klauspost/compress/snappy/xerial"
)

func inBase64(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

// restored describes the records of a topic's partition 1, with NOW for the time of the import.
func (u *user) restored(topic string) string {
	u.Helper()
	var rows []string
	for line := range strings.Lines(u.firn("consume "+topic+" -p 1 -o :end -f json", 0)) {
		_, rest, _ := strings.Cut(line, `"timestamp":`)
		moment, _, _ := strings.Cut(rest, ",")
		if len(moment) == len("1700000000000") && moment > "1700000001000" {
			moment = "NOW"
		}
		_, rest, _ = strings.Cut(rest, `"key":`)
		rows = append(rows, moment+" "+strings.NewReplacer(`"value":`, "", `"headers":`, "", `"key":`, "").Replace(rest))
	}
	return strings.ReplaceAll(strings.Join(rows, ""), "}\n", "\n")
}

func TestSinksComeBackWithAllThatTheirFilesHave(t *testing.T) {
	const (
		whole = `1700000000000 "a","{\"n\":1}",[{"h","1"}]` + "\n" + `-1 "a",null,[]` + "\n"
		bare  = `NOW null,"{\"n\":1}",[]` + "\n" + `NOW null,null,[]` + "\n"
		aiven = `{"headers":[{"key":"h","value":"1"}],"offset":0,"value":{"n":1},"key":"a","timestamp":"2023-11-14T22:13:20Z"}` +
			"\n" + `{"headers":[],"offset":1,"value":null,"key":"a","timestamp":null}`
		lenses = `{"headers":{"h":1},"metadata":{"partition":1,"offset":0,"topic":"o","timestamp":1700000000000},"value":"eyJuIjoxfQ==","valueIsArray":true,"key":"a"}` +
			"\n" + `{"headers":{},"metadata":{"partition":1,"offset":1,"topic":"o"},"value":null,"key":"YQ==","keyIsArray":true}` + "\n"
	)
	const encoded = "--base64 value --empty-values tombstones"
	value := inBase64(`{"n":1}`)
	cells := "YQ==," + value + ",0,1700000000000,aA==:MQ==;\nYQ==,,1,,"
	u := newUser(t)
	for i, c := range []struct{ name, content, flags, refusal, want string }{
		{"o-1-0.gz", zipped(value + "\n"), encoded, "--base64 value", bare},
		{"o-1-0.snappy", string(xerial.Encode(nil, []byte(value+"\n"))), encoded, "--base64 none", bare},
		{"o-1-0", cells, encoded + " --columns key,value,offset,timestamp,headers", "--columns", whole},
		{"o-1-0", "YQ==,x,y", `--layout aiven --columns key,value --base64 none --separator \n`, "--layout aiven", `NOW "a","x,y",[]` + "\n"},
		{"o-1-0.gz", zipped(aiven), "", "", whole},
		{"o-1-0.jsonl", aiven + "\n", "", "", whole},
		{"o-1-7-20200301.gz", zipped(aiven), "", "", whole},
		{"o-1-5000-2020030123.gz", zipped(value + "\n"), encoded, "", bare},
		{"o-1-20200301.gz", zipped(aiven), "", "", whole},
		{"o-0000000001-00000000000000000000", "[\n" + strings.Replace(aiven, "\n", ",\n", 1) + "\n]", "", "", whole},
		{"o-1-0", `{"n":1}` + "\nnull", "--layout aiven", "--layout plain", bare},
		{"o-1-0", `{"value":"` + value + `"}` + "\n" + `{"value":null}`, "--base64 value --sink-rows envelopes", "--sink-rows", bare},
		{"o/1/000000000001_1700000000000_1700000000000.json", lenses, "", "", whole},
		{"o/1/1.json", lenses, "", "", whole},
		{"o/1/000000000001_1700000000000_1700000000000.gz", zipped(lenses), "", "", whole},
		{"day=1/o(1_000000000001).gz", zipped(`{"n":1}` + "\nnull\n"), "", "", bare},
		{"day=1/o(1_000000000001).json", lenses, "", "", whole},
		{"o/1/000000000000.json", `{"key":"a","value":"eA==","valueIsArray":true}` + "\n" + `{"key":"a","value":null}`, "", "",
			`NOW "a","x",[]` + "\n" + `NOW "a",null,[]` + "\n"},
		{"renamed.json", lenses, "--layout lenses", "looks like a record", whole},
		{"o/1/000000000001.json", `{"n":1}` + "\nnull\n", "", "", bare},
		{"o/1/000000000000.bytes", "a\nb", "", "", `NOW null,"a\nb",[]` + "\n"},
		{"o/1/000000000000.bytes", "", "--empty-values tombstones", "--empty-values", "NOW null,null,[]\n"},
		{"o/1/000000000000.bytes", "", "--empty-values keep", "", `NOW null,"",[]` + "\n"},
		{"o-1-0", value + "\n", "--base64 value --empty-values keep", "", `NOW null,"{\"n\":1}",[]` + "\n" + `NOW null,"",[]` + "\n"},
		{"o-1-0", `{"value":7,"timestamp":3}`, "--layout aiven --sink-rows values", "--sink-rows",
			`NOW null,"{\"value\":7,\"timestamp\":3}",[]` + "\n"},
		{"o/1/000000000000.json", `{"key":"a","value":"x"}`, "--sink-rows envelopes", "--sink-rows", `NOW "a","x",[]` + "\n"},
		{"o+1+0000000000.bin", "a\nb\n", `--separator \n`, "--separator", `NOW null,"a",[]` + "\n" + `NOW null,"b",[]` + "\n"},
		{"o+1+0000000000.json", `"{\"n\":1}"` + "\nnull\n", "", "", bare},
		{"o+1+0000000000.json", `"` + value + `"` + "\nnull\n", "--base64 value", "ByteArrayConverter", bare},
		{"o_1_0000000000.json", `{"n":1}` + "\nnull\n", "", "", bare},
		{"partition=1/o#1#0.json", `{"n":1}` + "\nnull\n", "", "", bare},
		{"o+1+0000000000.bin", "{\n  \"n\": 1\n}\n", "", "", `NOW null,"{\n  \"n\": 1\n}",[]` + "\n"},
		{"o+1+0000000000.bin", "a\nb##", "--separator ##", "--separator", `NOW null,"a\nb",[]` + "\n"},
	} {
		topic := fmt.Sprint("t", i)
		save(t, topic+"/"+c.name, c.content)
		line := "import " + topic + " " + topic + " --create"
		if c.refusal != "" {
			u.firn(line, 1, c.refusal)
		}
		if _, said, status := u.try(strings.TrimSpace(line + " " + c.flags)); status != 0 {
			t.Errorf("%d, %s: status %d: %s", i, c.name, status, said)
		} else if got := u.restored(topic); got != c.want {
			t.Errorf("%d, %s: got\n%swant\n%s", i, c.name, got, c.want)
		}
	}
}

func TestSinksAreNotSeenInOrdinaryNames(t *testing.T) {
	u := newUser(t)
	for i, name := range []string{
		"access-2024-10-15", "access-2024-10-15-23", "report-10-2024", "part-0-0", "run-1-2.json", "2024/10/15.json",
		"runs/1/2.json", "cam-1-1700000000.json",
	} {
		save(t, fmt.Sprint("d", i, "/", name), `{"n":1}`+"\n")
		if got := u.result(fmt.Sprint("t d", i, " --create"), 0).Layout; got != plainLayout {
			t.Errorf("%s has the layout %s", name, got)
		}
	}
}

func TestAFileThatIsOnlyNamedLikeASinksGetsAdviceThatWorks(t *testing.T) {
	u := newUser(t)
	save(t, "train/0/000000000139.json", "{\n  \"n\": 1\n}\n")
	u.firn("import t train --create", 1, "--layout plain")
	u.firn("import t train --create --layout plain", 0, "imported 1 record")
}

func TestSinkRowsAreCountedAgainstTheOffsets(t *testing.T) {
	u := newUser(t)
	save(t, sinkName("a", 0, 0, ".bin"), "a\nb\nc\n")
	save(t, sinkName("a", 0, 2, ".bin"), "d\n")
	u.firn("import t topics --create", 1, "it has 3 rows", "room for 2", "line feeds")
	save(t, sinkName("a", 0, 0, ".bin"), "{}\n[]\n")
	u.firn("import t topics --create", 1, "0000000002.bin: line 1", "--separator")
	u.firn("import t topics", 1, "there is no topic t")
	save(t, sinkName("a", 0, 2, ".bin"), "d\n")
	save(t, sinkName("a", 0, 9, ".bin"), "e\n")
	u.firn(`import t topics --create --separator \n`, 0, "imported 4 records", "no record for 6 offsets")

	save(t, "o/0/000000000001.text", "a\nb\n")
	save(t, "o/1/000000000001.text", "a\nb\n")
	save(t, "o/1/000000000002.text", "c\nd\n")
	u.firn(`import o o --create --separator \n`, 1, "000000000002.text: it has 2 rows", "room for 1")
	u.firn("import o o --create --force", 0, "imported 6 records", "overlap")
}

func TestSinkValuesInBase64AreNoticedWithoutPaddingAndAfterTombstones(t *testing.T) {
	u := newUser(t)
	save(t, sinkName("a", 0, 0, ".json"), `"`+inBase64("\x08\x96\x01\x12\x04abcd")+`"`+"\n")
	u.firn("import t topics --create", 1, "--base64 value")
	save(t, sinkName("a", 0, 0, ".json"), "null\n")
	save(t, sinkName("a", 0, 1, ".json"), `"`+inBase64("hello")+`"`+"\n")
	u.firn("import t topics --create", 1, "0000000001.json", "--base64 value")
	save(t, sinkName("a", 0, 1, ".json"), `"Customer"`+"\n"+`"00ff12ab"`+"\n")
	u.firn("import t topics --create", 0, "imported 3 records")
}

func TestSinkTombstonesMayHaveAnyDirectory(t *testing.T) {
	u := newUser(t)
	save(t, sinkName("partition=0", 0, 0, ".json"), "1\n")
	save(t, sinkName("partition=0", 0, 0, ".keys.json"), `"a"`+"\n")
	save(t, sinkName("deleted", 0, 1, ".keys.json"), `"a"`+"\n")
	u.firn("import t topics --create", 0, "tombstones apart")
	u.has("t", "%k|%v", "a|1\na|\n")
	save(t, sinkName("partition=1", 1, 0, ".keys.json"), `"b"`+"\n")
	u.firn("import t topics", 1, "values is missing")
}

func TestSinkCellsAreDecodedOnlyOnRequest(t *testing.T) {
	u := newUser(t)
	for i, values := range []string{"00ff12ab\ndeadbeef", "open\nshut", "kX9fQ2mZ\nb7TqLw0=", inBase64(`{"n":1}`)} {
		topic := fmt.Sprint("t", i)
		save(t, topic+"/o-0-00000000000000000001", values)
		line := "import " + topic + " " + topic + " --create"
		u.firn(line, 1, "--base64 value", "--base64 none")
		u.firn(line+` --base64 none --separator \n`, 0)
		u.has(topic, "%v", values+"\n")
	}
	u.firn("import decoded t3 --create --base64 value", 0)
	u.has("decoded", "%v", `{"n":1}`+"\n")
}

func TestALateEmptyValueStopsTheImportUntilItIsSettled(t *testing.T) {
	u := newUser(t)
	save(t, "d/o-0-0", strings.Repeat("YQ==\n", 10_000)+"\nYg==")
	u.firn("import t d --create --base64 value", 1, "line 10001", "--empty-values")
	u.firn("import t d --base64 value --empty-values tombstones", 0)
	u.has("t", "%v", strings.Repeat("a\n", 10_000)+"\nb\n")
}

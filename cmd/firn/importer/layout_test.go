//go:build integration

package importer

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/firntest"
)

// newSite is newUser with a client of the broker.
func newSite(t *testing.T, settings ...string) *site {
	t.Chdir(t.TempDir())
	s := &site{user: &user{T: t}}
	s.use(firntest.Start(t, settings...))
	return s
}

// result runs an import with JSON output.
func (u *user) result(line string, status int, says ...string) (result imported) {
	u.Helper()
	if err := json.Unmarshal([]byte(u.firn("import "+line+" -f json", status, says...)), &result); err != nil {
		u.Fatal(err)
	}
	return result
}

func TestOrderIsNaturalWithinAnArgument(t *testing.T) {
	u := newUser(t)
	for _, name := range []string{"z", "d/9/b", "d/10/a", "d/4999", "d/14999"} {
		save(t, name+".json", fmt.Sprintf(`{"f":%q}`, name))
	}
	u.firn("import natural z.json d --create --value f", 0, "layout plain: 5 files in natural order")
	u.has("natural", "%v", "z\nd/9/b\nd/10/a\nd/4999\nd/14999\n")
	u.firn("import plain z.json d --create --value f --layout plain", 0, "in natural order")
	u.has("plain", "%v", "z\nd/9/b\nd/10/a\nd/4999\nd/14999\n")
	u.firn("import plain d --layout tree", 2, "auto, plain, dump, connect, aiven, lenses")
}

func sinkName(folder string, partition, offset int, ending string) string {
	return fmt.Sprintf("topics/orders/%s/orders+%d+%010d%s", folder, partition, offset, ending)
}

func TestLayoutConnectKeepsPartitionsOrderAndEqualFiles(t *testing.T) {
	u := newUser(t)
	const beat = `{"beat": true}` + "\n"
	save(t, sinkName("hour=23", 2, 0, ".json"), `{"n":1}`+"\n")
	save(t, sinkName("hour=0", 2, 1, ".json"), beat)
	save(t, sinkName("hour=1", 2, 2, ".json"), beat)
	for offset, key := range []string{"a", "b", "c"} {
		save(t, sinkName([]string{"hour=23", "hour=0", "hour=1"}[offset], 2, offset, ".keys.json"), `{"id":"`+key+`"}`+"\n")
	}
	const want = `2|{"id":"a"}|{"n":1}` + "\n" + `2|{"id":"b"}|` + beat + `2|{"id":"c"}|` + beat
	u.firn("import t topics --create", 0, "layout connect: 3 files", "topic orders", "no timestamps", "imported 3 records")
	u.firn("import t topics/orders/*", 0, "imported 0 records", "3 in earlier runs")
	u.has("t", "%p|%k|%v", want)

	here, _ := os.Getwd()
	u.firn("import bucket file://"+here+"/topics/orders/ --create", 0, "layout connect")
	u.has("bucket", "%p|%k|%v", want)

	save(t, sinkName("tombstone", 2, 3, ".keys.json"), `{"id":"a"}`+"\n")
	u.firn("import bucket file://"+here+"/topics/orders/", 0, "tombstones apart", "imported 1 record")
	u.firn("consume bucket -p 2 -o -2:end -f json", 0, `"value":null`)

	u.firn("topic create narrow -p 2", 0)
	u.firn("import narrow topics", 1, "partition 2 does not exist")
	u.firn("import narrow topics --repartition", 0, "imported 4 records")
}

func TestLayoutsKeepTombstonesWhenFlagsNameFields(t *testing.T) {
	u := newUser(t)
	save(t, sinkName("a", 0, 0, ".json"), `{"id":"a","at":"2019-01-01"}`+"\nnull\n")
	save(t, sinkName("a", 0, 0, ".keys.json"), `"old"`+"\n"+`"a"`+"\n")
	u.firn("import t topics --create --key id --time at", 0, "imported 2 records")
	const want = `a|1546300800000|{"id":"a","at":"2019-01-01"}` + "\na|1546300800000|\n"
	u.has("t", "%k|%d|%v", want)
	save(t, "dump", u.firn("consume t -o :end -f json", 0, `"value":null`))
	u.firn("import copy dump --create --key id --time at", 0, "layout dump")
	u.has("copy", "%k|%d|%v", want)
}

func TestLayoutConnectReportsAnAmbiguousTree(t *testing.T) {
	u := newUser(t)
	save(t, sinkName("a", 0, 0, ".json"), "1\n2\n")
	save(t, sinkName("a", 0, 0, ".keys.json"), "1\n2\n")
	for name, says := range map[string]string{
		"topics/other/other+0+0000000000.json": "several topics",
		"topics/orders/notes.txt":              "notes.txt: it is not named like",
		sinkName("a", 0, 5, ".keys.json"):      "values is missing",
		sinkName("a", 0, 5, ".json"):           "lacks a .keys or .headers file",
		sinkName("a", 0, 0, ".avro"):           "same offset",
	} {
		save(t, name, "3\n")
		u.firn("import t topics --create", 1, says)
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	u.firn("import t topics", 1, "there is no topic t")
	save(t, sinkName("b", 0, 1, ".json"), "3\n")
	save(t, sinkName("b", 0, 1, ".keys.json"), "3\n")
	u.firn("import t topics --create", 0, "offsets of", "overlap")
}

func TestLayoutDumpRestoresRecords(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t -p 4 -c retention.ms=-1", 0)
	day := time.Date(2019, 3, 1, 0, 0, 0, 0, time.UTC)
	var all []*kgo.Record
	for n := range 20_000 { // more than the first rows, so that only the end of the dump shows partition 3
		all = append(all, &kgo.Record{Topic: "t", Key: fmt.Append(nil, n), Value: []byte(`{"n": 1}`), Timestamp: day})
	}
	s.must(s.client.ProduceSync(t.Context(), append(all,
		&kgo.Record{Topic: "t", Partition: 3, Key: []byte{0xff, 0}, Timestamp: day.Add(time.Hour)},
		&kgo.Record{Topic: "t", Partition: 3, Value: []byte{0xfe}, Timestamp: day, Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("1")}}},
	)...).FirstErr())
	dump := func(topic string) string {
		read := "consume " + topic + " -o :end --isolation read_committed -f json -p "
		return s.firn(read+"0", 0) + s.firn(read+"3", 0)
	}
	original := dump("t")
	save(t, "t.json", original)
	s.firn("import copy t.json --create", 0, "layout dump", "imported 20002 records")
	if got := strings.ReplaceAll(dump("copy"), `"topic":"copy"`, `"topic":"t"`); got != original {
		t.Errorf("the copy ends with\n%s\nwant\n%s", got[len(got)-500:], original[len(original)-500:])
	}

	save(t, "two.json", original+strings.Replace(original[:strings.Index(original, "\n")+1], `"topic":"t"`, `"topic":"u"`, 1))
	s.firn("import two two.json --create", 1, "line 20003", "several topics")
	save(t, "rows.json", `{"n":1}`)
	s.firn("import two t.json rows.json --create", 1, "t.json is a dump of a topic, but rows.json is not")
	s.firn("import two rows.json --create --layout dump", 1, "rows.json: ")
	s.firn("import two rows.json", 1, "there is no topic")
}

func TestLayoutDoesNotDependOnTheRecordsOfTheTopic(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t -c retention.ms=-1", 0)
	s.must(s.client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("live")}).FirstErr())
	save(t, "dump", dumpedRow("x", 1))
	save(t, sinkName("a", 0, 0, ".json"), `"v2"`+"\n")
	s.firn("import t dump", 0, "layout dump")
	s.firn("import t topics", 0, "layout connect")
	s.firn("import t dump --id again --value offset", 1, "--layout dump", "--layout plain")
	s.firn("import t dump --id again --value offset --layout plain --change-mapping", 0)
	s.has("t", "%v", "live\nv1\nv2\n1\n")
}

func TestLayoutPlainIsNeededForRowsLikeRecords(t *testing.T) {
	u := newUser(t)
	const row = `{"topic":"t","value":"v","timestamp":1700000000000,"partition":0,"offset":0}` + "\n"
	for name, content := range map[string]string{
		"rpk.json": row, "late.json": `{"n":1}` + "\n" + row, "mixed.json": dumpedRow("x", 0) + `{"n":1}` + "\n",
		"table.csv": "Partition,Offset,Key,Value\n0,0,k,v\n",
	} {
		save(t, name, content)
		u.firn("import t --create "+name, 1, "looks like a record of a topic", "--layout plain")
		u.firn("import plain --create --layout plain "+name, 0)
	}
	u.firn("import t rpk.json", 1, "there is no topic t")
	u.firn("import t rpk.json --create --layout dump", 0)
	u.has("t", "%d|%v", "1700000000000|v\n")
	save(t, "ordinary.json", `{"key":"k","value":1,"timestamp":2}`+"\n"+`{"offset":1,"value":2}`+"\n"+`{"topic":"a/b","payload":"on"}`)
	u.firn("import ordinary ordinary.json --create", 0, "imported 3 records")
}

func dumpedRow(topic string, offset int) string {
	return fmt.Sprintf(`{"topic":%q,"partition":0,"offset":%d,"tstype":"create","ts":1700000000000,"key":"k","payload":"v%[2]d"}`+"\n",
		topic, offset)
}

func (u *user) count(topic string) int {
	return strings.Count(u.firn("consume "+topic+" --isolation read_committed -o :end", 0), "\n")
}

func TestLayoutOfAPipedDumpNeedsItsPartitions(t *testing.T) {
	u := newUser(t)
	u.stdin = strings.Repeat(dumpedRow("x", 0), 20_000)
	u.firn("import t - --create", 1, "pass -p")
	u.firn("import t - --create -p 1", 0, "imported 20000 records")
}

func TestLayoutConnectKeepsTombstonesWithTheTimeFlag(t *testing.T) {
	const value = `{"at":"2020-01-01T00:00:00Z"}` + "\n"
	u := newUser(t)
	save(t, "apart/partition=0/o+0+0000000000.json", value)
	save(t, "apart/partition=0/o+0+0000000000.keys.json", `"a"`+"\n")
	save(t, "apart/tombstone/o+0+0000000001.keys.json", `"a"`+"\n")
	save(t, "inline/o+0+0000000000.json", value+"null\n")
	save(t, "inline/o+0+0000000000.keys.json", `"a"`+"\n"+`"a"`+"\n")
	for _, tree := range []string{"apart", "inline"} {
		if _, said, status := u.try("import " + tree + " " + tree + " --create --time at"); status != 0 || u.count(tree) != 2 {
			t.Errorf("%s: status %d:\n%s", tree, status, said)
		}
	}
}

func TestLayoutConnectRejectsAPatternThatLeavesOutKeys(t *testing.T) {
	u := newUser(t)
	save(t, "d/o+0+0000000000.json.gz", zipped(`{"n":0}`+"\n"))
	save(t, "d/o+0+0000000000.keys.json", `"k"`+"\n")
	here, _ := os.Getwd()
	for _, argument := range []string{"d/**/*.json.gz", "d/o+0+0000000000.json.gz", "file://" + here + "/d/*.gz"} {
		u.firn("import t --create "+argument, 1, "leave out", ".keys.json")
	}
	u.firn("import t d --create", 0)
	u.has("t", "%k", "k\n")
}

func TestLayoutOfABegunImportChangesOnlyWithTheFlag(t *testing.T) {
	u := newUser(t)
	save(t, "dumps/1.json", dumpedRow("x", 1))
	save(t, sinkName("a", 0, 0, ".json"), `{"n":1}`+"\n")
	u.firn("import dumps dumps --create --layout plain", 0)
	u.firn("import topics topics --create --layout plain", 0)
	save(t, "dumps/2.json", dumpedRow("x", 2))
	save(t, sinkName("a", 0, 1, ".json"), `{"n":2}`+"\n")
	for _, line := range []string{"import dumps dumps", "import topics topics"} {
		u.firn(line, 1, "an earlier run has imported", "--layout plain")
		u.firn(line+" --layout plain", 0, "imported 1 record", "1 in earlier runs")
	}
}

func TestLayoutOfPipedDumpsStaysTheSame(t *testing.T) {
	u := newUser(t)
	for offset := range 2 {
		u.stdin = dumpedRow("x", offset)
		u.firn("import t - --create", 0)
	}
	u.has("t", "%v", "v0\nv1\n")
}

func TestLayoutOfAnAmbiguousBucketIsRejectedAgain(t *testing.T) {
	u := newUser(t)
	for topic, odd := range map[string]string{"topics": dumpedRow("other", 9), "mixed": `{"manifest":true}` + "\n"} {
		bucket := t.TempDir()
		for n := range surveyedObjects {
			save(t, fmt.Sprintf("%s/%d.json", bucket, n), dumpedRow("x", n))
		}
		save(t, bucket+"/z.json", odd)
		u.firn("topic create "+topic+" -c retention.ms=-1", 0)
		line := "import " + topic + " file://" + bucket + "/"
		u.firn(line, 1)
		if _, said, status := u.try(line); status != 1 {
			t.Errorf("%s: the second run has status %d:\n%s", topic, status, said)
		}
	}
}

func TestAbsentFieldsAndTimestampsStayAbsent(t *testing.T) {
	u := newUser(t)
	save(t, "rows.json", `{"v":"a","h":"1","k":"x"}`+"\n"+`{"v":"b"}`+"\n"+`{"v":null,"h":null}`+"\n"+`{"k":"x"}`+"\n")
	u.firn("import t rows.json --create --key k --value v --header h", 3, "line 4: it has no field v", "imported 3 records")
	got := u.firn("consume t -o :end -f json", 0)
	for _, want := range []string{`"key":null,"value":"b","headers":[]`, `"value":null,"headers":[{"key":"h","value":null}]`} {
		if !strings.Contains(got, want) {
			t.Errorf("no record has %s:\n%s", want, got)
		}
	}
	save(t, "dump", strings.Replace(dumpedRow("x", 0), "1700000000000", "-1", 1))
	u.firn("import copy dump --create --dry-run", 0, "timestamps: none")
	u.firn("import copy dump --create", 0)
	u.has("copy", "%d|%v", "-1|v0\n")
}

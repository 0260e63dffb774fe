//go:build integration

package importer

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// manyRows returns more rows than the survey reads.
func manyRows(text string) string {
	var rows strings.Builder
	for n := range 30_000 {
		fmt.Fprintf(&rows, `{"n":%d,"text":"%s","filler":"%060d"}`+"\n", n, text, n*n)
	}
	return rows.String()
}

func zipped(text string) string {
	var packed bytes.Buffer
	writer := gzip.NewWriter(&packed)
	writer.Write([]byte(text))
	writer.Close()
	return packed.String()
}

func TestRepairedFileContinuesWithoutRepeatingARow(t *testing.T) {
	u := newUser(t)
	rows, last := manyRows("a"), `{"last":true}`+"\n"
	whole := zipped(rows)
	for topic, repair := range map[string]func(){
		"same":    func() { save(t, "same/1.gz", whole) },
		"renamed": func() { os.Remove("renamed/1.gz"); save(t, "renamed/1.json", rows) },
	} {
		save(t, topic+"/0.json", "{}\n")
		save(t, topic+"/1.gz", zipped(rows[:len(rows)*3/4]))
		save(t, topic+"/2.json", last)
		line := fmt.Sprintf("%s %[1]s --create", topic)
		if result := u.result(line, 1, topic+"/1.gz: ", "truncated", "imported up to line"); len(result.Files) != 2 || result.Records < 10_000 {
			t.Errorf("%+v", result)
		}
		u.firn("import "+line, 1, "imported 0 records")
		repair()
		u.firn("import "+line, 0, "resuming after line")
		u.firn("import "+line, 0, "imported 0 records")
		u.has(topic, "%v", "{}\n"+rows+last)
	}
}

func TestRepairedFileWithOtherRowsStopsTheRun(t *testing.T) {
	u := newUser(t)
	whole := zipped(manyRows("a"))
	save(t, "f.gz", zipped(manyRows("a")[:2<<20]))
	before := u.result("t f.gz --create", 1, "truncated").Records
	lines := strings.SplitAfter(manyRows("a"), "\n")
	lines[5], lines[6] = lines[6], lines[5]
	for _, rows := range []string{lines[0] + manyRows("b"), strings.Join(lines, ""), lines[0]} {
		save(t, "f.gz", zipped(rows))
		u.firn("import t f.gz", 1, "f.gz: it has changed within the", "--snapshots")
	}
	save(t, "f.gz", zipped(manyRows("b")))
	u.firn("import t f.gz --dry-run", 0, "warning: it counts as a new file", "has stopped after")
	save(t, "f.gz", whole)
	if result := u.result("t f.gz", 0); result.Earlier != before || result.Records != 30_000-before {
		t.Errorf("%+v", result)
	}
}

// With --layout plain, a file that is cut off within a line counts as one whose last row is malformed.
func TestRepairedLastRowIsImportedAlone(t *testing.T) {
	u := newUser(t)
	const lines = `{"n":1}` + "\n" + `{"n":2}` + "\n"
	save(t, "j", lines[:12])
	u.firn("import j j --create", 1, "j: line 2: the file is truncated")
	save(t, "j", lines)
	u.firn("import j j", 0, "imported 1 record")
	u.has("j", "%v", lines)

	save(t, "j", lines[:12])
	u.firn("import plain j --create --layout plain", 3, "1 row rejected")
	save(t, "j", lines)
	u.firn("import plain j --layout plain", 0, "imported 1 record")
	u.has("plain", "%v", lines)

	const rows = "n,m\n1,a\nbad\n2,b\n3,c\n"
	save(t, "f", rows[:len(rows)-7])
	const line = "import t f --create --value n --header-line 1 --layout plain"
	u.firn(line, 3, "2 rows rejected")
	u.firn(line, 3, "already imported", "2 rows rejected")
	save(t, "f", rows+"worse\n")
	u.firn(line, 3, "imported 2 records", "2 rows rejected")
	u.has("t", "%v", "1\n2\n3\n")
	if rejected, _ := os.ReadFile("f.rejected"); strings.Count(string(rejected), "\n") != 2 || !strings.Contains(string(rejected), "worse") {
		t.Errorf("rejected:\n%s", rejected)
	}
}

func TestChangedObjectAddsOnlyRowsThatAreNew(t *testing.T) {
	u := newUser(t)
	bucket := t.TempDir()
	line := "import t file://" + bucket + "/in/ --create --value n --header-line 1"
	for i, step := range []struct{ content, says string }{
		{"n\n1\n", "imported 1 record"}, {"n\n1\n", "imported 0 records"}, {"n\n1\n2\n", "imported 1 record"},
		{"n\n3\n4,5\n6\n", "counts as a new file"},
	} {
		save(t, bucket+"/in/a.csv", step.content)
		if err := os.Chtimes(bucket+"/in/a.csv", time.Time{}, time.Unix(int64(1e9+i), 0)); err != nil {
			t.Fatal(err)
		}
		u.firn(line, 3*(i/3), step.says)
	}
	u.has("t", "%v", "1\n2\n3\n6\n")
	here, _ := os.ReadDir(".")
	if there, _ := os.ReadDir(bucket + "/in"); len(here) != 1 || !strings.HasSuffix(here[0].Name(), ".rejected") || len(there) != 1 {
		t.Errorf("the working directory has %v, and the bucket %v", here, there)
	}
}

// begunBefore leaves a version 1 position with some committed rows of a file, and an open transaction with more.
func (s *site) begunBefore(name string, committed, open []string, done bool) {
	group := s.oldGroup("t", name)
	old := s.connect(kgo.TransactionalID(group))
	send := func(values []string) (last *kgo.Record) {
		s.must(old.BeginTransaction())
		for _, value := range values {
			last = &kgo.Record{Topic: "t", Value: []byte(value)}
			s.must(old.ProduceSync(s.Context(), last).FirstErr())
		}
		return last
	}
	if n := int64(len(committed)); n > 0 {
		last := send(committed)
		s.must(old.EndTransaction(s.Context(), kgo.TryCommit))
		sent := marks{0: {first: last.Offset + 1 - n, end: last.Offset + 1}}
		s.setPosition(group, "t", position{Records: n, Marked: n, Done: done}.metadata(sent)[0]) // at row 2
	}
	if len(open) > 0 {
		send(open)
	}
}

func TestImportOfAnEarlierReleaseIsFinishedAsItBegan(t *testing.T) {
	for _, committed := range [][]string{{"[3]", "[4]"}, nil} {
		s := newSite(t)
		s.firn("topic create t", 0)
		save(t, "d/t+0+1.json", "[1]\n[2]\n")
		save(t, "d/t+0+5.json", "[3]\n[4]\n[5]\n")
		save(t, "d/t+0+10.json", "[6]\n")
		save(t, "d/t+0+9.json", "[7]\n")
		s.begunBefore("d/t+0+1.json", []string{"[1]", "[2]"}, nil, true)
		s.begunBefore("d/t+0+5.json", committed, []string{"[aborted]"}, false)
		s.firn("import t d --input-format jsonl", 1, "an earlier release has begun", "--layout plain")
		const line = "t d --input-format jsonl --layout plain"
		result := s.result(line, 0)
		if result.Layout != plainLayout || result.Earlier != int64(2+len(committed)) || result.Files[1].Group != s.oldGroup("t", "d/t+0+5.json") {
			t.Errorf("%+v", result)
		}
		s.firn("import "+line, 0, "imported 0 records", "7 in earlier runs")
		s.has("t", "%v", "[1]\n[2]\n[3]\n[4]\n[5]\n[7]\n[6]\n")
	}
}

// The checksum of gzip follows the data, so a flipped bit yields wrong rows first.
func TestRepairedCorruptFileHasLeftNoWrongRow(t *testing.T) {
	u := newUser(t)
	rows := manyRows("a")
	wrong, whole := zipped(strings.Replace(rows, `"n":20000,`, `"n":20001,`, 1)), zipped(rows)
	corrupt := wrong[:len(wrong)-8] + whole[len(whole)-8:]
	save(t, "f.gz", corrupt)
	u.firn("import t f.gz --create", 1, "corrupt", "imported 0 records")
	u.firn("import early f.gz --create --transaction-size 100k", 1, "corrupt", "imported 0 records")
	u.stdin = corrupt
	u.firn("import early - --transaction-size 100k", 1, "corrupt", "imported 0 records")
	save(t, "f.gz", whole)
	u.firn("import t f.gz", 0)
	u.has("t", "%v", rows)
	u.firn("import early f.gz", 0)
	u.has("early", "%v", rows)
}

func TestRepairedFileContinuesInAnotherDirectory(t *testing.T) {
	u := newUser(t)
	whole := zipped(manyRows("a"))
	save(t, "one/d/a.gz", zipped(manyRows("a")[:2<<20]))
	save(t, "two/d/a.gz", whole)
	t.Chdir("one")
	u.firn("import t d --create", 1, "the same command resumes from there")
	t.Chdir("../two")
	if _, said, status := u.try("import t d --create"); status != 0 || u.count("t") != 30_000 {
		t.Errorf("%d rows, want 30000:\n%s", u.count("t"), said)
	}
}

func TestRepairedKeysFileRepeatsNoRow(t *testing.T) {
	u := newUser(t)
	save(t, "d/o+0+0000000000.json", `{"n":0}`+"\n")
	save(t, "d/o+0+0000000001.json", `{"n":1}`+"\n")
	save(t, "d/o+0+0000000001.keys.json", `"k1"`+"\n")
	u.try("import t d --create")
	save(t, "d/o+0+0000000000.keys.json", `"k0"`+"\n")
	u.try("import t d --create")
	u.has("t", "%v", `{"n":0}`+"\n"+`{"n":1}`+"\n")
}

func TestRepairedCSVKeepsTheOrder(t *testing.T) {
	u := newUser(t)
	save(t, "d/1.csv", "k,v,w\na,1,x\na,2")
	save(t, "d/2.csv", "k,v,w\na,4,x\n")
	u.firn("import t d --create --key k --value v", 1, "line 3: the file is truncated")
	save(t, "d/1.csv", "k,v,w\na,1,x\na,2,x\na,3,x\n")
	u.firn("import t d --key k --value v", 0)
	u.has("t", "%v", "1\n2\n3\n4\n")
}

func TestRepairedObjectKeepsItsRejectedRows(t *testing.T) {
	u := newUser(t)
	bucket := t.TempDir()
	const start = `{"n":1}` + "\n{bad}\n" + `{"n":3}` + "\n" + `{"n"`
	save(t, bucket+"/a.json", start)
	u.firn("import t file://"+bucket+"/ --create", 1, "truncated")
	save(t, bucket+"/a.json", start+":4}\n")
	if _, err := os.Stat(u.result("t file://"+bucket+"/", 3).Files[0].RejectedFile); err != nil {
		t.Error(err)
	}
}

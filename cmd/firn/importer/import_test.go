package importer

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/consume"
	"github.com/firnlog/firn/cmd/firn/schemas"
	"github.com/firnlog/firn/cmd/firn/topic"
	"github.com/firnlog/firn/firntest"
	"github.com/firnlog/firn/table/archive"
)

// user has a broker and an empty folder.
type user struct {
	*testing.T
	stdin     string
	onMessage func(text string)
}

func newUser(t *testing.T, settings ...string) *user {
	t.Setenv("FIRN_BROKERS", firntest.Start(t, settings...).Addr())
	t.Chdir(t.TempDir())
	return &user{T: t}
}

func (u *user) Write(p []byte) (int, error) {
	if u.onMessage != nil {
		u.onMessage(string(p))
	}
	return len(p), nil
}

// firn runs a command line that must end with a status and say some things. It returns the standard output.
func (u *user) firn(line string, status int, says ...string) string {
	u.Helper()
	out, said, got := u.try(line)
	if got != status || slices.ContainsFunc(says, func(s string) bool { return !strings.Contains(said, s) }) {
		u.Fatalf("firn %s: status %d, want %d and %q:\n%.2000s", line, got, status, says, said)
	}
	return out
}

// try runs a command line, and returns its standard output, all that it has printed, and its exit status.
func (u *user) try(line string) (stdout, said string, status int) {
	var out, messages bytes.Buffer
	root := &cobra.Command{Use: "firn", SilenceErrors: true, SilenceUsage: true}
	root.AddCommand(Command(), topic.Command(), consume.Command(), schemas.Command())
	root.SetArgs(strings.Fields(line))
	root.SetIn(strings.NewReader(u.stdin))
	root.SetOut(&out)
	root.SetErr(io.MultiWriter(&messages, u))
	err := root.ExecuteContext(u.Context())
	return out.String(), out.String() + messages.String() + cli.ErrorLine(u.Context(), err), cli.ExitStatus(err)
}

func save(t testing.TB, name, content string) {
	t.Helper()
	err := os.MkdirAll(filepath.Dir(name), 0o755)
	if err == nil {
		err = os.WriteFile(name, []byte(content), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// has compares the committed records of a topic.
func (u *user) has(topic, layout, want string) {
	u.Helper()
	read := "consume " + topic + " --isolation read_committed -f " + layout + `\n`
	if got := u.firn(read+" -o :end", 0); got != want {
		u.Fatalf("%s has %d bytes, want %d:\n%.500s\nwant\n%.500s", topic, len(got), len(want), got, want)
	}
}

func TestRowsBecomeRecordsOnce(t *testing.T) {
	u := newUser(t)
	save(t, "a.csv", "time,tail,gate\n2013-07-01 02:00,N1,2\n2013-01-01 01:00,,2\n")
	const line = "import flights a.csv --create --key tail --time time --time-zone Europe/Berlin --partition gate -H g=gate"
	u.firn(line, 0, "imported 2 records")
	u.firn(line, 0, "imported 0 records", "2 in earlier runs", "--id")
	u.has("flights", "%p|%d|%k|%h{%k=%v}|%v", `2|1372636800000|N1|g=2|{"time":"2013-07-01 02:00","tail":"N1","gate":2}
2|1356998400000||g=2|{"time":"2013-01-01 01:00","tail":null,"gate":2}
`)
	u.firn(line+" --id again", 0, "imported 2 records")
	u.firn("topic delete flights", 0)
	u.firn(line, 0, "imported 2 records")

	u.stdin = `{"a":{"b":"x"}}`
	u.firn("import piped - --create --value a.b", 0, "cannot resume")
	u.firn("import piped - --value a.b", 0)
	u.has("piped", "%v", "x\nx\n")
}

func TestMistakesEndTheImportBeforeTheFirstRecord(t *testing.T) {
	u := newUser(t)
	save(t, "new.csv", "at,n\n2100-01-01,1\n")
	save(t, "old.jsonl", `{"at":"2013-01-02","us":"03/04/2013","n":7}`)
	u.firn("import t old.jsonl", 1, "--create")
	u.firn("topic create t", 0)
	for line, says := range map[string]string{
		"t new.csv old.jsonl --time at": "firn topic alter t -c retention.ms=-1",
		"t new.csv --time at":           "message.timestamp.after.max.ms",
		"t old.jsonl --time us":         "--time-format",
		"t old.jsonl --key tail":        `has a field "tail"`,
		"t old.jsonl new.csv --key us":  `new.csv: column "us" does not exist`,
		"t old.jsonl --partition n":     "partition 7 does not exist",
		"t old.jsonl gone.csv":          "no such file",
		"t *.tsv":                       "no files",
		"a old.jsonl --create -c message.timestamp.type=LogAppendTime --time at": "message.timestamp.type=CreateTime",
		"b old.jsonl --create -c message.timestamp.before.max.ms=1 --time at":    "before.max.ms=9",
		"c old.jsonl --create -c retention.bytes=10":                             "retention.bytes=-1",
		"d old.jsonl --create -c cleanup.policy=compact":                         "--key",
	} {
		u.firn("import "+line, 1, says)
		u.has(line[:1], "%v", "")
	}
	for _, flags := range []string{"-p 2", "--encoding x", "--delimiter ab", "--types a=b", "--decimal x", "--input-format x",
		"--time at --time-zone x", "--time at --time-format x", "-H a=", "-z x"} {
		u.firn("import t old.jsonl "+flags, 2)
	}
	u.firn("import t old.jsonl --time at --force", 0, "imported 1 record")
}

// numbers saves 20,000 rows, and returns those that are not replaced.
func numbers(t *testing.T, name string, replace func(n int) string) (good string) {
	var file, values strings.Builder
	for n := 1; n <= 20_000; n++ {
		row := cmp.Or(replace(n), fmt.Sprintf(`{"at":"2020-01-01","n":%d}`, n))
		fmt.Fprintln(&file, row)
		if json.Valid([]byte(row)) && len(row) < 100 {
			fmt.Fprintln(&values, row)
		}
	}
	save(t, name, file.String())
	return values.String()
}

func TestAnImportGoesOnAndNamesEachBadRowOnce(t *testing.T) {
	u := newUser(t)
	rows := map[int]string{5: "{", 10_000: `{"at":"1900-01-01"}`, 15_000: `{"at":"2020-01-01","n":"` + strings.Repeat("x", 2<<20) + `"}`}
	good := numbers(t, "n", func(n int) string { return rows[n] })
	const line = "import t n --time at --create -c retention.ms=3000000000000 --transaction-size 1"
	u.firn(line, 1, "line 10000: topic t would delete a row of 1900", "up to line 8192")
	rejected, _ := os.ReadFile("n.rejected")
	save(t, "n.rejected", string(rejected)+"of a run that was killed\n")
	u.firn("topic alter t -c retention.ms=-1", 0)
	u.firn(line, 3, "resuming after line 8192", "2 rows rejected: see n.rejected")
	u.firn(line, 3, "already imported", "19998 in earlier runs")
	u.has("t", "%v", good)
	rejected, _ = os.ReadFile("n.rejected")
	for text := range bytes.Lines(rejected) {
		var row rejectedRow
		if err := json.Unmarshal(text, &row); err != nil || row.Reason == "" || row.Text != rows[int(row.Line)] {
			t.Fatalf("%.200s: %v", text, err)
		}
		delete(rows, int(row.Line))
	}
	if len(rows) != 1 {
		t.Errorf("%d bad rows are not in the file", len(rows)-1)
	}
}

func TestASecondRunFencesTheFirst(t *testing.T) {
	u := newUser(t)
	good := numbers(t, "n", func(n int) string { return map[int]string{15_000: "{"}[n] })
	const line = "import t n --create --transaction-size 200k"
	u.onMessage = func(text string) {
		if strings.Contains(text, "rejected") { // in the middle of the second transaction
			(&user{T: t}).firn(line, 3, "resuming")
		}
	}
	u.firn(line, 1, "another producer has taken over")
	u.has("t", "%v", good)
}

func TestTheRightsThatThePageNamesAreEnough(t *testing.T) {
	u := newUser(t, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"allow.everyone.if.no.acl.found=true")
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(os.Getenv("FIRN_BROKERS")))
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	allow := func(on *kadm.ACLBuilder, operation kadm.ACLOperation) {
		on.ResourcePatternType(kadm.ACLPatternPrefixed).Allow("User:ANONYMOUS").Operations(operation)
		if made, err := admin.CreateACLs(t.Context(), on); err != nil || made[0].Err != nil {
			t.Fatal(made, err)
		}
	}
	save(t, "a", `{}`)
	u.firn("topic create t", 0)
	allow(kadm.NewACLs().Topics("t").Groups(namePrefix).TransactionalIDs(namePrefix), kadm.OpDescribe)
	for _, right := range []struct {
		on        *kadm.ACLBuilder
		operation kadm.ACLOperation
	}{
		{kadm.NewACLs().Topics("t"), kadm.OpDescribeConfigs}, {kadm.NewACLs().TransactionalIDs(namePrefix), kadm.OpWrite},
		{kadm.NewACLs().Topics("t"), kadm.OpWrite}, {kadm.NewACLs().Groups(namePrefix), kadm.OpRead},
		{kadm.NewACLs().Topics("t"), kadm.OpRead},
	} {
		u.firn("import t a", cli.ExitDenied)
		allow(right.on, right.operation)
	}
	u.firn("import t a", 0)
	u.has("t", "%v", "{}\n")
}

func find(t *testing.T, args ...string) ([]*input, error) {
	return findInputs(t.Context(), new(archive.Finder), args, nil)
}

// oldGroup returns the group with the version 1 position of a file without directory fields.
func oldGroup(t *testing.T, name string, topic target, id string) string {
	t.Helper()
	inputs, err := find(t, name)
	j := &job{request: &request{id: id}, topic: topic, inputs: inputs}
	if err == nil {
		err = j.takeFingerprints(t.Context(), true)
	}
	if err != nil {
		t.Fatal(err)
	}
	return inputs[0].oldGroups()[0]
}

func TestFoldersAndPatternsFindFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	early, late := fmt.Sprintf("%032d-0-%020d-%020d.parquet", 1, 0, 5), fmt.Sprintf("%032d-0-%020d-%020d.parquet", 1, 5, 9)
	restored := fmt.Sprintf("%032d-0-g000001-%020d-%020d.parquet", 1, 3, 7)
	for _, name := range []string{"d/a.csv", "d/a.csv.rejected", "d/_firn/1.json", "d/.x", "d/e/b.csv", "d/e/c[1].tsv",
		"out/day=1/" + late, "out/day=1/" + restored, "out/day=2/" + early, "out/day=2/" + late} {
		save(t, name, "")
	}
	for args, want := range map[string]string{
		"d":                  "[d/a.csv][d/e/b.csv][d/e/c[1].tsv]",
		"**/*.csv ./d/a.csv": "[d/a.csv][d/e/b.csv]",
		"d/e/c[1].tsv d/?.*": "[d/e/c[1].tsv][d/a.csv]",
		"out/":               fmt.Sprintf("[out/day=2/%s][out/day=1/%s out/day=2/%[2]s][out/day=1/%s]", early, late, restored),
	} {
		inputs, err := find(t, strings.Fields(args)...)
		var got string
		for _, in := range inputs {
			var names []string
			for _, f := range in.files {
				names = append(names, f.Name)
			}
			got += fmt.Sprint(names)
		}
		if got != want {
			t.Errorf("%s: %s, %v; want %s", args, got, err, want)
		}
	}
}

// An import that one release has begun is finished by the next.
func TestThePositionKeepsItsFormat(t *testing.T) {
	name := filepath.Join(t.TempDir(), "a")
	save(t, name, strings.Repeat("a,b\n", 100_000))
	group := oldGroup(t, name, target{name: "flights", id: [16]byte{1}}, "again")
	at := position{row: 9, Version: 1, Records: 7, Rejected: 1, RejectedBytes: 80, Done: true}
	golden, _ := os.ReadFile("testdata/position-v1.golden")
	if got := group + "\n" + at.metadata(nil)[0] + "\n"; got != string(golden) {
		t.Error(got)
	}
	if got, err := parsePosition(9, at.metadata(nil)[0], singleVersion); got != at || err != nil {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := parsePosition(9, `{"version":2}`, singleVersion); err == nil {
		t.Error("a later version is taken")
	}
}

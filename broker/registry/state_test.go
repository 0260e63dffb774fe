package registry

import (
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// testLog is a topic with the state that it results in.
type testLog struct {
	*State
	records []Record
}

func logOf(records ...Record) *testLog {
	l := &testLog{State: NewState()}
	l.append(records)
	return l
}

func (l *testLog) append(records []Record) {
	for _, record := range records {
		l.Apply(record)
	}
	l.records = append(l.records, records...)
}

func (l *testLog) write(t *testing.T, change Change) Result {
	t.Helper()
	decision, err := l.Decide(change, 0)
	if err != nil {
		t.Fatalf("%+v: %v", change, err)
	}
	l.append(decision.Records)
	return decision.Result
}

// compacted returns the log with only the last record of each key, and without tombstones.
func (l *testLog) compacted() *testLog {
	var kept []Record
	seen := map[string]bool{}
	for _, record := range slices.Backward(l.records) {
		if !seen[string(record.Key)] && record.Value != nil {
			kept = append(kept, record)
		}
		seen[string(record.Key)] = true
	}
	slices.Reverse(kept)
	return logOf(kept...)
}

func (l *testLog) String() string {
	var text strings.Builder
	for _, subject := range l.Subjects("", true) {
		versions, _ := l.Versions(subject, true)
		fmt.Fprintf(&text, "%s %s %s", subject, l.EffectiveConfig(subject).Level, l.EffectiveMode(subject))
		for _, v := range versions {
			fmt.Fprintf(&text, " %d=%d%s", v.Number, v.ID, map[bool]string{true: "(deleted)"}[v.Deleted])
		}
		text.WriteString("; ")
	}
	return fmt.Sprintf("%shighest %d, skipped %d", &text, l.Stats().HighestID, l.Stats().Skipped)
}

// parseRecords reads lines with a key, a tab and a value.
func parseRecords(text string) (records []Record) {
	for line := range strings.Lines(text) {
		key, value, found := strings.Cut(strings.TrimSpace(line), "\t")
		records = append(records, Record{Key: []byte(key)})
		if found {
			records[len(records)-1].Value = []byte(value)
		}
	}
	return records
}

func registration(subject, text string) Change {
	return Change{Operation: Register, Subject: subject, Schema: Schema{Text: text}}
}

func TestRecordsMatchTheGoldenFile(t *testing.T) {
	l := logOf()
	for _, change := range []Change{
		registration("a<é", `{"type":"string"}`),
		{Operation: Register, Subject: "b", Schema: Schema{Type: "JSON", Text: `{}`}},
		{Operation: Register, Subject: "c", Schema: Schema{Type: "JSON", Text: `{"$ref":"b.json"}`, References: []Reference{{"b.json", "b", Latest}}}},
		{Operation: SetConfig, Config: Config{Level: "full"}},
		{Operation: SetMode, Subject: "c", Mode: Import, Force: true},
		{Operation: DeleteVersion, Subject: "a<é", Version: 1},
		{Operation: DeleteSubject, Subject: "c"},
		{Operation: DeleteSubject, Subject: "c", Permanent: true},
	} {
		l.write(t, change)
	}
	golden, err := os.ReadFile("testdata/records.txt")
	if err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprintf("%s", l.records), fmt.Sprintf("%s", parseRecords(string(golden))); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// foreignVersion has its fields in another order than firn writes them.
const foreignVersion = `{"magic":1,"version":1,"subject":"s","keytype":"SCHEMA"}	{"schema":"{ \"type\": \"int\" }","id":7,"version":1,"subject":"s","ts":1}` + "\n"

func TestRecordsOfOtherRegistriesAreRead(t *testing.T) {
	const deletion = `{"keytype":"DELETE_SUBJECT","subject":"s","magic":0}	{"subject":"s","version":1}` + "\n"
	for _, c := range []struct{ name, more, want string }{
		{"noop", `{"keytype":"NOOP","magic":0}`, "s BACKWARD READWRITE 1=7; highest 7, skipped 0"},
		{"global config", `{"keytype":"CONFIG","magic":0}	{"compatibilityLevel":"NONE"}`, "s NONE READWRITE 1=7; highest 7, skipped 0"},
		{"mode", `{"keytype":"MODE","subject":null,"magic":0}	{"mode":"READONLY"}`, "s BACKWARD READONLY 1=7; highest 7, skipped 0"},
		{"deleted", deletion, "s BACKWARD READWRITE 1=7(deleted); highest 7, skipped 0"},
		{"cleared", deletion + `{"keytype":"CLEAR_SUBJECT","subject":"s","magic":0}	{"subject":"s"}`, "highest 7, skipped 0"},
		{"invalid schema", `{"keytype":"SCHEMA","subject":"s","version":2}	{"id":8,"schema":"{"}`, "s BACKWARD READWRITE 1=7 2=8; highest 8, skipped 0"},
		{"context", `{"keytype":"SCHEMA","subject":":.x:s","version":1}	{"id":9,"schema":"\"long\""}`, ":.x:s BACKWARD READONLY 1=9; s BACKWARD READWRITE 1=7; highest 7, skipped 0"},
		{"invalid records", "text\t{}\n" + `{"keytype":"OTHER"}	{}` + "\n" + `{"keytype":"SCHEMA","subject":"s","version":1}	{}`, "s BACKWARD READWRITE 1=7; highest 7, skipped 3"},
	} {
		if got := logOf(parseRecords(foreignVersion + c.more)...).String(); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestASchemaThatAnotherRegistryPrintedKeepsItsID(t *testing.T) {
	l := logOf(parseRecords(foreignVersion)...)
	if result := l.write(t, registration("s", `"int"`)); result.ID != 7 || len(l.records) != 1 {
		t.Errorf("got id %d and %v", result.ID, l)
	}
}

func TestAPermanentDeletionRemovesEverySpellingOfAKey(t *testing.T) {
	l := logOf(parseRecords(foreignVersion)...)
	l.write(t, Change{Operation: DeleteVersion, Subject: "s", Version: 1})
	l.write(t, Change{Operation: DeleteVersion, Subject: "s", Version: 1, Permanent: true})
	if got := l.compacted().String(); got != "highest 7, skipped 0" {
		t.Errorf("after compaction: %s", got)
	}
}

func TestCompactionNeverChangesTheState(t *testing.T) {
	operations := []Operation{Register, Register, Register, DeleteVersion, DeleteVersion, DeleteSubject, SetConfig, DeleteConfig}
	for seed := range uint64(8) {
		random, l, texts := rand.New(rand.NewPCG(seed, 0)), logOf(), map[int32]string{}
		for step := range 150 {
			change := registration(fmt.Sprint("s", random.IntN(3)), fmt.Sprintf(`{"type":"record","name":"r","doc":"%d","fields":[]}`, random.IntN(6)))
			change.Operation, change.Permanent, change.Config.Level = operations[random.IntN(len(operations))], random.IntN(2) == 0, "FULL"
			if change.Operation == DeleteVersion {
				change.Version = 1 + random.Int32N(4)
			}
			decision, _ := l.Decide(change, 0)
			if text, known := texts[decision.Result.ID]; known && text != decision.Result.Schema.Text {
				t.Fatalf("seed %d, step %d: id %d is assigned twice", seed, step, decision.Result.ID)
			}
			texts[decision.Result.ID] = decision.Result.Schema.Text
			l.append(decision.Records)
			before := l.String()
			if l = l.compacted(); l.String() != before {
				t.Fatalf("seed %d, step %d: compaction changes %s to %s", seed, step, before, l)
			}
		}
		if len(texts) < 6 {
			t.Errorf("seed %d assigned only %d ids", seed, len(texts))
		}
	}
}

// BenchmarkLoad applies 100,000 versions with different schemas of about 600 bytes.
func BenchmarkLoad(b *testing.B) {
	var fields []string
	for i := range 10 {
		fields = append(fields, fmt.Sprintf(`{"name":"field_%d","type":["null","string"],"default":null}`, i))
	}
	records := make([]Record, 100_000)
	for i := range int32(len(records)) {
		text := fmt.Sprintf(`{"type":"record","name":"r%d","fields":[%s]}`, i, strings.Join(fields, ","))
		v := Version{Schema: Schema{Text: text}, Subject: fmt.Sprint("topic-", i/10, "-value"), Number: i%10 + 1, ID: i + 1}
		records[i] = v.record()
	}
	heap := func() float64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc) / 1e6
	}
	var state *State
	before := heap()
	for b.Loop() {
		state = NewState()
		for _, record := range records {
			state.Apply(record)
		}
	}
	b.ReportMetric(heap()-before, "MB-retained")
	runtime.KeepAlive(records)
	if got := state.Stats().Versions; got != len(records) {
		b.Fatalf("loaded %d versions", got)
	}
}

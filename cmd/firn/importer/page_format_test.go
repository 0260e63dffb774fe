package importer

import (
	"maps"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Release 0.7 ignores these fields.
func TestPageKeepsTheFormatOfItsOptionalFields(t *testing.T) {
	entries := []*entry{{progress: progress{row: 1, records: 1, first: 0x01020304, done: true}}, {}}
	g := &page{ledger: new(ledger), entries: entries, layout: plainLayout, mapping: storedMapping{"--key id", 1}}
	golden, _ := os.ReadFile("testdata/page-v2-optional.golden")
	if got := g.prepare("").next.metadata(nil)[0] + "\n"; got != string(golden) {
		t.Error(got)
	}
	at, err := parsePosition(1, string(golden), pageVersion)
	parsed, _ := parseEntries(at)
	if err != nil || at != g.next || !slices.EqualFunc(parsed, entries, func(a, b *entry) bool { return *a == *b }) {
		t.Errorf("%+v, %v", at, err)
	}
}

// Release 0.8 ignores these fields.
func TestPageKeepsTheFormatOfOriginsAndSupersededEntries(t *testing.T) {
	entries := []*entry{{}, {progress: progress{origin: origin{0x01020304, 300}}, superseded: true}}
	g := &page{ledger: new(ledger), entries: entries, layout: "aiven"}
	golden, _ := os.ReadFile("testdata/page-v2-origins.golden")
	if got := g.prepare("").next.metadata(nil)[0] + "\n"; got != string(golden) {
		t.Error(got)
	}
	at, err := parsePosition(0, string(golden), pageVersion)
	parsed, _ := parseEntries(at)
	if err != nil || !slices.EqualFunc(parsed, entries, func(a, b *entry) bool { return *a == *b }) {
		t.Errorf("%+v, %v", at, err)
	}
	at.Origins = at.Origins[:4]
	if _, err := parseEntries(at); err == nil {
		t.Error("truncated origins are accepted")
	}
}

func TestPageKeepsItsFormat(t *testing.T) {
	golden, err := os.ReadFile("testdata/page-v2.golden")
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	save(t, "day=1/a", "n\n1\n")
	inputs, err := find(t, "day=1/a")
	j := &job{request: &request{id: "again"}, topic: target{name: "flights", id: [16]byte{1}}, inputs: inputs}
	j.addDirectoryFields(inputs)
	if err != nil || j.takeFingerprints(t.Context(), false) != nil {
		t.Fatal(err)
	}
	in := inputs[0]
	copy(in.path[:], hashOf("/data/day=1/a"))
	err = j.sumRows(t.Context(), in, []int64{2})
	entries := []*entry{
		{fingerprint: in.fingerprint, format: in.format, progress: progress{row: 2, sum: in.sums[2], records: 1, done: true}},
		{fingerprint: fingerprint{content: [8]byte{9}}, user: in,
			progress: progress{row: 1000, sum: 7, head: 5, records: 990, rejected: 3, rejectedBytes: 200, cut: true}},
	}
	l := (&page{ledger: new(ledger), entries: entries, layout: plainLayout}).prepare("firn-import-run")
	got := pageGroup(j.scope(), 3) + "\n" + l.next.metadata(marks{0: {1, 5, 2}})[0] + "\n"
	if err != nil || got != string(golden) {
		t.Errorf("%s%v", got, err)
	}
	entries[1].user = nil
	if parsed, err := parseEntries(l.next); err != nil || !slices.EqualFunc(parsed, entries, func(a, b *entry) bool { return *a == *b }) {
		t.Errorf("%+v, %v", parsed, err)
	}
	if _, err := parseEntries(position{Files: l.next.Files[:len(l.next.Files)-4]}); err == nil {
		t.Error("a truncated list is accepted")
	}
}

func TestPageFitsTheDefaultMetadataSize(t *testing.T) {
	const rows, sinkRows = 1<<28 - 1, 1<<21 - 1
	var large, sinks []*entry
	for i := range uint32(pageFiles) {
		e := entry{fingerprint: fingerprint{variant: [4]byte{1}}, user: new(input), succeeded: true}
		e.progress = progress{done: true, first: 1, row: 2 * rows, records: rows, rejected: rows, rejectedBytes: rows}
		large = append(large, new(e))
		e.progress = progress{done: true, first: 1, row: sinkRows + 100, records: sinkRows, rejected: 100,
			rejectedBytes: 10_000, origin: origin{i, 1e12}}
		sinks = append(sinks, new(e))
	}
	checkPageSize(t, large)
	checkPageSize(t, sinks)
}

func checkPageSize(t *testing.T, entries []*entry) {
	const rows = 1<<28 - 1
	wide := marks{}
	for partition := range int32(pageMarks + 1) {
		wide[10_000+partition] = mark{1e12, 1e12, math.MaxInt32}
	}
	g := &page{ledger: new(ledger), entries: entries, layout: keptPlainLayout}
	g.mapping = storedMapping{strings.Repeat("x", mappingBytes), math.MaxInt32}
	g.entries[0] = &entry{user: new(input), progress: progress{row: rows, records: rows}}
	run := (&job{request: new(request)}).nameRun()
	offsets := map[int32]kadm.OffsetResponse{}
	for n, text := range g.prepare(run).next.metadata(wide) {
		if len(text) > 4096 || n == 0 && !strings.Contains(text, run) {
			t.Errorf("%d bytes: %s", len(text), text)
		}
		offsets[int32(n)] = kadm.OffsetResponse{Offset: kadm.Offset{Metadata: text}}
	}
	if got, incomplete := parseMarks(offsets); incomplete || !maps.Equal(got, wide) {
		t.Errorf("the marks are %v", got)
	}
}

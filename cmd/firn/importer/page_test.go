//go:build integration

package importer

import (
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"testing"
)

func (s *site) groups() []string {
	listed, err := s.admin.ListGroups(s.Context())
	s.must(err)
	return listed.Groups()
}

func (s *site) transactions() int {
	listed, err := s.admin.ListTransactions(s.Context(), nil, nil)
	s.must(err)
	return len(listed)
}

// saveNumbered saves the files from to end in a directory, each with one row, and returns their rows.
func saveNumbered(t *testing.T, folder string, from, end int) (rows string) {
	for n := from; n < end; n++ {
		row := fmt.Sprintf(`{"n":%d}`+"\n", n)
		save(t, fmt.Sprintf("%s/%d.json", folder, n), row)
		rows += row
	}
	return rows
}

func TestPagesHoldManyFilesAndFollowAGrownOrMovedArchive(t *testing.T) {
	s := newSite(t)
	rows := saveNumbered(t, "d", 0, 5*pageFiles)
	s.firn("import t d --create", 0, "imported 300 records")
	ends, err := s.admin.ListEndOffsets(t.Context(), "t")
	if s.must(err); len(s.groups()) != 5 || s.transactions() != 2 || ends["t"][0].Offset > 310 {
		t.Errorf("%d groups, %d transactional ids, and %d offsets", len(s.groups()), s.transactions(), ends["t"][0].Offset)
	}
	s.must(os.Rename("d", "moved"))
	for n := 300; n < 330; n++ { // a nightly job
		rows += saveNumbered(t, "moved", n, n+1)
		s.firn("import t moved", 0, "imported 1 record", fmt.Sprint(n, " files are already imported"))
	}
	if groups := s.groups(); len(groups) > 6+separatePages+1 {
		t.Errorf("%d groups", len(groups))
	}
	s.firn("import t moved/1*.json", 0, "imported 0 records")
	s.has("t", "%v", rows)
}

// Offsets expire a week after their last commit.
func TestPagesAreRenewedByEachRunThatUsesThem(t *testing.T) {
	s := newSite(t)
	saveNumbered(t, "d", 0, 2)
	used, unused := s.imports("t d/0.json --create"), s.imports("t d/1.json")
	for _, group := range []string{used, unused} { // a commit replaces the offset, which the import does not read
		offsets, err := s.admin.FetchOffsets(t.Context(), group)
		s.must(err)
		s.setPosition(group, "t", offsets["t"][0].Metadata)
	}
	s.firn("import t ./d/0*", 0, "already imported")
	for group, want := range map[string]int64{used: 1, unused: 2} {
		if offsets, err := s.admin.FetchOffsets(t.Context(), group); err != nil || offsets["t"][0].At != want {
			t.Errorf("%s has the offset %d, want %d: %v", group, offsets["t"][0].At, want, err)
		}
	}
}

func TestPagesSkipAnEqualFileWithoutCountingItAsEarlier(t *testing.T) {
	u := newUser(t)
	save(t, "a.json", `{"n":1}`)
	save(t, "b.json", `{"n":1}`)
	result := u.result("t a.json b.json --create", 0, "b.json: skipped", "from a.json")
	if result.Records != 1 || result.Earlier != 0 || len(result.Files) != 2 || !result.Files[1].Done {
		t.Errorf("%+v", result)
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
	if j.addDirectoryFields(inputs); err != nil || j.takeFingerprints(t.Context(), false) != nil {
		t.Fatal(err)
	}
	in := inputs[0]
	copy(in.path[:], hashOf("/data/day=1/a"))
	sum, err := j.sumRows(t.Context(), in, 2)
	entries := []*entry{
		{fingerprint: in.fingerprint, format: in.format, progress: progress{row: 2, sum: sum, records: 1, done: true}},
		{fingerprint: fingerprint{content: [8]byte{9}}, user: in,
			progress: progress{row: 1000, sum: 7, head: 5, records: 990, rejected: 3, rejectedBytes: 200, cut: true}},
	}
	l := (&page{ledger: new(ledger), entries: entries, layout: plainLayout}).prepare("firn-import-run")
	got := pageGroup(j.scope(), 3) + "\n" + l.next.metadata(marks{0: {1, 5, 2}})[0] + "\n"
	if err != nil || got != string(golden) {
		t.Errorf("%s%v", got, err)
	}
	entries[1].user = nil
	if parsed, err := parseEntries(l.next.Files); err != nil || !slices.EqualFunc(parsed, entries, func(a, b *entry) bool { return *a == *b }) {
		t.Errorf("%+v, %v", parsed, err)
	}
	if _, err := parseEntries(l.next.Files[:len(l.next.Files)-4]); err == nil {
		t.Error("a truncated list is accepted")
	}
}

func TestPageFitsTheDefaultMetadataSize(t *testing.T) {
	const rows = 1<<28 - 1
	large := &entry{fingerprint: fingerprint{variant: [4]byte{1}}, user: new(input),
		progress: progress{done: true, row: 2 * rows, records: rows, rejected: rows, rejectedBytes: rows}}
	wide := marks{}
	for partition := range int32(pageMarks + 1) {
		wide[10_000+partition] = mark{1e12, 1e12, math.MaxInt32}
	}
	g := &page{ledger: new(ledger), entries: slices.Repeat([]*entry{large}, pageFiles), layout: keptPlainLayout}
	g.entries[0] = &entry{user: new(input), progress: progress{row: rows, records: rows}}
	run := (&job{request: new(request)}).nameRun()
	if text := g.prepare(run).next.metadata(wide)[0]; len(text) > 4096 || !strings.Contains(text, run) {
		t.Errorf("%d bytes: %s", len(text), text)
	}
}

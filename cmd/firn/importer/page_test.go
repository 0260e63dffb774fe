//go:build integration

package importer

import (
	"fmt"
	"os"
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
	s.must(err)
	if len(s.groups()) != 5 || s.transactions() != 2 || ends["t"][0].Offset > 310 {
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

func TestPagesOfRunsThatNameOnlyTheirNewFileAreJoined(t *testing.T) {
	s := newSite(t)
	var rows string
	for n := range 3 * idlePages {
		rows += saveNumbered(t, "d", n, n+1)
		s.firn(fmt.Sprintf("import t d/%d.json --create", n), 0, "imported 1 record")
	}
	if groups := s.groups(); len(groups) > 2*idlePages+1 {
		t.Errorf("%d groups", len(groups))
	}
	s.firn("import t d", 0, "imported 0 records")
	s.has("t", "%v", rows)
}

// On Apache Kafka, offsets expire a week after their last commit.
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

func TestPagesSkipALinkWithoutCountingItAsEarlier(t *testing.T) {
	u := newUser(t)
	save(t, "a.json", `{"n":1}`)
	if err := os.Symlink("a.json", "b.json"); err != nil {
		t.Fatal(err)
	}
	result := u.result("t a.json b.json --create", 0, "b.json: skipped", "as a.json")
	if result.Records != 1 || result.Earlier != 0 || len(result.Files) != 2 || !result.Files[1].Done {
		t.Errorf("%+v", result)
	}
}

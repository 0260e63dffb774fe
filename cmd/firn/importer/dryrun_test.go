//go:build integration

package importer

import (
	"os"
	"strings"
	"testing"
)

func TestDryRunReportsTheImportAndChangesNothing(t *testing.T) {
	s := newSite(t)
	save(t, "d/9.json", `{"at":"2013-01-02","p":2}`+"\n{\n"+`{"at":"2013-01-01","p":2}`)
	save(t, "d/10.json", `{"at":"2014-01-01","p":0}`)
	const line = "import t d --create --time at --partition p"
	out := s.firn(line+" --dry-run", 3, "would create topic t", "layout plain", "9.json: rejected line 2", "1 row would be rejected")
	const want = `would import 3 records (75 B) to t, 1 rejected
timestamps: 2013-01-01T00:00:00Z to 2014-01-01T00:00:00Z
partitions: 3, as in the files: 1 in partition 0, 2 in partition 2
files:
  d/9.json: 2 records, 1 rejected
  d/10.json: 1 record
`
	if out != want {
		t.Errorf("got\n%swant\n%s", out, want)
	}
	s.firn(line+" --dry-run -c cleanup.policy=compact", 1, "--key")
	s.firn(line+" --dry-run -c retention.ms=1000", 1, "would delete a row")
	s.firn(line+" --dry-run -c no.such.setting=1", 1, "no.such.setting")
	topics, err := s.admin.ListTopics(t.Context())
	files, _ := os.ReadDir("d")
	s.must(err)
	if len(topics) > 0 || len(files) != 2 || len(s.groups()) > 0 || s.transactions() > 0 {
		t.Errorf("the dry run has left %v, %v, %v and %d transactional ids", topics, files, s.groups(), s.transactions())
	}

	s.firn(line, 3, "imported 3 records (75 B)")
	save(t, "d/11.json", `{"at":"2015-01-01","p":1}`)
	s.firn(line+" --dry-run", 3, "would import 1 record (25 B) to t, 3 in earlier runs, 1 rejected")
	s.firn(line, 3, "imported 1 record")
}

func TestDryRunDoesNotFenceARunningImport(t *testing.T) {
	u := newUser(t)
	good := numbers(t, "n", func(n int) string { return map[int]string{15_000: "{"}[n] })
	const line = "import t n --create --transaction-size 200k"
	u.onMessage = func(text string) {
		if strings.Contains(text, "rejected line") {
			// The position of the first commit is visible only once its marker is in __consumer_offsets.
			other := &user{T: t}
			other.await("a dry run that sees the first commit", func() bool {
				return strings.Contains(other.firn(line+" --dry-run", 3), "in earlier runs")
			})
		}
	}
	u.firn(line, 3, "imported 19999 records")
	u.has("t", "%v", good)
}

func TestExpiryNotesNameWhatKeepsOldRecords(t *testing.T) {
	const markers, segments = "markers delay retention", "another 30 days (segment.ms)"
	for e, want := range map[expiry][2]bool{
		{deletes: true}: {}, {deletes: true, finite: true}: {false, true},
		{deletes: true, lateMarkers: true}: {true, true}, {finite: true, lateMarkers: true}: {},
	} {
		e.segmentMs = 30 * dayMs
		said := strings.Join(e.notes(false), "\n")
		if got := [2]bool{strings.Contains(said, markers), strings.Contains(said, segments)}; got != want {
			t.Errorf("%+v: %s", e, said)
		}
	}
	s := newSite(t)
	save(t, "a", `{"at":"2013-01-01"}`)
	if _, said, status := s.try("import t a --create --time at -c segment.ms=365d"); status != 0 ||
		strings.Contains(said, markers) || !strings.Contains(said, "another 365 days") {
		t.Error(said)
	}
}

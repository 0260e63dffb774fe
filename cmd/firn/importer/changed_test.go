//go:build integration

package importer

import (
	"os"
	"strings"
	"testing"
)

func TestGrownFileContinuesAndAnotherFirstRowIsNew(t *testing.T) {
	u := newUser(t)
	for _, step := range []struct{ content, says string }{
		{"n\n1\n", "imported 1 record"}, {"n\n1\n2\n", "resuming after line 2"}, {"n\n3\n2\n", "counts as a new file"},
		{"n\n", "imported 0 records"}, {"n\n3\n2\n4\n", "imported 1 record"},
	} {
		save(t, "today.csv", step.content)
		u.firn("import t today.csv --create --value n", 0, step.says)
	}
	u.has("t", "%v", "1\n2\n3\n2\n4\n")
}

func TestAFileThatStillHasItsFormerFirstRowIsRefused(t *testing.T) {
	u := newUser(t)
	const line = "import t report.csv --create --value n"
	save(t, "report.csv", "n\n2\n1\n")
	u.firn(line, 0)
	save(t, "report.csv", "n\n") // a night on which the report has failed
	u.firn(line, 0)
	save(t, "report.csv", "n\n"+strings.Repeat("3\n", 10_000)+"2\n")
	for _, flag := range []string{"", " --dry-run", " --accept-changes"} {
		u.firn(line+flag, 1, "report.csv: line 10002 was the first row", "--rotated", "--snapshots")
	}
	u.has("t", "%v", "2\n1\n")
	save(t, "report.csv", "n\n3\n2\n")
	u.firn(line+" --rotated", 0, "imported 2 records")
	u.firn(line, 0, "imported 0 records")
	save(t, "report.csv", "n\n4\n3\n")
	u.firn(line, 1, "line 3 was the first row")
	u.firn(line+" --snapshots", 0, "imported 2 records")
}

func TestADailyFileMayHaveTheFirstRowsOfOlderDays(t *testing.T) {
	u := newUser(t)
	for _, day := range []string{"n\n1\n", "n\n2\n", "n\n3\n1\n", "n\n4\n1\n2\n"} {
		save(t, "today.csv", day)
		u.firn("import t today.csv --create --value n", 0)
	}
	u.has("t", "%v", "1\n2\n3\n1\n4\n1\n2\n")
}

func TestChangedRowsAreRefusedWithTheChoices(t *testing.T) {
	u := newUser(t)
	for topic, versions := range map[string][2]string{
		"edited":          {"n,m\n1,a\n2,b\n", "n,m\n1,a\n2,c\n3,d\n"},
		"corrected":       {"n,m\n1,a\n2\n0,b\n", "n,m\n1,a\n2,c\n0,b\n3,d\n"},
		"first-corrected": {"n,m\n1\n2,b\n0,b\n", "n,m\n1,a\n2,b\n0,b\n3,d\n"},
	} {
		line := "import " + topic + " f.csv --create --value n --header-line 1"
		save(t, "f.csv", versions[0])
		u.try(line)
		save(t, "f.csv", versions[1])
		for _, flag := range []string{"", " --dry-run"} {
			u.firn(line+flag, 1, "f.csv: it has changed", "--accept-changes", "--snapshots")
		}
		u.try(line + " --accept-changes")
		u.try(line)
		if u.count(topic) != 3 {
			t.Errorf("%s has %d records", topic, u.count(topic))
		}
	}
}

func TestSnapshotsArriveWholeAndOnce(t *testing.T) {
	s := newSite(t)
	for _, content := range []string{"n\n1\n", "n\n1\n2\n", "n\n1\n3\n", "n\n1\n2\n"} {
		save(t, "all.csv", content)
		s.firn("import t all.csv --create --value n --snapshots", 0)
		s.firn("import t all.csv --value n --snapshots", 0, "imported 0 records")
	}
	s.has("t", "%v", "1\n1\n2\n1\n3\n1\n2\n")
	if groups := s.groups(); len(groups) != 1 {
		t.Errorf("the positions of replaced snapshots remain: %v", groups)
	}
}

func TestRotatedLogContinuesUnderItsNewName(t *testing.T) {
	u := newUser(t)
	const line = "import t d --create --value n"
	save(t, "d/log", "n\n1\n")
	u.firn(line, 0)
	save(t, "d/log.1", "n\n1\n2\n")
	save(t, "d/log", "n\n3\n")
	u.firn(line, 0, "d/log.1: its first 1 record came from a file with another path")
	save(t, "d/log.2", "n\n1\n2\n")
	save(t, "d/log.1", "n\n3\n")
	save(t, "d/log", "n\n4\n")
	u.firn(line, 0, "imported 1 record")
	u.has("t", "%v", "1\n3\n2\n4\n")
}

func TestRotatedLogsWithABannerArriveOnceWithTheFlagThatTheRefusalNames(t *testing.T) {
	s := newSite(t)
	const line = "import t d --create --value n"
	save(t, "d/log", "n\n0\n1\n")
	s.firn(line, 0)
	save(t, "d/log.1", "n\n0\n1\n2\n")
	save(t, "d/log", "n\n0\n3\n4\n")
	s.firn(line, 1, "d/log: it has changed", "--rotated", "never sends")
	s.firn(line+" --rotated", 0, "imported 4 records")
	save(t, "d/log.2", "n\n0\n1\n2\n")
	save(t, "d/log.1", "n\n0\n3\n4\n5\n")
	save(t, "d/log", "n\n0\n6\n")
	s.firn(line+" --rotated", 0, "imported 3 records")
	save(t, "d/log", "n\n0\n7\n") // its predecessor has left the directory
	s.firn(line+" --rotated", 0, "imported 2 records")
	save(t, "d/log", "n\n0\n7\n8\n")
	s.firn(line+" --rotated", 0, "imported 1 record")
	s.firn(line+" --rotated", 0, "imported 0 records")
	s.has("t", "%v", "0\n1\n0\n3\n4\n2\n0\n6\n5\n0\n7\n8\n")

	earlier := s.finishedBy07("earlier", "n\n1\n4\n") + " f.1.csv --rotated"
	save(t, "f.1.csv", "n\n1\n2\n3\n")
	s.firn(earlier, 0, "imported 3 records")
}

func TestHalfWrittenLineIsReportedAndThenSentWhole(t *testing.T) {
	for _, later := range []string{"log.csv", "log.1.csv"} {
		t.Run(later, func(t *testing.T) {
			u := newUser(t)
			const line = "import t d --create --value n"
			save(t, "d/log.csv", "id,n\n1,100\n2,2")
			u.firn(line, 0)
			save(t, "d/log.csv", "id,n\n")
			save(t, "d/"+later, "id,n\n1,100\n2,200\n3,300\n")
			u.firn(line, 1, later+": an earlier run has imported line 3 before it was completely written")
			u.firn(line+" --accept-changes", 0, "imported 2 records")
			u.firn(line, 0, "imported 0 records")
			u.has("t", "%v", "100\n2\n200\n300\n")
		})
	}
}

func TestEqualContentIsAMovedFileOnlyIfTheOldPathIsGone(t *testing.T) {
	s := newSite(t)
	const line = "import t d --create"
	save(t, "d/b.json", `{"n":1}`)
	save(t, "d/c.json", `{"n":1}`)
	s.firn(line, 0, "imported 2 records")
	save(t, "d/a.json", `{"n":1}`)
	s.firn(line, 0, "imported 1 record")
	s.must(os.Rename("d/b.json", "d/e.json"))
	s.must(os.Symlink("e.json", "d/latest.json"))
	s.firn(line, 0, "imported 0 records", "d/latest.json: skipped, because it is the same file as d/e.json")
	s.must(os.Rename("d", "moved"))
	s.firn("import t moved", 0, "imported 0 records", "3 in earlier runs")
}

func TestCopyDoesNotHideAChangeOfItsOriginal(t *testing.T) {
	u := newUser(t)
	save(t, "d/b.csv", "n\n1\n2\n")
	u.firn("import t d --create", 0)
	save(t, "d/a.csv", "n\n1\n2\n")
	save(t, "d/b.csv", "n\n1\n3\n")
	u.firn("import t d", 1, "d/b.csv: it has changed")
}

// finishedBy07 saves f.csv, and returns the command that continues a position recorded from release 0.7, which had
// imported "n\n1\n2\n" from there. That position does not have the first row.
func (s *site) finishedBy07(topic, content string) string {
	const metadata = `{"version":2,"records":2,"rejected":0,"rejected_bytes":0,"done":true,"marked":2,"layout":"plain",` +
		`"files":"EdEUpetPQgJmXrrn9AM7FljxAgE","marks":[[0,0,2,0]]}`
	save(s.T, "f.csv", content)
	at, err := parsePosition(2, metadata, pageVersion)
	s.must(err)
	entries, err := parseEntries(at)
	s.must(err)
	inputs, err := find(s.T, "f.csv")
	s.must(err)
	copy(entries[0].path[:], hashOf(inputs[0].files[0].Path())) // the recording had another directory
	moved := (&page{ledger: new(ledger), entries: entries}).prepare("").next.Files
	s.begunWithPage(topic, []string{"1", "2"}, strings.Replace(metadata, at.Files, moved, 1))
	return "import " + topic + " f.csv --value n"
}

func TestFinishedFileOfAnEarlierReleaseContinuesAfterItsRotation(t *testing.T) {
	s := newSite(t)
	for topic, c := range map[string]struct{ current, rotated, want string }{
		"unchanged": {"n\n4\n", "n\n1\n2\n", "1\n2\n4\n"},
		"grown":     {"n\n4\n", "n\n1\n2\n3\n", "1\n2\n4\n3\n"},
		"emptied":   {"n\n", "n\n1\n2\n3\n", "1\n2\n3\n"},
	} {
		line := s.finishedBy07(topic, c.current) + " f.1.csv"
		save(t, "f.1.csv", c.rotated)
		s.firn(line, 0)
		s.firn(line, 0, "imported 0 records")
		s.has(topic, "%v", c.want)
	}
	save(t, "f.1.csv", "n\n1\n2\n")
	s.firn(s.finishedBy07("edited", "n\n1\n3\n")+" f.1.csv", 1, "f.csv: it has changed")
}

func TestFinishedFileOfAnEarlierReleaseContinuesUnderAnotherName(t *testing.T) {
	s := newSite(t)
	s.finishedBy07("t", "n\n1\n2\n")
	save(t, "g.csv", "n\n1\n2\n3\n")
	save(t, "a.csv", "n\n1\n5\n")
	s.firn("import t a.csv g.csv --value n", 0, "imported 3 records")
	s.has("t", "%v", "1\n2\n1\n5\n3\n")
}

func TestFinishedFileOfAnEarlierReleaseContinuesOrIsRefused(t *testing.T) {
	s := newSite(t)
	begin := s.finishedBy07
	s.firn(begin("same", "n\n1\n2\n"), 0, "already imported")
	line := begin("grown", "n\n1\n2\n3\n")
	s.firn(line, 0, "imported 1 record")
	save(t, "f.csv", "n\n4\n")
	s.firn(line, 0, "counts as a new file")
	s.has("grown", "%v", "1\n2\n3\n4\n")

	line = begin("daily", "n\n3\n")
	s.firn(line, 1, "does not show whether that file had another first row", "--snapshots")
	s.firn(line+" --snapshots", 0)
	save(t, "f.csv", "n\n4\n")
	s.firn(line, 0)
	s.has("daily", "%v", "1\n2\n3\n4\n")
}

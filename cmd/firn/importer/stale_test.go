//go:build integration

package importer

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/firntest"
)

// Without the backup, full segments are uploaded at once, and a position reaches the bucket only with the next periodic
// checkpoint.
func TestAnImportRefusesRowsWhosePositionARestoreMayHaveLost(t *testing.T) {
	t.Chdir(t.TempDir())
	s := &site{user: &user{T: t}, settings: []string{"firn.object.store=file://" + t.TempDir(), "firn.backup.interval.ms=0"}}
	s.use(firntest.Start(t, s.settings...))
	save(t, "a", `{"n":1}`+"\n")
	s.firn("topic create t -c remote.storage.enable=true -c segment.ms=60000", 0)
	s.imports("t a")
	save(t, "copied", `{"n":3}`+"\n")
	s.imports("t copied")
	s.upload("t", 1)
	save(t, "dated", `{"at":"2013-01-01T00:00:00Z"}`+"\n")
	s.firn("topic create dated -c remote.storage.enable=true -c segment.ms=60000 -c retention.ms=-1", 0)
	s.imports("dated dated --time at")
	s.upload("dated", 1)

	cfg, err := firn.LoadConfig(firn.Sources{DataDir: t.TempDir(), Set: append(s.settings,
		"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0", "firn.log.dirs.reserve.bytes=0",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1")})
	s.must(err)
	deps := firn.Dependencies{Logger: slog.New(slog.DiscardHandler)}
	_, err = firn.Restore(t.Context(), cfg, deps, firn.RestoreOptions{Force: true, Drill: new(false)})
	s.must(err)
	node, err := firn.Start(t.Context(), cfg, deps)
	s.must(err)
	t.Cleanup(func() { node.Stop(context.Background()) })
	s.use(node)

	const warning = "rows may be duplicated"
	for range 2 {
		s.firn("import t a", 1, "a: a restore of topic t has kept records", "--allow-duplicates")
	}
	s.has("t", "%v", `{"n":1}`+"\n"+`{"n":3}`+"\n")
	s.firn("import t a --allow-duplicates", 0, "a: "+warning, "import into a new topic")
	if said := s.firn("import dated dated --time at --allow-duplicates -f json", 0); !strings.Contains(said, warning) {
		t.Errorf("no warning for rows with their own timestamps: %s", said)
	}
	if said := s.firn("import t a -f json", 0); strings.Contains(said, warning) {
		t.Errorf("a warning for a finished file: %s", said)
	}
	// A copy has a new modification time, so that does not tell whether a file is new.
	s.must(os.Chtimes("copied", time.Time{}, time.Now().Add(time.Hour)))
	s.firn("import t copied", 0, "copied: "+warning, "imported 1 record")
}

func TestARestoreIsAccountedForByPositionsThatReachItsEnd(t *testing.T) {
	restored := restores{0: {Epoch: 1000, StartOffset: 10}}
	for m, want := range map[mark]bool{{end: 1}: true, {end: 9}: false, {first: 10, end: 11, epoch: 1000}: true} {
		if got := restored.keptMoreThan(marks{0: {end: 1}}, marks{0: m}); got != want {
			t.Errorf("uncounted records after the mark %+v: %v", m, got)
		}
		if got := restored.precede(marks{0: m}); got != (m.epoch == 1000) {
			t.Errorf("the restore precedes the mark %+v: %v", m, got)
		}
	}
}

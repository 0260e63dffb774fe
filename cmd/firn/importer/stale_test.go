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
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/firntest"
	"github.com/firnlog/firn/internal/epochs"
)

// Without the backup, full segments are uploaded at once, and a position reaches the bucket only with the next periodic
// checkpoint.
func TestAnImportWarnsOfRowsWhosePositionARestoreMayHaveLost(t *testing.T) {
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
	_, err = firn.Restore(t.Context(), cfg, deps, firn.RestoreOptions{Force: true})
	s.must(err)
	node, err := firn.Start(t.Context(), cfg, deps)
	s.must(err)
	t.Cleanup(func() { node.Stop(context.Background()) })
	s.use(node)

	const warning = "rows may be duplicated"
	s.firn("import t a", 0, "a: "+warning, "import into a new topic")
	if said := s.firn("import dated dated --time at -f json", 0); !strings.Contains(said, warning) {
		t.Errorf("no warning for rows with their own timestamps: %s", said)
	}
	save(t, "new", `{"n":2}`+"\n")
	s.must(os.Chtimes("new", time.Time{}, time.Now().Add(2*clockSkew)))
	if said := s.firn("import t a new -f json", 0); strings.Contains(said, warning) {
		t.Errorf("a warning for a finished or a new file: %s", said)
	}
	s.must(os.Chtimes("copied", time.Time{}, time.Now().Add(2*clockSkew)))
	s.firn("import t copied", 0, "if a file is a new copy", "imported 1 record")

	p := &producer{client: &cli.Session{Client: s.client, Admin: s.admin, Ctx: t.Context()}, topic: "t"}
	copied := time.Now().Add(24 * time.Hour) // a mark shows that the file is older
	for m, want := range map[mark]bool{{end: 1}: true, {end: 9}: false, {end: 1, epoch: 1000}: false} {
		p.marks = marks{0: m}
		if got, err := p.hasUncounted(map[int32]epochs.Start{0: {Epoch: 1000, StartOffset: 10}}, copied); got != want || err != nil {
			t.Errorf("uncounted records after the mark %+v: %v, %v", m, got, err)
		}
	}
}

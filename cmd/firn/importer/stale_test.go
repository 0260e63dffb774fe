package importer

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/firntest"
)

// Full segments are uploaded at once, and a position reaches the bucket only with the next periodic checkpoint.
func TestAnImportDoesNotRepeatRowsWhosePositionARestoreHasLost(t *testing.T) {
	t.Chdir(t.TempDir())
	s := &site{user: &user{T: t}, settings: []string{"firn.object.store=file://" + t.TempDir()}}
	s.use(firntest.Start(t, s.settings...))
	save(t, "a", `{"n":1}`+"\n")
	s.firn("topic create t -c remote.storage.enable=true -c segment.ms=60000", 0)
	s.imports("t a")
	s.upload("t", 1)

	cfg, err := firn.LoadConfig(firn.Sources{DataDir: t.TempDir(), Set: append(s.settings,
		"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0", "firn.log.dirs.reserve.bytes=0",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1")})
	s.must(err)
	deps := firn.Dependencies{Logger: slog.New(slog.DiscardHandler)}
	_, err = firn.Restore(t.Context(), cfg, deps, firn.RestoreOptions{})
	s.must(err)
	node, err := firn.Start(t.Context(), cfg, deps)
	s.must(err)
	t.Cleanup(func() { node.Stop(context.Background()) })
	s.use(node)

	said := s.firn("import t a", 0)
	if rows := strings.Count(s.firn("consume t -o :end", 0), `{"n":1}`); rows != 1 {
		t.Errorf("the topic has the row %d times, and the import said: %s", rows, said)
	}
}

package metastore

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/metastore/command"
)

func TestAppliedCommandsAreLoggedBelowDebugAndWithoutContent(t *testing.T) {
	db := openState(t, vfs.NewMem())
	defer closeState(t, db)
	m := newMachine(t, db)
	var logged strings.Builder
	for _, level := range []slog.Level{slog.LevelDebug, LevelApplied} {
		m.logger = slog.New(slog.NewJSONHandler(&logged, &slog.HandlerOptions{Level: level}))
		apply(m, command.AlterConfigs{Name: "secret"})
	}
	got := logged.String()
	if strings.Count(got, "\n") != 1 || !strings.HasSuffix(got, `"command":{"index":2,"type":"alter_configs"}}`+"\n") {
		t.Errorf("logged %s", got)
	}
}

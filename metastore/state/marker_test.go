package state

import (
	"log/slog"
	"path"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

func TestAManifestIsDurableBeforeItsMarkerIsMade(t *testing.T) {
	const dir = "state"
	mem := vfs.NewCrashableMem()
	var markers atomic.Int32
	watched := errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpCreate && strings.HasPrefix(op.Path, path.Join(dir, manifestMarker)) {
			markers.Add(1)
			if _, err := mem.CrashClone(vfs.CrashCloneCfg{}).Stat(path.Join(dir, path.Ext(op.Path)[1:])); err != nil {
				t.Errorf("when %s is made: %v", op.Path, err)
			}
		}
		return nil
	}))
	for range 3 { // what an open finds in the write-ahead log goes into a new manifest
		db, err := Open(Options{FS: watched, Dir: dir, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		set(t, db.Space(SpaceStorage), "a")
		closeDB(t, db)
	}
	if markers.Load() == 0 {
		t.Error("no marker was made")
	}
}

package state

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestReadsAfterCloseFail(t *testing.T) {
	db := openDB(t, vfs.NewMem())
	space := db.Space(SpaceTier)
	closeDB(t, db)
	_, getErr := space.Get([]byte("a"))
	_, _, firstErr := space.First()
	for name, err := range map[string]error{"Get": getErr, "First": firstErr, "Scan": space.Scan(nil, nil)} {
		if !errors.Is(err, ErrClosed) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

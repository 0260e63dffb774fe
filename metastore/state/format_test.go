package state

import (
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// released is the format of the first release, by its number in the names of Pebble's files.
const released = "024"

func TestTheFormatIsTheOneOfTheFirstRelease(t *testing.T) {
	for _, older := range []pebble.FormatMajorVersion{0, pebble.FormatMinSupported, pebble.FormatColumnarBlocks, format} {
		mem := vfs.NewMem()
		if older > 0 { // else it is a new one
			db, err := pebble.Open("state", &pebble.Options{FS: mem, FormatMajorVersion: older})
			if err != nil {
				t.Fatal(err)
			}
			if err := db.Close(); err != nil {
				t.Fatal(err)
			}
		}
		db, err := Open(Options{FS: mem, Dir: "state", Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		closeDB(t, db)
		found, err := pebble.Peek("state", mem)
		if err != nil || found.FormatMajorVersion.String() != released {
			t.Errorf("a database of format %s has %s, %v", older, found.FormatMajorVersion, err)
		}
	}
}

package metastore

import (
	"bytes"
	"io"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

// Raft takes the last snapshot that was finished for its newest, and would forget the one that it has installed.
func TestASnapshotFromBeforeARestoreIsDiscarded(t *testing.T) {
	db := openState(t, vfs.NewMem())
	defer closeState(t, db)
	m := newMachine(t, db)
	persist := func(snapshot raft.FSMSnapshot) error {
		defer snapshot.Release()
		return snapshot.Persist(&raft.DiscardSnapshotSink{})
	}
	before, err := m.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	var installed bytes.Buffer
	if err := writeSnapshot(&installed, before.(*frozen).snapshot); err != nil {
		t.Fatal(err)
	}
	if err := m.Restore(io.NopCloser(&installed)); err != nil {
		t.Fatal(err)
	}
	if persist(before) == nil {
		t.Error("the state from before the restore was persisted")
	}
	after, err := m.Snapshot()
	if err == nil {
		err = persist(after)
	}
	if err != nil {
		t.Errorf("the state after the restore: %v", err)
	}
}

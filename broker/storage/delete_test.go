package storage

import (
	"maps"
	"testing"

	"github.com/firnlog/firn/internal/vfs"
)

// A replica is deleted and assigned again. If the power loss brought back the old log's flushed offset, the new log would
// seem to have lost records, and stay offline.
func TestADeletedLogCanBeCreatedAgainAfterAPowerLoss(t *testing.T) {
	d := newDisk()
	m, l := d.open(t, Config{})
	appendBatch(t, l, batchOf(1, 1), 0, 1)
	for _, step := range []func() error{l.Flush, l.saveCheckpoint, d.store.sync, func() error { return m.Delete(testTopic) }} {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
	left := &disk{
		fs:    d.fs.(*vfs.Mem).CrashCloneStrict(),
		store: &memoryStore{durable: maps.Clone(d.store.durable), values: maps.Clone(d.store.durable)},
	}
	if _, again := left.open(t, Config{}); again.EndOffset() != 0 {
		t.Errorf("the new log ends at %d", again.EndOffset())
	}
}

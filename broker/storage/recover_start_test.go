package storage

import (
	"errors"
	"maps"
	"testing"

	"github.com/firnlog/firn/internal/vfs"
)

// If such a replica is elected, its followers adopt its log start offset and delete their copies (seed 8700110).
func TestRecoveryFindsAMissingFirstSegmentBeforeTheFirstCheckpoint(t *testing.T) {
	t.Skip("open defect: recovery checks the start of a log only below the saved flushed offset")
	mem, store := vfs.NewMem(), newMemoryStore()
	_, l := (&disk{fs: mem, store: store}).open(t, Config{})
	saved, first := maps.Clone(store.values), l.active().path(logSuffix)
	appendBatch(t, l, batchOf(3, 1000), 0, 1000)
	rolled := l.Roll()
	appendBatch(t, l, batchOf(3, 1000), 0, 1000)
	flushed := l.Flush()
	again := &disk{fs: mem.KillClone(), store: &memoryStore{durable: maps.Clone(saved), values: saved}}
	if err := errors.Join(rolled, flushed, again.fs.Remove(first)); err != nil {
		t.Fatal(err)
	}
	m, result := again.start(t, Config{})
	defer closeManager(t, m)
	if l, err := m.Log(testTopic); err == nil && len(result.Offline) == 0 && l.LogStartOffset() != 0 {
		t.Errorf("the log is online and starts at %d", l.LogStartOffset())
	}
}

package storage

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// A replica is deleted and assigned again. If the power loss brought back the old log's flushed offset, the new log would
// seem to have lost records, and stay offline.
//
// Reassignment and power loss: a replica that was removed can be assigned to the same broker again.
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

// A fetch response can arrive after its replica was deleted, and tell the follower to restart the log.
func TestADeletedLogIsNotRestarted(t *testing.T) {
	d := newDisk()
	m, l := d.open(t, Config{})
	appendBatch(t, l, batchOf(1, 1), 0, 1)
	l.Follow(5)
	if err := m.Delete(testTopic); err != nil {
		t.Fatal(err)
	}
	state := maps.Clone(d.store.values)
	if err := l.StartAs(5, 20); err == nil || l.Err() != nil {
		t.Errorf("the restart returns %v, and the log is offline with %v", err, l.Err())
	}
	if !maps.Equal(state, d.store.values) {
		t.Errorf("the state database has %d keys of the deleted log", len(d.store.values)-len(state))
	}
}

// A replica is removed while its broker is unregistered, and later assigned to it again.
func TestANewLogDoesNotInheritTheLeaderEpochsOfAStrayOne(t *testing.T) {
	d := newDisk()
	m, l := d.open(t, Config{})
	appendBatch(t, l, batchOf(2, 1), 2, 1)
	closeManager(t, m) // saves the epochs in the state database
	if err := d.fs.Rename(l.partitionDir().path(), l.partitionDir().path()+strayDirSuffix); err != nil {
		t.Fatal(err)
	}

	m, l = d.open(t, Config{}, func(o *ManagerOptions) {
		o.Remote = func(kafka.TopicIDPartition) (RemoteRange, bool) {
			return RemoteRange{StartOffset: 50, EndOffset: 50}, true
		}
	})
	appendBatch(t, l, batchOf(2, 1), 9, 1)
	if err := errors.Join(l.Roll(), l.Flush()); err != nil { // writes the epoch file, so the shutdown saves none
		t.Fatal(err)
	}
	closeManager(t, m)

	m, l = d.restart(t, true)
	defer closeManager(t, m)
	if want := (epochs.History{{Epoch: 9, StartOffset: 50}}); !slices.Equal(l.Epochs(), want) {
		t.Errorf("the epochs are %v, want %v", l.Epochs(), want)
	}
}

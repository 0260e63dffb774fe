package storage

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"syscall"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// purgeTestTopic purges the first ten offsets of the topic with testID.
func purgeTestTopic(m *Manager) error {
	return m.PurgeLeftovers(Purge{Below: func(dir Leftover) int64 {
		if dir.TopicID == testID || dir.TopicID.IsZero() && dir.HasName(testTopic.Topic) {
			return 10
		}
		return 0
	}, Spare: func(Leftover) (bool, error) { return false, nil }})
}

func TestAPurgeKeepsADamagedLogUntilItsReplicaIsInSync(t *testing.T) {
	d, kept := verified(t), path.Join("data/log", asideName(testTopic, testID, damagedDirSuffix))
	if err := vfs.WriteFileAtomic(d.fs, segmentPath(scenarioFolder, 0, logSuffix), []byte("damage")); err != nil {
		t.Fatal(err)
	}
	var m *Manager
	renamed := make(chan struct{}, 1)
	d.fs = vfs.NewFaulty(d.fs, func(op vfs.Op) error {
		if op.NewName == kept {
			renamed <- struct{}{}
		} else if op.Kind == vfs.OpSyncDir && len(renamed) > 0 {
			<-renamed
			if purgeTestTopic(m) == nil {
				t.Error("a purge succeeds right after the rename")
			}
		}
		return nil
	})
	for _, repaired := range []bool{false, true} {
		m, _ = d.start(t, Config{})
		if _, err := m.createLog(NewLog{TopicPartition: testTopic, TopicID: testID, Replaceable: true}); err != nil {
			t.Fatal(err)
		}
		if err := purgeTestTopic(m); !strings.Contains(fmt.Sprint(err), "in sync") || m.isGone(kept) {
			t.Errorf("the purge returns %v, and the damaged log is gone: %t", err, m.isGone(kept))
		}
		if repaired {
			m.Repaired(testTopic, testID)
			err := purgeTestTopic(m)
			if names, _ := d.fs.List("data/log"); err != nil || strings.Contains(fmt.Sprint(names), "events-0.") {
				t.Errorf("after the repair, the purge leaves %v: %v", names, err)
			}
		}
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAPurgeDoesNotGuessTheTopicAfterAReadError(t *testing.T) {
	const other, renamed = "data/log/events-0.01-stray", "data/log/former-0.02-stray"
	d, failure := newDisk(), error(syscall.EACCES)
	d.fs = vfs.NewFaulty(d.fs, func(op vfs.Op) error {
		if op.Kind == vfs.OpOpen && strings.HasSuffix(op.Name, "-stray/"+metadataFileName) {
			return failure
		}
		return nil
	})
	m, _ := d.open(t, Config{})
	defer m.Close()
	for folder, id := range map[string]kafka.TopicID{other: {9}, renamed: testID} {
		if err := errors.Join(d.fs.MkdirAll(folder), writePartitionMetadata(d.fs, folder, id),
			vfs.WriteFileAtomic(d.fs, segmentPath(folder, 0, logSuffix), batchOf(2, 0))); err != nil {
			t.Fatal(err)
		}
	}
	if err := purgeTestTopic(m); !errors.Is(err, failure) {
		t.Errorf("the purge returns %v", err)
	}
	failure = nil
	if err := purgeTestTopic(m); err != nil || m.isGone(other) || !m.isGone(renamed) {
		t.Errorf("the other topic's log is gone: %t, the topic's own: %t: %v", m.isGone(other), m.isGone(renamed), err)
	}
}

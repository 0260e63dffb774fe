package storage

import (
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

func TestAnOfflineLogThatIsGivenUpDoesNotBlockErasures(t *testing.T) {
	d := verified(t)
	if err := vfs.WriteFileAtomic(d.fs, segmentPath(scenarioFolder, 0, logSuffix), []byte("damage")); err != nil {
		t.Fatal(err)
	}
	m, _ := d.start(t, Config{})
	if err := m.GiveUp(testTopic, testID, kafka.UUID{1}); err != nil {
		t.Fatal(err)
	}
	if kept := m.FindUnserved(map[kafka.TopicPartition]kafka.TopicID{testTopic: testID}); len(kept) != 1 {
		t.Error("the records were deleted")
	}
	if err := purgeTestTopic(m); err != nil {
		t.Error(err)
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestRecreatedLogDurablyDropsTheStateOfAnotherDirectory(t *testing.T) {
	v := newMover(t, Config{})
	defer closeManager(t, v.Manager)
	l := v.newLog(v.log.dir(), kafka.TopicPartition{Topic: testTopic.Topic, Partition: 1}, testID, Config{})
	if err := v.env.setHome(l.keys, v.new); err != nil {
		t.Fatal(err)
	}
	synced := false
	v.env.syncStore = func() error { synced = true; return nil }
	if err := v.moveIn(l, &NewLog{Copied: true}); err != nil || !synced {
		t.Errorf("synced: %t, error: %v", synced, err)
	}
}

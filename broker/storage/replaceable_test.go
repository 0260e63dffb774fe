package storage

import (
	"errors"
	"testing"

	"github.com/firnlog/firn/internal/vfs"
)

func TestADamagedLogBeginsAnewWhereOtherReplicasHaveItsRecords(t *testing.T) {
	first := segmentPath(scenarioFolder, 0, logSuffix)
	for name, c := range map[string]struct {
		harm    func(fsys vfs.FS) error
		wantEnd int64
	}{
		"nothing is wrong": {func(vfs.FS) error { return nil }, 50},
		"a batch is damaged": {func(fsys vfs.FS) error {
			file, err := fsys.OpenReadWrite(first)
			if err != nil {
				return err
			}
			_, err = file.WriteAt([]byte{1, 2, 3}, 100)
			return errors.Join(err, file.Truncate(900), file.Close())
		}, 0},
		"segment file is missing": {func(fsys vfs.FS) error { return fsys.Remove(first) }, 0},
		"the folder has gone":     {func(fsys vfs.FS) error { return fsys.RemoveAll(scenarioFolder) }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			d := verified(t)
			if err := c.harm(d.fs); err != nil {
				t.Fatal(err)
			}
			m, _ := d.start(t, Config{})
			wanted := NewLog{TopicPartition: testTopic, TopicID: testID}
			if l, err := m.createLog(wanted); (err != nil) != (name == "the folder has gone") || err == nil && l.EndOffset() != 50 {
				t.Fatalf("the only copy: %v", err)
			}
			wanted.Replaceable = true
			l, err := m.createLog(wanted)
			if err != nil {
				t.Fatal(err)
			}
			if l.EndOffset() != c.wantEnd {
				t.Errorf("the log ends at %d", l.EndOffset())
			}
			l.Follow(3)
			if _, err := l.AppendFetched(3, sent(batchOf(2, 1000), c.wantEnd, 3)); err != nil {
				t.Error(err)
			}
			if err := m.Close(); err != nil {
				t.Fatal(err)
			}
			m, l = d.open(t, Config{})
			if l.EndOffset() != c.wantEnd+2 {
				t.Errorf("after a restart the log ends at %d", l.EndOffset())
			}
			if err := m.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestALogThatIsAssignedToAnotherDirectoryDuringStartupIsReplaced(t *testing.T) {
	v := newMover(t, Config{})
	defer closeManager(t, v.Manager)
	fillFollower(t, v.log)
	wanted := NewLog{TopicPartition: testTopic, TopicID: testID, Directory: v.new, Replaceable: true, Copied: true}
	if _, err := v.createLog(wanted); err == nil {
		t.Fatal("outdated metadata has replaced the log")
	}
	v.named, wanted.Replaceable = v.new, false
	if _, err := v.createLog(wanted); err == nil {
		t.Fatal("a log that the cluster may need was replaced")
	}
	wanted.Replaceable = true
	l, err := v.createLog(wanted)
	if err != nil {
		t.Fatal(err)
	}
	if l.DirectoryID() != v.new || l.EndOffset() != 0 {
		t.Errorf("the log is in %s and ends at %d", l.dir().path, l.EndOffset())
	}
	purge := Purge{Below: func(Leftover) int64 { return 6 }, Spare: func(Leftover) (bool, error) { return false, nil }}
	if err := v.PurgeLeftovers(purge); err != nil {
		t.Errorf("the old copy blocks an erasure: %v", err)
	}
}

package vfs

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/system/stall"
)

func TestAWatchedFileSystemShowsASyncThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var watch stall.Watch
		slow := NewSlowSync(NewMem(), func() time.Duration { return time.Hour })
		file, err := NewWatched(slow, func(string) *stall.Watch { return &watch }).Create("file")
		if err != nil {
			t.Fatal(err)
		}
		synced := make(chan error)
		go func() { synced <- file.SyncData() }()
		synctest.Wait()
		watch.Sample()
		if watch.Sample() == 0 {
			t.Error("the sync is not seen")
		}
		if err := <-synced; err != nil || watch.Sample() != 0 {
			t.Errorf("the sync is still seen, or has failed: %v", err)
		}
	})
}

// uncachedFile has nothing in memory.
type uncachedFile struct{ File }

func (uncachedFile) ReadResident([]byte, int64) (int, error) { return 0, ErrNotResident }

func (uncachedFile) Resident(int64, int64) bool { return false }

func TestAWatchedFileStillKnowsWhatIsInMemory(t *testing.T) {
	var file File = &watchedFile{File: uncachedFile{}}
	if _, err := ReadResident(file, make([]byte, 1), 0); !errors.Is(err, ErrNotResident) {
		t.Errorf("a read that would wait for the disk: %v", err)
	}
	if (Region{file: file, size: 1}).Resident() {
		t.Error("a region on the disk passes for one in memory")
	}
}

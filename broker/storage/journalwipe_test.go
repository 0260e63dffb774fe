package storage

import (
	"bytes"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/vfs"
)

// journalsWith counts the journal's files that contain a text.
func journalsWith(t *testing.T, fsys vfs.FS, text string) (files int) {
	t.Helper()
	for _, name := range journalPaths(oldDir) {
		data, err := vfs.ReadFile(fsys, name)
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(data, []byte(text)) {
			files++
		}
	}
	return files
}

// busyTurn turns the journal as if its active file were nearly full.
func (j *journal) busyTurn() error {
	limit := j.limit
	defer func() { j.limit = limit }()
	j.limit = j.active.end
	return j.turn(false)
}

func TestJournalOfAnIdleNodeHasNoRecordsAfterAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		l := runLogs(t, &disk{fs: mem, store: newMemoryStore()}, 1, withJournal)[0]
		time.Sleep(time.Second)
		appendBatch(t, l, batchOf(2, 1), 1, 1)
		time.Sleep(time.Second)
		before := journalsWith(t, mem, "value 1 at")
		time.Sleep(journalInterval)
		if after := journalsWith(t, mem.CrashCloneStrict(), "value 1 at"); before != 1 || after != 0 {
			t.Errorf("%d files had the record, and %d still have", before, after)
		}
	})
}

func TestJournalKeepsTheSizeOfAFileThatItWipes(t *testing.T) {
	j := newJournaled(t)
	f := j.dirs[0].journal.active
	before, err := f.file.Size()
	j.must(err)
	j.must(j.dirs[0].journal.turn(false))
	if after, err := f.file.Size(); err != nil || after != before {
		t.Errorf("the file had %d bytes, and has %d: %v", before, after, err)
	}
}

func TestJournalThatStaysBusyKeepsNoRecordsBeyondItsShorterLaps(t *testing.T) {
	j := newJournaled(t)
	last := "value 1 at 1006"
	if journalsWith(t, j.mem, last) != 1 {
		t.Fatal("the journal lacks the last record")
	}
	for range 3 {
		j.must(j.dirs[0].journal.busyTurn())
		j.must(j.produce())
	}
	if files := journalsWith(t, j.mem.CrashCloneStrict(), last); files != 0 {
		t.Errorf("%d files still have the record", files)
	}
	j.expectSurvival()
}

func TestJournalWipesBothFilesOnceItIsNoLongerBusy(t *testing.T) {
	j := newJournaled(t)
	j.must(j.dirs[0].journal.busyTurn())
	j.must(j.produce())
	j.must(j.dirs[0].journal.busyTurn())
	before := journalsWith(t, j.mem, "value 1 at")
	j.must(j.dirs[0].journal.turn(false))
	if after := journalsWith(t, j.mem.CrashCloneStrict(), "value 1 at"); before != 2 || after != 0 {
		t.Errorf("%d files had records, and %d still have", before, after)
	}
	j.expectSurvival()
}

func TestJournalHasNoInvalidatedRecordsAfterACrash(t *testing.T) {
	j := newJournaled(t)
	j.must(j.dirs[0].journal.busyTurn())
	j.must(j.produce())
	left := j.mem.CrashCloneStrict()
	m, _ := j.restart(left)
	j.expectWhole(m)
	if files := journalsWith(t, left.CrashCloneStrict(), "value 1 at"); files != 0 {
		t.Errorf("%d files still have records", files)
	}
}

// A copy-on-write file system needs space to overwrite a file.
func TestJournalWipesLaterIfTheDiskIsFull(t *testing.T) {
	j := newJournaled(t)
	j.fault = func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite && strings.Contains(op.Name, journalPrefix) && op.Offset >= journalHeaderSize {
			return syscall.ENOSPC
		}
		return nil
	}
	j.must(j.dirs[0].journal.turn(false))
	j.fault = func(vfs.Op) error { return nil }
	j.must(j.produce())
	j.must(j.dirs[0].journal.turn(false))
	if files := journalsWith(t, j.mem.CrashCloneStrict(), "value 1 at"); files != 0 {
		t.Errorf("%d files still have records", files)
	}
	j.expectSurvival()
}

package storage

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// killAt runs work until just before its nth change of a file, and reports whether it got that far. Unlike with
// KillClone, what was not synced stays unsynced.
func (j *journaled) killAt(n int, work func() error) (killed bool) {
	j.fault = func(op vfs.Op) error {
		if op.Kind.Changes() {
			n--
			if n == 0 {
				killed = true
				panic("killed")
			}
		}
		return nil
	}
	defer func() {
		if killed {
			_ = recover()
		}
		j.fault = func(vfs.Op) error { return nil }
		j.must(j.unlock())
	}()
	j.must(work())
	return false
}

func TestJournalSurvivesAPowerLossAfterAKill(t *testing.T) {
	for what, work := range map[string]func(*Log) error{
		"truncation": func(l *Log) error { return truncate(l, 4) },
		"roll": func(l *Log) error {
			if err := l.Roll(); err != nil {
				return err
			}
			return flushByRound(l)
		},
	} {
		for n, killed := 1, true; killed; n++ {
			j := newJournaled(t)
			j.must(j.checkpoint())
			killed = j.killAt(n, func() error { return work(j.log) })
			j.Manager, _ = (&disk{fs: j.mem, store: j.store}).start(t, Config{}, withJournal)
			startJournals(t, j.Manager)
			j.log = j.Logs()[0]
			j.want = readAll(t, j.log, 0)
			j.must(j.produce())
			j.must(j.produce())
			j.expectSurvival()
			if t.Failed() {
				t.Fatalf("killed before change %d of a %s", n, what)
			}
		}
	}
}

func TestJournalIsReplayedAlthoughAnotherLogDirectoryFails(t *testing.T) {
	j := newJournaled(t)
	j.must(j.log.Roll()) // the earlier entries now belong to no partition directory
	j.must(j.produce())
	j.must(j.produce())
	m, _ := j.restart(j.mem.CrashCloneStrict(), withDirs(oldDir, newDir), func(o *ManagerOptions) {
		o.FS = vfs.NewFaulty(o.FS, func(op vfs.Op) error {
			if op.Kind == vfs.OpList && op.Name == newDir {
				return syscall.EIO
			}
			return nil
		})
	})
	j.expectWhole(m)
}

func TestJournalHasNoPartOfAFailedWriteAfterAnErasure(t *testing.T) {
	j := newJournaled(t)
	j.must(j.EmptyJournals())
	j.fault = func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite && strings.Contains(op.Name, journalPrefix) {
			return vfs.ShortWrite(200, syscall.ENOSPC)
		}
		return nil
	}
	j.must(j.produce())
	j.fault = func(vfs.Op) error { return nil }
	j.must(j.dirs[0].journal.turn(false))
	j.must(j.EmptyJournals())
	for _, name := range journalPaths(oldDir) {
		data, err := vfs.ReadFile(j.mem, name)
		j.must(err)
		if bytes.Contains(data, []byte("value 1 at")) {
			t.Errorf("%s has a record", name)
		}
	}
}

func TestJournalReleasesItsSegmentsWhenDescriptorsRunOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const available = 3
		logs := runLogs(t, newDisk(), available+1, withJournal, func(o *ManagerOptions) { o.Policy = FlushGroup })
		synctest.Wait()
		files := logs[0].env.files
		files.closeIdle()
		logs[0].env.fewDescriptors = func() error {
			files.mu.Lock()
			defer files.mu.Unlock()
			if files.open >= available {
				return syscall.EMFILE
			}
			return nil
		}
		for _, l := range logs {
			appendBatch(t, l, batchOf(1, 1), 1, 1)
			time.Sleep(time.Second)
		}
	})
}

func TestJournalReleasesTheSegmentOfADeletedLog(t *testing.T) {
	j := newJournaled(t)
	if held := j.env.journaled.Load(); held != 1 {
		t.Fatalf("the journal holds %d segments before the deletion", held)
	}
	j.must(j.Delete(testTopic))
	if held := j.env.journaled.Load(); held != 0 {
		t.Errorf("the journal holds %d segments after the deletion", held)
	}
	j.must(j.EmptyJournals())
}

func TestJournalIsNotMissedInANewLogDirectory(t *testing.T) {
	j := newJournaled(t)
	j.must(j.Close())
	j.must(j.mem.MkdirAll(newDir))
	j.must(j.mem.Rename(oldDir+"/events-0", newDir+"/events-0"))
	m, result := j.restart(j.mem, withDirs(oldDir, newDir), func(o *ManagerOptions) {
		o.Expected = func(kafka.TopicIDPartition) kafka.UUID { return j.dirs[0].id }
	})
	j.expectWhole(m)
	if result.Truncated {
		t.Error("a truncation is reported")
	}
}

func TestJournalSurvivesAPowerLossAtEveryStepOfItsReplay(t *testing.T) {
	for seed := range uint64(20) {
		j, rng := newJournaled(t), rand.New(rand.NewPCG(seed, 3))
		j.must(j.dirs[0].journal.turn(false))
		j.must(j.produce())
		first := j.mem.CrashClone(rng)
		var second []*vfs.Mem
		m, _ := j.restart(first, func(o *ManagerOptions) {
			o.FS = vfs.NewFaulty(first, func(op vfs.Op) error {
				if op.Kind.Changes() {
					second = append(second, first.CrashClone(rng))
				}
				return nil
			})
		})
		startJournals(t, m)
		for _, left := range second {
			m, _ := j.restart(left)
			j.expectWhole(m)
		}
	}
}

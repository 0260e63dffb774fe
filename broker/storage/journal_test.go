package storage

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// journaled is a log whose last records only the journal makes durable.
type journaled struct {
	*Manager
	t     *testing.T
	mem   *vfs.Mem
	store *memoryStore
	log   *Log
	want  []byte
	fault func(vfs.Op) error
}

const journaledSegment = oldDir + "/events-0/00000000000000000000.log"

func newJournaled(t *testing.T) *journaled {
	t.Helper()
	j := &journaled{t: t, mem: vfs.NewMem(), store: newMemoryStore(), fault: func(vfs.Op) error { return nil }}
	d := &disk{store: j.store, fs: vfs.NewFaulty(j.mem, func(op vfs.Op) error { return j.fault(op) })}
	j.Manager, j.log = d.open(t, Config{}, withJournal)
	startJournals(t, j.Manager)
	for range 4 {
		j.must(j.produce())
	}
	return j
}

func (j *journaled) must(err error) {
	j.t.Helper()
	if err != nil {
		j.t.Fatal(err)
	}
}

func (j *journaled) produce() error {
	batch := batchOf(2, 1000+j.log.EndOffset())
	appendBatch(j.t, j.log, batch, 1, 1)
	j.want = append(j.want, batch...)
	return flushByRound(j.log)
}

// restart starts on what a crash has left.
func (j *journaled) restart(left *vfs.Mem, change ...func(*ManagerOptions)) (*Manager, LoadResult) {
	j.t.Helper()
	d := &disk{fs: left, store: j.store.crashClone(rand.New(rand.NewPCG(1, 1)))}
	return d.start(j.t, Config{}, append(change, withJournal)...)
}

func (j *journaled) expectWhole(m *Manager) {
	j.t.Helper()
	l, err := m.Log(testTopic)
	j.must(err)
	if got := readAll(j.t, l, 0); !bytes.Equal(got, j.want) {
		j.t.Errorf("the log has %d bytes, which are not the %d flushed ones", len(got), len(j.want))
	}
}

func (j *journaled) expectSurvival() {
	j.t.Helper()
	m, result := j.restart(j.mem.CrashCloneStrict())
	j.expectWhole(m)
	if result.Truncated {
		j.t.Error("a truncation is reported")
	}
}

func TestJournalLeavesOutWhatATruncationHasRemoved(t *testing.T) {
	j := newJournaled(t)
	j.must(truncate(j.log, 4))
	j.want = j.want[:len(j.want)/2]
	j.expectSurvival()
}

func TestJournalLeavesARewrittenSegmentAlone(t *testing.T) {
	j := newJournaled(t)
	j.must(j.log.Roll())
	j.must(flushByRound(j.log))
	w, err := j.log.Rewrite(0, 8)
	j.must(err)
	j.want = j.want[len(j.want)/4:]
	j.must(w.Append(j.want))
	j.must(w.Commit())
	j.expectSurvival()
}

func TestJournalFollowsAPartitionThatWasMovedByHand(t *testing.T) {
	j := newJournaled(t)
	left := j.mem.CrashCloneStrict()
	j.must(left.MkdirAll(newDir))
	j.must(left.Rename(oldDir+"/events-0", newDir+"/events-0"))
	m, _ := j.restart(left, withDirs(newDir, oldDir))
	j.expectWhole(m)
}

func TestJournalSurvivesAPowerLossAfterItsReplay(t *testing.T) {
	j := newJournaled(t)
	j.must(j.checkpoint()) // so recovery has no reason to flush
	j.mem = j.mem.CrashCloneStrict()
	j.restart(j.mem)
	j.expectSurvival()
}

func TestJournalThatIsDamagedOrMissingIsReported(t *testing.T) {
	name := journalPaths(oldDir)[0]
	flip := func(frames int64) func(*journaled, *vfs.Mem) error {
		return func(j *journaled, mem *vfs.Mem) error {
			file, err := mem.OpenReadWrite(name)
			j.must(err)
			frame := (j.dirs[0].journal.active.end - journalHeaderSize) / 3
			_, err = file.WriteAt([]byte{0xff}, max(3, frames*frame))
			return err
		}
	}
	for what, c := range map[string]struct {
		harm func(*journaled, *vfs.Mem) error
		torn bool
	}{
		"missing":     {harm: func(_ *journaled, mem *vfs.Mem) error { return mem.Remove(name) }},
		"header":      {harm: flip(0)},
		"first frame": {harm: flip(1)},
		"last frame":  {harm: flip(3), torn: true},
	} {
		j := newJournaled(t)
		killed, cut := j.mem.KillClone(), j.mem.CrashCloneStrict()
		j.must(c.harm(j, killed))
		m, result := j.restart(killed)
		j.expectWhole(m)
		if result.Truncated == c.torn || result.Torn != c.torn {
			t.Errorf("%s: %+v", what, result)
		}
		j.must(c.harm(j, cut))
		j.must(j.checkpoint())
		if _, result := j.restart(cut); len(result.Offline) != 1 {
			t.Errorf("%s: a log that lacks flushed records is online", what)
		}
	}
}

func TestJournalWithoutRoomLeavesTheFlushToTheSegment(t *testing.T) {
	for what, fill := range map[string]func(*journaled){
		"full file": func(j *journaled) { j.dirs[0].journal.limit = 1 },
		"full disk": func(j *journaled) {
			j.fault = func(op vfs.Op) error {
				if op.Kind == vfs.OpWrite && strings.Contains(op.Name, journalPrefix) {
					return vfs.ShortWrite(40, syscall.ENOSPC)
				}
				return nil
			}
		},
	} {
		j := newJournaled(t)
		fill(j)
		if err := j.produce(); err != nil || j.log.FlushedOffset() != j.log.EndOffset() {
			t.Fatalf("%s: flushed up to %d: %v", what, j.log.FlushedOffset(), err)
		}
		j.expectSurvival()
	}
}

func TestJournalKeepsItsEntriesAfterAFailedSync(t *testing.T) {
	for _, failing := range []string{journalPrefix, logSuffix} {
		j := newJournaled(t)
		j.fault = func(op vfs.Op) error {
			if op.Kind == vfs.OpSyncData && strings.Contains(op.Name, failing) {
				return syscall.EIO
			}
			return nil
		}
		err := j.produce()
		if failing == logSuffix {
			err = j.dirs[0].journal.turn(false)
		} else if j.log.FlushedOffset() != 8 {
			t.Errorf("flushed up to %d", j.log.FlushedOffset())
		}
		if err == nil || j.dirs[0].err() == nil || j.EmptyJournals() == nil {
			t.Fatalf("%s: the directory is online: %v", failing, err)
		}
		j.fault = func(vfs.Op) error { return nil }
		_ = j.Close() // fails
		j.mem = j.mem.KillClone()
		j.restart(j.mem)
		j.expectSurvival()
	}
}

func TestJournalHasNoRecordsAfterAnErasureOrACleanStop(t *testing.T) {
	for _, empty := range []func(*Manager) error{(*Manager).EmptyJournals, (*Manager).Close} {
		j := newJournaled(t)
		j.must(j.dirs[0].journal.busyTurn()) // the records stay in the unused part of one file
		j.must(j.produce())
		marked := func() (files int) {
			for _, name := range journalPaths(oldDir) {
				data, err := vfs.ReadFile(j.mem.CrashCloneStrict(), name)
				j.must(err)
				if bytes.Contains(data, []byte("value 1 at")) {
					files++
				}
			}
			return files
		}
		before := marked()
		j.must(empty(j.Manager))
		if before != 2 || marked() != 0 {
			t.Errorf("%d files had records, and %d still have", before, marked())
		}
		j.expectSurvival()
	}
}

func TestJournalRecordsThatASegmentLacksAreNamedByDumpAndVerify(t *testing.T) {
	j := newJournaled(t)
	want := DumpedJournal{File: journaledSegment, Position: int64(len(j.want) / 4)}.String()
	for _, name := range []string{oldDir, path.Dir(journaledSegment), journaledSegment} {
		if report, err := Verify(j.mem, name); err != nil || len(report.Problems) > 0 {
			t.Errorf("%s of a running node: %v, %v", name, report.Problems, err)
		}
		report, err := Verify(j.mem.CrashCloneStrict(), name)
		if err != nil || len(report.Problems) != 1 || report.Problems[0].String() != want {
			t.Errorf("%s: %v, %v", name, report.Problems, err)
		}
	}
	var last string
	j.must(Dump(j.mem.CrashCloneStrict(), path.Dir(journaledSegment), DumpOptions{}, func(item fmt.Stringer) error {
		last = item.String()
		return nil
	}))
	if last != want {
		t.Errorf("the dump ends with %q", last)
	}
}

// runLogs creates logs that have had their first flush, and runs the manager until the test ends.
func runLogs(t testing.TB, d *disk, count int, change ...func(*ManagerOptions)) (logs []*Log) {
	t.Helper()
	m, _ := d.start(t, Config{}, change...)
	if m.env.hasJournal {
		startJournals(t, m)
	}
	for i := range count {
		l, err := m.Create(kafka.TopicPartition{Topic: "many", Partition: int32(i)}, testID, Config{}, kafka.UUID{})
		if err == nil {
			appendBatch(t, l, batchOf(1, 1), 1, 1)
			err = l.Flush()
		}
		if err != nil {
			t.Fatal(err)
		}
		logs = append(logs, l)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = m.Run(ctx) }) // Close reports a failure
	t.Cleanup(func() {
		cancel()
		running.Wait()
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	})
	return logs
}

// syncCounts counts the syncs of journals and of segments.
type syncCounts struct {
	mu    sync.Mutex
	syncs map[string]int
}

func (c *syncCounts) disk() *disk {
	c.syncs = map[string]int{}
	return &disk{store: newMemoryStore(), fs: vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op) error {
		if op.Kind != vfs.OpSyncData {
			return nil
		}
		kind := "segment"
		if strings.Contains(op.Name, journalPrefix) {
			kind = "journal"
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.syncs[kind]++
		return nil
	})}
}

// after returns the syncs since the last call, once some time has passed.
func (c *syncCounts) after(wait time.Duration) map[string]int {
	time.Sleep(wait)
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	defer clear(c.syncs)
	return maps.Clone(c.syncs)
}

func TestJournalSharesSyncsAndSyncsEachSegmentOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 100
		var counts syncCounts
		logs := runLogs(t, counts.disk(), count, withJournal, func(o *ManagerOptions) { o.Policy = FlushSoon })
		counts.after(2 * time.Second)
		for range 50 {
			for _, l := range logs {
				appendBatch(t, l, batchOf(1, 1), 1, 1)
				time.Sleep(time.Second / count)
			}
		}
		if got := counts.after(time.Second); got["segment"] > 0 || got["journal"] > 2*4*51 {
			t.Errorf("50 seconds of small batches: %v", got)
		}
		for _, l := range logs {
			if l.FlushedOffset() != l.EndOffset() {
				t.Fatalf("%s is flushed up to %d", l.topicPartition, l.FlushedOffset())
			}
		}
		if got := counts.after(time.Hour); !maps.Equal(got, map[string]int{"segment": count, "journal": 2}) { // header and zeros
			t.Errorf("an idle hour: %v", got)
		}
		for records, want := range map[int]string{10: "journal", 10000: "segment"} {
			appendBatch(t, logs[0], batchOf(records, 1), 1, 1)
			err := logs[0].Flush()
			if got := counts.after(0); err != nil || !maps.Equal(got, map[string]int{want: 1}) {
				t.Errorf("the flush of %d records: %v, %v", records, got, err)
			}
		}
	})
}

func TestJournalHoldsNoMoreSegmentsOpenThanTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var counts syncCounts
		logs := runLogs(t, counts.disk(), 10, withJournal, func(o *ManagerOptions) { o.MaxOpenFiles = 4 })
		counts.after(time.Second)
		for _, l := range logs {
			appendBatch(t, l, batchOf(1, 1), 1, 1)
		}
		if got := counts.after(time.Second); got["segment"] != 6 {
			t.Errorf("syncs: %v", got)
		}
	})
}

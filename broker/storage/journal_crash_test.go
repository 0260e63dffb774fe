package storage

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

func withJournal(o *ManagerOptions) { o.Journal = true }

func startJournals(t tb, m *Manager) {
	t.Helper()
	for _, dir := range m.dirs {
		if err := dir.journal.start(); err != nil {
			t.Fatal(err)
		}
	}
}

// flushByRound does what Run does for a requested flush, on the caller's goroutine.
func flushByRound(logs ...*Log) error {
	dir := logs[0].dir()
	var round []*residence
	for _, l := range logs {
		round = append(round, l.at.Load())
	}
	for dir.committer.take() != nil { // requests that no worker has served
	}
	dir.journal.flushAll(round)
	for r := dir.committer.take(); r != nil; r = dir.committer.take() {
		err := r.log.flushSegments()
		dir.committer.done(r)
		if err != nil {
			return err
		}
	}
	return nil
}

// journalWorkload adds the journal, deletions and moves to a workload.
type journalWorkload struct {
	workload
	m        *Manager
	deleting bool
	named    kafka.UUID // the log directory that the metadata names
}

func (w *journalWorkload) promise() promise {
	p := w.workload.promise()
	if w.deleting {
		p.flushed, p.logStart, p.maxStart = 0, 0, w.log.EndOffset()
	}
	return p
}

func (w *journalWorkload) step() {
	switch n := w.rng.IntN(100); {
	case n < 40:
		w.append()
		w.check(flushByRound(w.log))
	case n < 45:
		w.truncate()
	case n < 48:
		w.check(w.log.dir().journal.turn(n == 45))
		w.expectWiped()
	case n < 49:
		w.check(w.log.dir().journal.busyTurn())
	case n < 51:
		w.recreate()
	case n < 53:
		w.move()
	default:
		w.workload.step()
	}
}

// expectWiped checks that the files of the log's journal have only zeros after their headers.
func (w *journalWorkload) expectWiped() {
	for _, name := range journalPaths(w.log.dir().path) {
		data, err := vfs.ReadFile(w.log.env.fs, name)
		w.check(err)
		if left := bytes.Trim(data[journalHeaderSize:], "\x00"); len(left) > 0 {
			w.t.Fatalf("a turn has left %d bytes in %s", len(left), name)
		}
	}
}

// recreate deletes the log, and creates one with the same name and topic id, as two reassignments do.
func (w *journalWorkload) recreate() {
	w.deleting = true
	w.check(w.m.Delete(testTopic))
	w.batches, w.moving = nil, 0
	l, err := w.m.Create(testTopic, testID, w.config, w.named)
	w.check(err)
	w.log, w.deleting = l, false
}

func (w *journalWorkload) move() {
	to := w.m.dirs[0]
	if to == w.log.dir() {
		to = w.m.dirs[1]
	}
	w.m.mu.Lock()
	mv := w.m.moveOf(w.log.partition(), testTopic)
	w.m.mu.Unlock()
	w.check(w.m.carry(w.t.Context(), mv, &future{log: w.log, dir: to, progress: mv},
		func(_ context.Context, _ kafka.TopicIDPartition, directory kafka.UUID) error {
			w.named = directory
			return nil
		}))
}

func TestPowerCutAtEveryJournalOperationKeepsWhatWasFlushedAndBringsNothingBack(t *testing.T) {
	replays := 0
	for seed := range 10 {
		rng := rand.New(rand.NewPCG(uint64(seed), 2))
		mem, store, config := vfs.NewMem(), newMemoryStore(), Config{SegmentBytes: 12000, IndexIntervalBytes: 200}
		w := &journalWorkload{workload: workload{t: t, rng: rng, config: config, cutting: -1, epoch: 1, clock: 1000}}
		recorder := &crashRecorder{mem: mem, store: store, rng: rng}
		var named []kafka.UUID
		var recording sync.Mutex // the journal syncs several segments at once
		d := &disk{store: store, fs: vfs.NewFaulty(mem, func(op vfs.Op) error {
			recording.Lock()
			defer recording.Unlock()
			recorder.chance = 0.3
			if strings.Contains(op.Name, journalPrefix) || strings.Contains(op.Name, generationPrefix) {
				recorder.chance = 1
			}
			err := recorder.see(op)
			if len(named) < len(recorder.points) {
				named = append(named, w.named)
			}
			return err
		})}
		assign := func(to *kafka.UUID) func(*ManagerOptions) {
			return func(o *ManagerOptions) { o.Assigned = func(kafka.TopicIDPartition) kafka.UUID { return *to } }
		}
		w.m, _ = d.start(t, config, withDirs(oldDir, newDir), withJournal, assign(&w.named))
		w.named = w.m.dirs[0].id
		l, err := w.m.Create(testTopic, testID, config, w.named)
		w.check(err)
		w.log, recorder.promise = l, w.promise
		startJournals(t, w.m)
		for range 150 {
			w.step()
		}
		recorder.off = true
		w.check(w.m.Close())
		for i, point := range recorder.points {
			point.name = fmt.Sprintf("seed %d %s", seed, point.name)
			for _, dir := range []string{oldDir, newDir} {
				lacking, found, err := findNotReplayed(point.disk.fs, dir, true)
				replays += len(lacking)
				if err != nil || found.damage != nil && found.damage.Position > 0 {
					t.Fatalf("%s: the journal is damaged: %v, %v", point.name, found.damage, err)
				}
			}
			point.verify(t, config, withDirs(oldDir, newDir), withJournal, assign(&named[i]))
		}
	}
	if replays < 500 {
		t.Errorf("only %d power cuts needed the journal", replays)
	}
}

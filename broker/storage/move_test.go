package storage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

const oldDir, newDir = "data/log", "data/new"

// mover is a manager with two directories that runs in a bubble, and what the metadata says of its one partition.
type mover struct {
	*Manager
	t        *testing.T
	mem      *vfs.Mem
	store    *memoryStore
	log      *Log
	old, new kafka.UUID
	stop     func()

	mu     sync.Mutex // guards the fields below
	named  kafka.UUID
	fault  func(op vfs.Op) error
	naming func() error // comes after the metadata has changed
}

func withDirs(paths ...string) func(*ManagerOptions) {
	return func(o *ManagerOptions) {
		o.Dirs = nil
		for _, path := range paths {
			o.Dirs = append(o.Dirs, Directory{Path: path})
		}
	}
}

// startMover starts on a disk whose metadata names a directory; zero is the old one.
func startMover(t *testing.T, mem *vfs.Mem, store *memoryStore, config Config, named kafka.UUID, dirs ...string) *mover {
	t.Helper()
	v := &mover{t: t, mem: mem, store: store, named: named}
	d := &disk{store: store, fs: vfs.NewFaulty(mem, func(op vfs.Op) error {
		v.mu.Lock()
		fault := v.fault
		v.mu.Unlock()
		if fault == nil {
			return nil
		}
		return fault(op)
	})}
	var loaded LoadResult
	v.Manager, loaded = d.start(t, config, withDirs(dirs...), func(o *ManagerOptions) {
		o.Assigned = func(kafka.TopicIDPartition) kafka.UUID { return v.directory() }
	})
	if len(loaded.Offline)+len(loaded.Strays) > 0 {
		t.Fatalf("the start finds %+v", loaded)
	}
	v.old, v.new = v.dirs[0].id, v.dirs[len(dirs)-1].id
	if named.IsZero() {
		v.named = v.old
	}
	v.log, _ = v.Create(testTopic, testID, config, v.named)
	return v
}

func newMover(t *testing.T, config Config) *mover {
	t.Helper()
	return startMover(t, vfs.NewMem(), newMemoryStore(), config, kafka.UUID{}, oldDir, newDir)
}

func (v *mover) directory() kafka.UUID {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.named
}

func (v *mover) setFault(fault func(op vfs.Op) error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.fault = fault
}

func (v *mover) name(_ context.Context, _ kafka.TopicIDPartition, directory kafka.UUID) error {
	v.mu.Lock()
	v.named = directory
	naming := v.naming
	v.mu.Unlock()
	if naming == nil {
		return nil
	}
	return naming()
}

// run carries moves out until the test ends, or stop is called.
func (v *mover) run() {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { v.RunMoves(ctx, v.name) })
	running.Go(func() { v.removeDeletedDirs(ctx) })
	v.stop = func() {
		cancel()
		running.Wait()
	}
	v.t.Cleanup(v.stop)
}

func (v *mover) move(to kafka.UUID) {
	v.t.Helper()
	if err := v.Move(testTopic, to); err != nil {
		v.t.Fatal(err)
	}
}

// expectIn waits until all is done: the log is in one directory, the metadata says so, and nothing else is left.
func (v *mover) expectIn(dir string) {
	v.t.Helper()
	time.Sleep(time.Hour)
	if v.log.Dir() != dir || v.directory() != v.log.DirectoryID() || len(v.Futures()) > 0 || v.Unsettled(v.log.partition()) {
		v.t.Fatalf("the log is in %s (%s), the metadata names %s, futures: %v", v.log.Dir(), v.log.DirectoryID(), v.directory(), v.Futures())
	}
	var want []string
	if !v.log.retired.Load() {
		want = append(want, dir+"/"+testTopic.String())
	}
	if folders := v.folders(); !slices.Equal(folders, want) {
		v.t.Fatalf("there are %v", folders)
	}
}

// folders are those of the partition in directories that serve.
func (v *mover) folders() (folders []string) {
	for _, dir := range v.dirs {
		names, _ := v.mem.List(dir.path)
		for _, name := range names {
			if strings.HasPrefix(name, testTopic.Topic) && dir.err() == nil {
				folders = append(folders, dir.path+"/"+name)
			}
		}
	}
	return folders
}

// moveCrash is a crash during a move, with the directory that the metadata named then.
type moveCrash struct {
	crashPoint
	named kafka.UUID
}

// A log takes records, is cut and expires between the steps of a move, and records come in at every operation of it. A
// power cut before any operation keeps what was flushed, and a kill everything. The move goes on after both.
func TestACrashAtAnyStepOfAMove(t *testing.T) {
	config := Config{SegmentBytes: 3000, IndexIntervalBytes: 200}
	for seed := range 3 {
		synctest.Test(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(uint64(seed), 2))
			v := newMover(t, config)
			w := &workload{t: t, rng: rng, log: v.log, config: config, cutting: -1, epoch: 1, clock: 1000}
			steps := func(n int) {
				for range n {
					w.step()
				}
			}
			steps(25)
			w.check(v.log.Flush())
			v.move(v.new)
			var crashes []moveCrash
			working := false
			v.naming = func() error {
				working = true
				steps(8)
				working = false
				return nil
			}
			v.setFault(func(op vfs.Op) error {
				if working || !op.Kind.Changes() {
					return nil
				}
				working = true
				defer func() { working = false }()
				if v.log.mu.TryLock() { // as a producer would find it
					v.log.mu.Unlock()
					if len(v.log.leadershipLock) == 0 && rng.IntN(4) == 0 {
						w.append()
					}
				}
				name, cut, killed := fmt.Sprintf("seed %d before %s", seed, op), w.promise(), w.promise()
				killed.flushed = v.log.EndOffset()
				crashes = append(crashes,
					moveCrash{crashPoint{"power cut, " + name, &disk{v.mem.CrashClone(rng), v.store.crashClone(rng)}, cut}, v.directory()},
					moveCrash{crashPoint{"kill, " + name, &disk{v.mem.KillClone(), v.store.crashClone(rng)}, killed}, v.directory()})
				return nil
			})
			v.run()
			v.expectIn(newDir)
			v.setFault(nil)
			steps(25)
			v.stop()
			w.check(v.Close())
			last := w.promise()
			crashes = append(crashes, moveCrash{crashPoint{"a stop in order", &disk{v.mem, v.store}, last}, v.new})
			for _, crash := range crashes {
				again := startMover(t, crash.disk.fs.(*vfs.Mem), crash.disk.store, config, crash.named, oldDir, newDir)
				if again.log == nil {
					t.Fatalf("%s: there is no log", crash.name)
				}
				crash.verifyOffsets(t, again.log)
				again.run()
				again.expectIn(newDir)
				crash.verifyContent(t, again.log)
				again.stop()
			}
			if len(crashes) < 40 {
				t.Fatalf("only %d crashes", len(crashes))
			}
		})
	}
}

// Whichever operation in the new directory fails, the log is whole in the one that the metadata names. It is offline
// only if it has gone over to a directory that has failed, and then until the next start.
func TestADestinationThatFailsOrIsFull(t *testing.T) {
	for _, reason := range []error{syscall.EIO, syscall.ENOSPC} {
		for failing, struck := 0, true; struck; failing++ {
			synctest.Test(t, func(t *testing.T) {
				v := newMover(t, rewriteConfig)
				fillForRewrite(t, v.log, 5)
				want, seen := readAll(t, v.log, 0), 0
				struck = false
				v.Subscribe(Events{DirectoryFailed: func(string, error) { v.log.Segments() }}) // as a fetch that waits
				v.setFault(func(op vfs.Op) error {
					if !strings.HasPrefix(op.Name, newDir) || !op.Kind.Changes() {
						return nil
					}
					seen++
					if seen-1 == failing {
						struck = true
						return reason
					}
					return nil
				})
				v.move(v.new)
				v.run()
				time.Sleep(time.Minute)
				synctest.Wait() // after which struck may be read
				if v.log.Err() != nil {
					v.stop()
					v = startMover(t, v.mem.CrashCloneStrict(), v.store, rewriteConfig, v.directory(), oldDir, newDir)
					v.run()
				}
				v.expectIn(map[bool]string{true: oldDir, false: newDir}[struck])
				if !bytes.Equal(readAll(t, v.log, 0), want) {
					t.Fatalf("%v at operation %d: the log is another", reason, failing)
				}
			})
		}
	}
}

// A crash comes when the metadata names the new directory and the log is still in the old one, and one of the two is
// lost. The metadata learns where the log was, and it does not begin empty.
func TestADirectoryIsLostWhileTheMetadataIsAhead(t *testing.T) {
	for _, left := range []string{oldDir, newDir} {
		synctest.Test(t, func(t *testing.T) {
			v := newMover(t, rewriteConfig)
			fillForRewrite(t, v.log, 5)
			want := readAll(t, v.log, 0)
			var crashed *disk
			v.naming = func() error {
				crashed = &disk{v.mem.CrashCloneStrict(), v.store.crashClone(rand.New(rand.NewPCG(1, 1)))}
				return nil
			}
			v.move(v.new)
			v.run()
			v.expectIn(newDir)
			again := startMover(t, crashed.fs.(*vfs.Mem), crashed.store, rewriteConfig, v.new, left)
			again.run()
			synctest.Wait()
			if again.directory() != v.old || (again.log != nil) != (left == oldDir) {
				t.Fatalf("with %s left the metadata names %s, and the log is %v", left, again.directory(), again.log)
			}
			if left == oldDir && !bytes.Equal(readAll(t, again.log, 0), want) {
				t.Fatal("the log is another")
			}
		})
	}
}

// slowMove has a log of 30 segments move at a segment a second, and returns when a third of it is copied.
func slowMove(t *testing.T) *mover {
	v := newMover(t, rewriteConfig)
	fillForRewrite(t, v.log, 90)
	v.SetMoveRate(v.log.Size() / 30)
	v.run()
	v.move(v.new)
	time.Sleep(10 * time.Second)
	return v
}

func TestAMoveKeepsToItsRateAndShowsItsLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := slowMove(t)
		size, end := v.log.Size(), v.log.EndOffset()
		futures := v.Futures()
		if len(futures) != 1 || futures[0].Directory != v.new || futures[0].Size < size/4 || futures[0].Size > size/2 ||
			futures[0].Lag < end/2 || futures[0].Lag > end*3/4 {
			t.Fatalf("of %d bytes and %d offsets: %+v", size, end, futures)
		}
		v.SetMoveRate(math.MaxInt64)
		synctest.Wait()
		if v.log.Dir() != newDir {
			t.Fatal("a move does not follow a new rate")
		}
	})
}

func TestWhatHappensDuringAMove(t *testing.T) {
	for name, test := range map[string]struct {
		happen func(t *testing.T, v *mover) error
		ends   string
	}{
		"it is cancelled": {func(_ *testing.T, v *mover) error { return v.Move(testTopic, v.old) }, oldDir},
		"it is cancelled while the outcome of the naming is unknown": {func(_ *testing.T, v *mover) error {
			v.mu.Lock()
			v.naming = func() error { return map[bool]error{true: kafka.RequestTimedOut}[v.directory() == v.new] }
			v.mu.Unlock()
			time.Sleep(time.Minute)
			if v.directory() != v.new || v.log.Dir() != oldDir {
				return errors.New("the move does not wait for the metadata")
			}
			return v.Move(testTopic, v.old)
		}, oldDir},
		"the topic is deleted": {func(_ *testing.T, v *mover) error { return v.Delete(testTopic) }, oldDir},
		"copied segments are cleaned": {func(t *testing.T, v *mover) error {
			_, err := rewriteKeeping(t, v.log, 5, everyOther)
			return err
		}, newDir},
		"copied segments are cut": {func(_ *testing.T, v *mover) error { return truncate(v.log, 8) }, newDir},
		"the segment that is being copied expires": {func(_ *testing.T, v *mover) error {
			_, err := v.log.MoveLocalStart(120, "test")
			return errors.Join(err, v.log.MoveLogStart(120))
		}, newDir},
		"a cleaning and an upload outlast it": {func(t *testing.T, v *mover) error {
			segments := v.log.Segments()
			w, err := v.log.Rewrite(0, segments[2].BaseOffset)
			files, openErr := v.log.SegmentFiles(0)
			if err != nil || openErr != nil {
				return errors.Join(err, openErr)
			}
			defer files.Data.Release()
			defer w.Abort()
			v.expectIn(newDir)
			if err := w.Commit(); !errors.Is(err, ErrSegmentsChanged) {
				return fmt.Errorf("the cleaning ends with %v", err)
			}
			if !bytes.HasPrefix(readAll(t, v.log, 0), regionBytes(t, files.Data)) {
				return errors.New("the upload reads something else")
			}
			return nil
		}, newDir},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				v := slowMove(t)
				if err := test.happen(t, v); err != nil {
					t.Fatal(err)
				}
				if v.log.retired.Load() {
					v.expectIn(test.ends)
					if len(v.store.values) > 0 {
						t.Errorf("the state database keeps %q", v.store.values)
					}
					return
				}
				want := readAll(t, v.log, v.log.LocalLogStartOffset())
				v.expectIn(test.ends)
				again := startMover(t, v.mem.CrashCloneStrict(), v.store, rewriteConfig, v.directory(), oldDir, newDir)
				again.run()
				again.expectIn(test.ends)
				if !bytes.Equal(readAll(t, again.log, again.log.LocalLogStartOffset()), want) {
					t.Error("the log is another")
				}
			})
		})
	}
}

func TestTheNoteOfAMoveKeepsItsFormat(t *testing.T) {
	note := &moveNote{topic: "events", in: kafka.UUID{1, 15: 2}, other: kafka.UUID{3, 15: 4}, leaving: true}
	checkGolden(t, "movenote", note.append(nil), false)
	if parsed, err := parseMoveNote(note.append(nil)); err != nil || *parsed != *note {
		t.Fatal(parsed, err)
	}
	if _, err := parseMoveNote(note.append(nil)[:moveNoteHeader]); err == nil {
		t.Fatal("a note without a topic is taken for one")
	}
}

func TestALogThatDoesNotFitIsNotMoved(t *testing.T) {
	v := newMover(t, rewriteConfig)
	fillForRewrite(t, v.log, 5)
	v.mem.SetFreeBytes(v.log.Size() - 1)
	if err := v.Move(testTopic, v.new); !errors.Is(err, ErrNoSpace) || len(v.Futures()) > 0 {
		t.Fatal(err, v.Futures())
	}
}

func TestALogWhoseFolderIsGoneGoesOfflineAtTheNextSegment(t *testing.T) {
	v := newMover(t, rewriteConfig)
	fillForRewrite(t, v.log, 1)
	err := v.mem.RemoveAll(v.log.partitionDir().path())
	for range 10 {
		if err == nil {
			_, err = tryAppend(v.log, batchOf(2, 2000), 1, 6000)
		}
	}
	if err == nil || v.log.Damage() == nil || v.dirs[0].err() != nil {
		t.Fatalf("the append: %v; the log: %v; the directory: %v", err, v.log.Damage(), v.dirs[0].err())
	}
}

// A damaged log that serves is replaced where that is allowed. Its files stay until the new one is in sync, also over a
// restart.
func TestADamagedLogIsKeptUntilItsSuccessorIsInSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newMover(t, rewriteConfig)
		fillForRewrite(t, v.log, 5)
		replace := func() *Log {
			return v.CreateAll([]NewLog{{TopicPartition: testTopic, TopicID: testID, Directory: v.old, Replaceable: true}})[0].Log
		}
		if replace() != v.log {
			t.Fatal("a sound log is replaced")
		}
		v.log.MarkDamaged(0, &CorruptError{File: "first", Err: errors.New("a wrong checksum")})
		if l := replace(); l == v.log || l.EndOffset() != 0 || l.Damage() != nil {
			t.Fatal("a damaged log is not replaced")
		}
		v = startMover(t, v.mem.KillClone(), v.store, rewriteConfig, v.old, oldDir, newDir)
		v.run()
		time.Sleep(time.Hour)
		if folders := v.folders(); len(folders) != 2 || !hasRecords(v.mem, folders[1]) {
			t.Fatalf("there are %v", folders)
		}
		v.Repaired(testTopic, testID)
		v.expectIn(oldDir)
	})
}

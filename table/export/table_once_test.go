package export

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

func TestAWriterThatComesLateAddsNothingToATable(t *testing.T) {
	w := asTable(busyWorld(t))
	late, plan := w.write()
	w.export()
	w.add(0, objects(2)...)
	w.export()
	if totals, err := late.Table.Commit(t.Context(), plan); err != nil || totals.Rows != 10 || totals.Dead != 1 {
		t.Errorf("a second commit: %+v, %v", totals, err)
	}
	w.expire(w.table().Snapshots[0])
	if _, err := late.Table.Commit(t.Context(), plan); !errors.Is(err, errStale) {
		t.Errorf("a commit after its snapshot has expired: %v", err)
	}
	if result := w.export(); result.Rows != 0 || result.AsOf.IsZero() {
		t.Errorf("the position went back: %+v", result)
	}
	w.checkEachOnce()
}

func TestAFailedCommitIsJudgedByTheTable(t *testing.T) {
	failed := errors.New("400 Bad Request")
	for name, around := range map[string]func(w *tableWorld, commit func() error) error{
		"the response is lost":  func(_ *tableWorld, commit func() error) error { commit(); return failed },
		"the request is lost":   func(*tableWorld, func() error) error { return failed },
		"another writer first":  func(w *tableWorld, commit func() error) error { w.commitAsOther(); commit(); return failed },
		"another writer second": func(w *tableWorld, commit func() error) error { commit(); w.commitAsOther(); return failed },
		"and it expires ours": func(w *tableWorld, commit func() error) error {
			commit()
			w.expire(w.table().Parent(w.commitAsOther()))
			return failed
		},
	} {
		w := asTable(busyWorld(t))
		w.onFirstCommit(func(commit func() error) error { return around(w, commit) })
		if result := w.export(); result.Rows != 10 || result.Dead != 1 || len(w.keys("data/")) != result.Files {
			t.Errorf("%s: %+v, %v", name, result, w.keys("data/"))
		}
		w.checkEachOnce()
	}
}

func TestFilesThatOrphanRemovalTookAreWrittenAgain(t *testing.T) {
	w := asTable(busyWorld(t))
	e, plan := w.write()
	must(t, w.bucket.Delete(t.Context(), w.keys("data/")[0]))
	_, err := e.Table.Commit(t.Context(), plan)
	rejected(t, err, "are not finished")
	w.reads.Store(0)
	w.export()
	if w.reads.Load() != 1 {
		t.Errorf("%d ranges were read again", w.reads.Load())
	}
	w.checkEachOnce()
}

func TestAManifestDescribesTheFileOfItsOwnAttempt(t *testing.T) {
	w := newTableWorld(t, 1)
	w.add(0, "a")
	w.add(0, "b")
	_, plan := w.write()
	must(t, w.bucket.Delete(t.Context(), receiptKey(plan, plan.Ranges()[0])))
	w.logs[0].batches = w.logs[0].batches[1:] // compacted
	w.export()
	same(t, w.rows(), []string{"0/1"})
}

// Tables in append mode and compaction: rows stay. Records that were compacted before their export are neither rows nor
// a gap.
func TestCompactionRemovesNoRowOfAnAppendedTableAndIsNoGap(t *testing.T) {
	w := &keyedWorld{tableWorld: newTableWorld(t, 1)}
	w.policy = Compaction{Compacts: true}
	w.add(0, "exported and then compacted")
	w.export()
	for _, value := range []string{"compacted", "kept", "compacted", "kept"} {
		w.add(0, value)
	}
	w.logs[0].batches = append(w.logs[0].batches[2:3], w.logs[0].batches[4])
	for range 2 {
		same(t, w.export().Gaps, []Range(nil))
		same(t, w.rows(), []string{"0/0", "0/2", "0/4"})
	}
}

func TestARollbackBeforeTheFirstCommitStartsAtTheSameOffsets(t *testing.T) {
	w := newTableWorld(t, 1)
	w.add(0, "a")
	e, plan := w.write()
	empty := w.commitAsOther()
	_, err := e.Table.Commit(t.Context(), plan)
	must(t, err)
	w.rollBack(empty)
	_, err = e.Table.Commit(t.Context(), plan)
	rejected(t, err, "it was rolled back")
	must(t, e.Work().write(t.Context(), openPlanKey(""), plan)) // as if the commit had been killed before its sweep
	w.export()
	w.checkEachOnce()
	if files, _ := w.listed(); strings.Contains(files[0].Path, plan.ID) {
		t.Errorf("%s is in use again, although expiry will delete it", files[0].Path)
	}
}

func TestALostPositionIsNotGuessedForManyPartitions(t *testing.T) {
	w := newTableWorld(t, maxSummaryPartitions+1)
	for i := range 3 {
		w.add(i, "a")
		w.export()
	}
	snapshots := w.table().Snapshots
	w.rollBack(snapshots[1])
	w.expire(snapshots[0], snapshots[2])
	if _, err := w.try(w.bucket); !errors.Is(err, errLostPosition) {
		t.Error(err)
	}
}

func TestTheFilesOfADroppedPlanAreDeletedAfterADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTableWorld(t, 1)
		w.request.Layout.Maintain = "false"
		step := func() {
			w.add(0, "a")
			w.export()
		}
		step()
		step()
		w.add(0, "b")
		e, dropped := w.write()
		snapshots := w.table().Snapshots
		w.rollBack(snapshots[0])
		_, err := e.Table.Commit(t.Context(), dropped)
		rejected(t, err, "its position has changed")
		step()
		// A note may also be about a plan that was committed, if its snapshot had expired.
		kept := snapshots[0].Summary[keyPlan]
		must(t, e.Work().write(t.Context(), fmt.Sprint(droppedPrefix, time.Now().UnixMilli(), "-", kept), w.table().UUID))
		w.expire(snapshots...)
		time.Sleep(droppedGrace - time.Second)
		step()
		same(t, len(w.keys(dataPrefix(dropped.ID))), 1)
		time.Sleep(time.Second)
		step()
		same(t, len(w.keys(dataPrefix(dropped.ID)))+len(w.keys(workPrefix)), 0)
		w.checkEachOnce()
	})
}

func TestATableContinuesWhereTheLogHasDiverged(t *testing.T) {
	for name, test := range map[string]struct {
		lose func(w *tableWorld)
		want []Range
	}{
		"a clean election": {func(w *tableWorld) { w.elect(2, 4) }, nil},
		"a restore":        {func(w *tableWorld) { w.elect(1001, 3) }, []Range{{From: 3, To: 4}}},
		"a leader that has missed an epoch, and has a longer log": {func(w *tableWorld) {
			w.elect(1, 2)
			w.epochs = w.epochs[:1]
			w.add(0, "x", "y", "z")
			w.elect(2, 5)
		}, []Range{{From: 2, To: 4}}},
	} {
		for _, grown := range []int{0, 3} {
			t.Run(fmt.Sprint(name, grown), func(t *testing.T) {
				w := newTableWorld(t, 1)
				w.add(0, "a", "b")
				w.elect(1, 2)
				w.add(0, "c")
				w.add(0, "d")
				w.export()
				test.lose(w)
				for range grown {
					w.add(0, "e")
				}
				same(t, w.export().Diverged, test.want)
				w.add(0, "f")
				same(t, w.export().Diverged, []Range(nil))
				w.checkEachOnce()
			})
		}
	}
}

func TestAPlanIsDroppedIfTheLogDivergesBeforeItsCommit(t *testing.T) {
	for _, whileReading := range []bool{false, true} {
		w := newTableWorld(t, 1)
		w.add(0, "a")
		w.add(0, "b")
		diverge := func() {
			w.onRead, w.written = nil, w.written[:1]
			w.elect(1, 1)
			w.add(0, "c", "d")
		}
		w.onRead = diverge
		if !whileReading {
			w.onRead = nil
			w.write()
			diverge()
		}
		same(t, w.export().Diverged, []Range(nil))
		w.checkNoted("dropping plan 1", true)
		w.export()
		w.checkEachOnce()
	}
}

func TestOnlyItsOwnTopicAndClusterWriteToATable(t *testing.T) {
	w := newTableWorld(t, 1)
	w.add(0, "a")
	w.elect(1000, 1)
	w.export()
	w.add(0, "b")
	restored := w.epochs
	w.epochs = []epochStart{{}}
	if _, err := w.try(w.bucket); !errors.Is(err, ErrSuperseded) {
		t.Errorf("from the cluster before the restore: %v", err)
	}
	w.epochs, w.request.TopicID = restored, kafka.TopicID{8}
	_, err := w.try(w.bucket)
	rejected(t, err, "deleted and recreated, export it to another table")
	w.request.Topic = "Events"
	_, err = w.try(w.bucket)
	rejected(t, err, "contains topic events: export Events to another table")
	w.request.TopicID = kafka.TopicID{7} // brought back under another name
	same(t, w.export().Rows, int64(1))
	w.checkEachOnce()
}

func TestATableWaitsAtHiddenRecordsUntilTheyAreBackOrGone(t *testing.T) {
	for _, test := range []struct{ whileReading, undone bool }{{false, true}, {true, true}, {false, false}} {
		w := newTableWorld(t, 2)
		w.add(0, "a")
		w.export()
		w.add(0, "b", "c", "d")
		w.add(1, "e")
		hide := func() { w.logs[0].start, w.hidden = 3, []Range{{From: 1, To: 3}} }
		w.onRead = hide
		if !test.whileReading {
			hide()
		}
		result := w.export()
		same(t, []any{len(result.Gaps), result.Waiting, result.AsOf.IsZero()}, []any{0, w.hidden, true})
		same(t, w.rows(), []string{"0/0", "1/0"})
		w.onRead, w.hidden = nil, nil
		want := []string{"0/0", "0/3", "1/0"}
		if test.undone {
			w.logs[0].start, want = 1, []string{"0/0", "0/1", "0/2", "0/3", "1/0"}
		}
		same(t, len(w.export().Gaps) == 0, test.undone)
		same(t, w.rows(), want)
	}
}

func TestATableSkipsNoHiddenRecordsIfTheirLookUpFailsOrRacesAnUndo(t *testing.T) {
	for _, failure := range []error{nil, errors.New("timeout")} {
		w := newTableWorld(t, 1)
		w.add(0, "a")
		w.export()
		w.add(0, "b", "c", "d")
		w.logs[0].start = 3
		w.onKept = func() error {
			if failure == nil {
				w.logs[0].start = 0
			}
			return failure
		}
		if result, err := w.try(w.bucket); !errors.Is(err, failure) || len(result.Gaps) > 0 {
			t.Errorf("got the gaps %v and %v, want none and %v", result.Gaps, err, failure)
		}
		w.logs[0].start = 0
		w.export()
		w.checkEachOnce()
	}
}

func TestATrimmedLedgerRejectsTheNumberOfARemovedPlan(t *testing.T) {
	w := newWorld(t, 1)
	w.add(0, "a")
	e := w.exporter(w.bucket)
	stalled, err := e.Plan(t.Context(), nil, w.wanted())
	must(t, err)
	for range 102 {
		w.add(0, "b")
		w.export()
	}
	must(t, e.Ledger.Trim(t.Context()))
	same(t, len(w.files(".done")), 100)
	if err := e.Ledger.Begin(t.Context(), stalled, nil); !errors.Is(err, ErrBusy) {
		t.Error(err)
	}
	w.add(0, "c")
	w.export()
	w.checkEachOnce()
}

package export

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/objectstore"
)

// busyWorld has ranges that end inside a batch, two days and a dead letter.
func busyWorld(t *testing.T) *world {
	w := newWorld(t, 2)
	w.request.Layout.Schema, w.request.Layout.PartitionBy, w.request.SplitBytes = SchemaInfer, ByDay, 150
	w.add(0, objects(8)...)
	w.add(1, `{"n":1}`, `torn`, `{"n":2}`)
	return w
}

func TestAFailingScratchDiskPublishesNothingTorn(t *testing.T) {
	for n, failed := int64(1), true; failed; n++ {
		w := busyWorld(t)
		e, plan := w.begin()
		e.FS = vfs.NewFaulty(e.FS, vfs.FailNumber(n))
		_, err := e.Run(t.Context(), plan, plan.Ranges(), 1)
		if failed = err != nil; !failed && n < 10 {
			t.Fatalf("the failure of operation %d went unseen", n)
		}
		w.export()
		w.checkEachOnce()
	}
}

// A retry does not change a published file.
func TestAPublishedFileNeverChanges(t *testing.T) {
	w := newWorld(t, 1)
	w.add(0, "a")
	w.add(0, "b")
	e, plan := w.begin()
	_, err := e.Run(t.Context(), plan, plan.Ranges(), 1)
	must(t, errors.Join(err, w.bucket.Delete(t.Context(), receiptKey(plan, plan.Ranges()[0]))))
	before := w.files(".parquet")
	w.logs[0].batches = w.logs[0].batches[1:] // compacted
	w.add(0, "c")
	w.export()
	for key, file := range before {
		if !bytes.Equal(w.files(".parquet")[key], file) {
			t.Errorf("%s has changed", key)
		}
	}
	w.checkEachOnce()
}

func TestOnlyARangeWhoseFileIsMissingIsReadAgain(t *testing.T) {
	w := busyWorld(t)
	e, plan := w.begin()
	_, err := e.Run(t.Context(), plan, plan.Ranges(), 1)
	must(t, errors.Join(err, w.bucket.Delete(t.Context(), plan.fileKey(plan.Splits[1].Ranges[0], dayOf(0)))))
	_, err = e.Ledger.Commit(t.Context(), plan)
	rejected(t, err, "the splits [1] are not finished")
	w.reads.Store(0)
	if totals := w.export(); w.reads.Load() != 1 || totals.Rows != 10 || totals.Dead != 1 {
		t.Errorf("%d reads gave %+v", w.reads.Load(), totals)
	}
	w.checkEachOnce()
}

func TestExportersThatOverlapOrComeLateAddNothing(t *testing.T) {
	w := busyWorld(t)
	rival, err := w.exporter(w.bucket).Plan(t.Context(), nil, w.wanted())
	must(t, err)
	w.add(0, objects(2)...)
	e, plan := w.begin()
	if err := e.Ledger.Begin(t.Context(), rival, nil); !errors.Is(err, ErrBusy) {
		t.Fatalf("a second plan of the same number: %v", err)
	}
	finish := func() {
		_, runErr := e.Run(t.Context(), plan, plan.Ranges(), 2)
		if totals, err := e.Ledger.Commit(t.Context(), plan); runErr != nil || err != nil || totals.Rows != 12 {
			t.Errorf("%+v, %v, %v", totals, runErr, err)
		}
	}
	var both sync.WaitGroup
	both.Go(finish)
	both.Go(finish)
	both.Wait()
	w.add(1, objects(2)...)
	w.export()
	finish()
	if totals := w.export(); totals.Rows != 0 {
		t.Errorf("the position went back: %+v", totals)
	}
	w.checkEachOnce()
}

func TestASecondRunNamesTheFirstOrTakesOverFromADeadOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ledger, first := Ledger{Bucket: objectstore.NewMemory()}, Runner{Host: "a", PID: 7}
		second := func(dead bool) (time.Duration, error) {
			begun := time.Now()
			err := ledger.Alone(t.Context(), Runner{Host: "b"}, func(Runner) bool { return dead }, func() error { return nil })
			return time.Since(begun), err
		}
		err := ledger.Alone(t.Context(), first, nil, func() error {
			_, err := second(false)
			return err
		})
		rejected(t, err, "another export is running: process 7 on a")
		if waited, err := second(false); waited != 0 || err != nil {
			t.Errorf("after the end of the first: %v, %v", waited, err)
		}
		for dead, want := range map[bool]time.Duration{true: 0, false: beatTimeout} {
			must(t, ledger.write(t.Context(), claimKey, first))
			if waited, err := second(dead); waited != want || err != nil {
				t.Errorf("known to be dead %v: %v, %v", dead, waited, err)
			}
		}
	})
}

func TestALedgerThatCannotBeTrustedIsRefused(t *testing.T) {
	for _, test := range []struct{ old, new, want string }{
		{`"version":1`, `"version":2`, "has version 2"},
		{`"next"`, `"other"`, "no positions"},
		{`"from":0`, `"from":99`, "invalid range"},
		{`"holds":"offset"`, `"holds":"key"`, "do not match an export"},
		{`"type":"long"`, `"type":"list"`, `column "n"`},
		{`}`, ``, "is corrupt"},
	} {
		w := busyWorld(t)
		w.begin()
		data := bytes.Replace(w.files("")[planKey(1)], []byte(test.old), []byte(test.new), 1)
		must(t, w.bucket.Put(t.Context(), planKey(1), bytes.NewReader(data), int64(len(data)), objectstore.PutOptions{}))
		_, err := w.try(w.bucket)
		rejected(t, err, test.want)
	}
	w := busyWorld(t)
	w.export()
	if left := slices.Collect(maps.Keys(w.files(".json"))); len(left) != 1 {
		t.Errorf("the commit has left %v", left)
	}
	for _, step := range [][2]string{{planKey(1), "is missing from the destination"}, {doneKey(1), "would be exported twice"}} {
		must(t, w.bucket.Delete(t.Context(), step[0]))
		_, err := w.try(w.bucket)
		rejected(t, err, step[1])
	}
}

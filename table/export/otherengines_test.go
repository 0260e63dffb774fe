package export

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/table/iceberg"
)

// renameAsOther replaces the table's data files with copies that have the names of another engine.
func (w *tableWorld) renameAsOther() (paths []string) {
	files, content := w.listed()
	storage, change := w.table().Storage, &iceberg.Change{Remove: files, Rewrite: true}
	for i, file := range files {
		key := fmt.Sprintf("data/00000-%d-%s.parquet", i, iceberg.NewUUID())
		must(w.t, storage.Write(w.t.Context(), key, content[i]))
		file.Path = storage.Path(key)
		change.Add, paths = append(change.Add, file), append(paths, file.Path)
	}
	_, err := iceberg.Update(w.t.Context(), catalogOf(w.bucket), func(*iceberg.Table) (*iceberg.Change, error) { return change, nil })
	must(w.t, err)
	return paths
}

func TestMaintenanceMergesOnlyTheFilesThatFirnWrote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTableWorld(t, 1)
		w.add(0, "a")
		w.export()
		theirs := w.renameAsOther()
		for range 8 {
			w.add(0, "b")
			w.export()
			time.Sleep(time.Second)
		}
		files, _ := w.listed()
		if len(files) != 2 || files[0].Path != theirs[0] && files[1].Path != theirs[0] {
			t.Errorf("the table has %d files, want %s and one merged file", len(files), theirs[0])
		}
		w.checkEachOnce()
	})
}

func TestTheMetadataFilesOfAnotherEnginesTableStay(t *testing.T) {
	for _, created := range []bool{true, false} {
		w := newTableWorld(t, 1)
		if created {
			w.createAsOwner(iceberg.Field{Name: "note", Type: iceberg.String})
		}
		for range 12 {
			w.add(0, "a")
			w.export()
		}
		if _, err := w.table().Storage.Read(t.Context(), "metadata/v1.metadata.json"); (err == nil) != created {
			t.Errorf("created by another engine: %t; reading its first version: %v", created, err)
		}
	}
}

func TestARollbackBeyondTheSnapshotsThatRecordThePositionIsRejected(t *testing.T) {
	w := newTableWorld(t, 1)
	for i := range 3 {
		w.add(0, "a")
		w.export()
		if i == 0 {
			w.commitAsOther()
		}
	}
	snapshots := w.table().Snapshots
	w.expire(snapshots[0], snapshots[2])
	w.rollBack(snapshots[1])
	if _, err := w.try(w.bucket); !errors.Is(err, errLostPosition) {
		t.Errorf("got %v, want %v", err, errLostPosition)
	}
}

func TestSnapshotsThatWaitForAnotherEnginesAreReportedOnce(t *testing.T) {
	w := newTableWorld(t, 1)
	w.add(0, "a")
	w.export()
	theirs := w.commitAsOther()
	e := w.process(w.bucket)
	e.Table.Catalog = alwaysViewed{viewed{catalogOf(w.bucket), func(table *iceberg.Table) {
		table.Snapshot(theirs.ID).Summary["engine-name"] = "spark"
		table.MaxMetadataBytes = table.Size() / 2
	}}}
	for _, warns := range []bool{true, false} {
		w.notes = nil
		w.add(0, "a")
		_, err := e.All(t.Context(), cluster{w}, w.wanted())
		must(t, err)
		w.checkNoted("cannot expire before snapshot", warns)
	}
	w.checkEachOnce()
}

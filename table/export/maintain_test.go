package export

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestARunMaintainsItsTableAndCarriesThePositionOn(t *testing.T) {
	for _, test := range []struct {
		partitions       int
		maintain         string
		files, snapshots int
	}{{1, "", 1, 3}, {1, "false", 8, 8}, {maxSummaryPartitions + 1, "", 1, 9}} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTableWorld(t, test.partitions)
				w.request.Layout.Maintain = test.maintain
				for range 8 {
					time.Sleep(25 * time.Hour)
					w.add(0, "a")
					w.export()
					w.request.Layout.Maintain = ""
				}
				files, _ := w.listed()
				same(t, []int{len(files), len(w.table().Snapshots)}, []int{test.files, test.snapshots})
				snapshots := w.table().Snapshots
				w.expire(snapshots[:len(snapshots)-1]...)
				w.add(0, "b")
				w.export()
				w.checkNoted("no snapshot", false)
				w.checkEachOnce()
			})
		})
	}
}

func TestFailedMaintenanceLeavesTheRowsCommitted(t *testing.T) {
	w := newTableWorld(t, 8)
	for partition := range 8 {
		w.add(partition, "a")
	}
	result, err := w.try(objectstoretest.NewFaulty(w.bucket, func(objectstoretest.Call, objectstoretest.Fault) {},
		objectstoretest.Rule{When: objectstoretest.KeyContains("merged-"), Then: objectstoretest.Refuse()}))
	if !errors.Is(err, ErrMaintenance) || result.Rows != 8 || result.AsOf.IsZero() {
		t.Errorf("%+v, %v", result, err)
	}
	w.checkEachOnce()
}

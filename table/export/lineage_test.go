package export

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/table/iceberg"
)

// ceiling is where a restored log continues if it reuses no offsets.
const ceiling = 1 << 32

// eachDestination runs a test for a table and for plain files.
func eachDestination(t *testing.T, test func(t *testing.T, w *tableWorld)) {
	for name, plain := range map[string]bool{"table": false, "plain": true} {
		t.Run(name, func(t *testing.T) {
			w := newTableWorld(t, 1)
			w.plain = plain
			test(t, w)
		})
	}
}

// checkValues compares the values of all rows, in any order.
func (w *tableWorld) checkValues(want string) {
	w.t.Helper()
	files := slices.Collect(maps.Values(w.files(".parquet")))
	if !w.plain {
		_, files = w.listed()
	}
	var got []string
	for _, file := range files {
		for _, row := range rowsOf[struct {
			Value string `parquet:"value,optional"`
		}](w.t, file) {
			got = append(got, row.Value)
		}
	}
	slices.Sort(got)
	same(w.t, strings.Join(got, " "), want)
}

// exportWithoutEpochs is a run of an earlier release, which records no leader epochs for plain files or without a broker.
func (w *tableWorld) exportWithoutEpochs() {
	w.t.Helper()
	e := w.process(w.bucket)
	e.Lineage = nil
	_, err := e.All(w.t.Context(), cluster{w}, w.wanted())
	must(w.t, err)
}

func TestAnExportGetsEveryNewRecordAfterRestores(t *testing.T) {
	for _, gap := range []int64{0, ceiling} {
		for _, runsBeforeNewRecords := range []bool{false, true} {
			t.Run(fmt.Sprint(gap, runsBeforeNewRecords), func(t *testing.T) {
				eachDestination(t, func(t *testing.T, w *tableWorld) {
					w.add(0, "a")
					w.export()
					w.add(0, "b", "c")
					w.export()
					for i, values := range [][]string{{"d", "e"}, {"f", "g"}} { // the same range each time, without a gap
						want := []Range{{From: 1, To: w.logs[0].end}}
						w.elect(int32(1000*(i+1)), 1)
						if runsBeforeNewRecords {
							same(t, w.export().Diverged, want)
							want = nil
						}
						w.logs[0].end += gap * int64(i+1)
						w.add(0, values...)
						result := w.export()
						same(t, []any{result.Diverged, len(result.Gaps), len(result.Unverified)}, []any{want, 0, 0})
						same(t, w.export().Commits, 0)
					}
					w.checkValues("a b c d e f g")
				})
			})
		}
	}
}

func TestAnExportFindsTheDivergenceOfALeaderThatHasMissedSeveralEpochs(t *testing.T) {
	for name, epochs := range map[string][]epochStart{
		"it has only the first": {{0, 0}, {9, 5}},
		"it has others":         {{0, 0}, {1, 2}, {3, 3}, {5, 4}, {9, 5}},
	} {
		for _, exportsEachEpoch := range []bool{false, true} {
			t.Run(fmt.Sprint(name, exportsEachEpoch), func(t *testing.T) {
				eachDestination(t, func(t *testing.T, w *tableWorld) {
					w.add(0, "a", "b")
					for _, epoch := range []int32{2, 4, 6} {
						w.elect(epoch, w.logs[0].end)
						w.add(0, "c")
						if exportsEachEpoch {
							w.export()
						}
					}
					w.export()
					w.elect(9, 2)
					w.add(0, "x", "y", "z")
					w.epochs = epochs
					result := w.export()
					same(t, []any{result.Diverged, len(result.Unverified)}, []any{[]Range{{From: 2, To: 5}}, 0})
					w.checkValues("a b c c c x y z")
				})
			})
		}
	}
}

func TestAnExportReportsADivergenceThatMayBeBelowTheEpochsThatItRemembers(t *testing.T) {
	eachDestination(t, func(t *testing.T, w *tableWorld) {
		for epoch := range int32(maxHistory + 1) {
			w.add(0, "a")
			w.elect(epoch+1, w.logs[0].end)
		}
		w.export()
		w.epochs = []epochStart{{0, 0}, {20, w.logs[0].end}}
		result := w.export()
		same(t, []any{result.Diverged, result.Unverified}, []any{[]Range{{From: 2, To: 9}}, []Range{{To: 2}}})
	})
}

func TestARolledBackTableUsesOnlyTheEpochsOfItsOwnPosition(t *testing.T) {
	w := newTableWorld(t, 1)
	w.add(0, "a")
	w.elect(1, 1)
	w.add(0, "b")
	w.export()
	first := w.table().Current()
	w.elect(2, 2)
	w.add(0, "c")
	w.export()
	same(t, w.table().Properties[keyEpochs], "0:0:0:1:1:2:2")
	w.rollBack(first)
	same(t, w.export().Diverged, []Range(nil))
	w.checkValues("a b c")
	w.alter(iceberg.TableUpdate{Action: iceberg.SetProperties, Properties: map[string]string{keyEpochs: "0:1"}})
	_, err := w.try(w.bucket)
	rejected(t, err, "firn.epochs is corrupt")
}

func TestAPlainPlanIsFinishedWithTheRecordsThatTheLogHasKept(t *testing.T) {
	for when, want := range map[string]string{"planned": "a b x y", "reading": "a b x y", "written": "a b c x y"} {
		for _, gap := range []int64{0, ceiling} {
			t.Run(fmt.Sprint(when, gap), func(t *testing.T) {
				w := newTableWorld(t, 1)
				w.plain = true
				w.add(0, "a", "b")
				w.add(0, "c")
				diverge := func() {
					w.onRead = nil
					w.elect(1000, 2)
					w.logs[0].end += gap
					w.add(0, "x", "y")
				}
				switch when {
				case "planned":
					_, _, err := w.process(w.bucket).Open(t.Context(), cluster{w}, w.wanted())
					must(t, err)
					diverge()
				case "reading":
					w.onRead = diverge
				case "written":
					w.write()
					diverge()
				}
				result := w.export()
				same(t, result.Diverged, []Range{{From: 2, To: 3}})
				same(t, len(result.Gaps) == 0, when == "written")
				w.checkValues(want)
			})
		}
	}
}

func TestAnElectionDuringPlanningIsNoDivergence(t *testing.T) {
	eachDestination(t, func(t *testing.T, w *tableWorld) {
		w.add(0, "a")
		w.onComplete = func() {
			w.onComplete = nil
			w.elect(1, 1)
			w.add(0, "b")
		}
		result := w.export()
		same(t, []int{len(result.Diverged), len(result.Gaps), len(w.export().Diverged)}, []int{0, 0, 0})
		w.checkValues("a b")
	})
}

func TestAPositionWithoutEpochsContinuesAndGetsThem(t *testing.T) {
	lost := []Range{{From: 1, To: 3}}
	for name, test := range map[string]struct {
		change               func(w *tableWorld)
		diverged, unverified []Range
	}{
		"an election":                 {change: func(w *tableWorld) { w.elect(1, 3) }},
		"a restore that lost nothing": {change: func(w *tableWorld) { w.elect(1000, 3) }},
		"a shorter restored log":      {change: func(w *tableWorld) { w.elect(1000, 1) }, diverged: lost},
		"a restored log that has grown": {unverified: lost, change: func(w *tableWorld) {
			w.elect(1000, 1)
			w.add(0, "x", "y")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			eachDestination(t, func(t *testing.T, w *tableWorld) {
				w.add(0, "a")
				w.add(0, "b", "c")
				w.exportWithoutEpochs()
				test.change(w)
				result := w.export()
				same(t, []any{result.Diverged, result.Unverified, result.Rows}, []any{test.diverged, test.unverified, int64(0)})
				same(t, w.export().Commits, 0)
				w.elect(2000, 0)
				w.add(0, "d", "e", "f", "g")
				same(t, w.export().Rows, int64(4))
			})
		})
	}
}

func TestALedgerKeepsItsVersionUntilItsLogDiverges(t *testing.T) {
	w := newTableWorld(t, 1)
	w.plain = true
	newest := func() string {
		plan, err := Ledger{Bucket: w.bucket}.Newest(t.Context())
		must(t, err)
		var fields map[string]json.RawMessage
		must(t, json.Unmarshal(w.files("")[planKey(plan.Number)], &fields))
		return strings.ReplaceAll(fmt.Sprintf("%s %s %s %s %s", fields["version"], fields["epochs"],
			string(fields["diverged"]), string(fields["generation"]), plan.name(plan.Ranges()[0])), plan.TopicID, "ID")
	}
	w.add(0, "a")
	w.elect(3, 1)
	w.add(0, "b")
	w.export()
	same(t, newest(), `1 {"ID":"0:0:0:3:1"}   ID-0-00000000000000000000-00000000000000000002`)
	w.elect(1003, 1)
	w.add(0, "c")
	w.export()
	same(t, newest(), `3 {"ID":"0:0:0:1003:1"} [{"partition":0,"from":1,"to":2}] 1 ID-0-g000001-00000000000000000001-00000000000000000002`)

	w.epochs = []epochStart{{}}
	if _, err := w.try(w.bucket); !errors.Is(err, ErrSuperseded) {
		t.Errorf("from the cluster before the restore: %v", err)
	}
}

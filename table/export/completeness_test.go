package export

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// timedWorld is a tableWorld with open transactions, whose exports have Watermarks.
type timedWorld struct {
	cluster
	open       map[int32][]int64 // the first offsets of the open transactions
	watermarks *Watermarks
	isCopy     bool
}

// inBothDestinations runs a test in fake time, for plain files and for a table.
func inBothDestinations(t *testing.T, test func(*testing.T, *timedWorld)) {
	for name, plain := range map[string]bool{"files": true, "table": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTimedWorld(t)
				w.plain = plain
				test(t, w)
			})
		})
	}
}

func newTimedWorld(t *testing.T) *timedWorld {
	w := &timedWorld{cluster: cluster{newTableWorld(t, 3)}, open: map[int32][]int64{}}
	w.request.Layout.Schema = SchemaInfer
	w.restart()
	return w
}

// restart forgets what the export process had in memory.
func (w *timedWorld) restart() {
	w.watermarks = &Watermarks{List: func(ctx context.Context) (map[int32]int64, error) {
		if w.isCopy {
			return nil, nil
		}
		return w.world.Ends(ctx)
	}}
}

// Ends returns the last stable offsets.
func (w *timedWorld) Ends(ctx context.Context) (map[int32]int64, error) {
	ends, err := w.world.Ends(ctx)
	for partition, offsets := range w.open {
		if len(offsets) > 0 {
			ends[partition] = offsets[0]
		}
	}
	return ends, err
}

func (w *timedWorld) Complete(ctx context.Context, _ *Plan, request *Request) error {
	ends, err := w.Ends(ctx)
	request.Wanted = w.wanted().Wanted
	for i := range request.Wanted {
		wanted := &request.Wanted[i]
		wanted.To, wanted.LogEnd = ends[wanted.Partition], ends[wanted.Partition]
	}
	return err
}

func (w *timedWorld) begin(partition int32) {
	w.open[partition] = append(w.open[partition], w.logs[partition].end)
	w.add(int(partition), `{"n":1}`)
}

// commit ends the oldest transaction of a partition.
func (w *timedWorld) commit(partition int32) { w.open[partition] = w.open[partition][1:] }

func (w *timedWorld) exporter(bucket objectstore.Bucket) *Export {
	e := w.process(bucket)
	e.Source, e.Watermarks = w, w.watermarks
	return e
}

// run lets a second pass, and exports.
func (w *timedWorld) run() Completeness {
	w.t.Helper()
	time.Sleep(time.Second)
	result, err := w.exporter(w.bucket).All(w.t.Context(), w, w.wanted())
	must(w.t, err)
	return result.Completeness
}

func (w *timedWorld) stored() Completeness {
	w.t.Helper()
	c, err := w.exporter(w.bucket).Completeness(w.t.Context())
	must(w.t, err)
	return c
}

func (w *timedWorld) commits() int {
	if w.plain {
		return len(w.files(".done"))
	}
	return len(w.table().Snapshots)
}

func TestOverlappingTransactionsDelayTheTimeButDoNotStallIt(t *testing.T) {
	inBothDestinations(t, func(t *testing.T, w *timedWorld) {
		w.add(0, `{"n":1}`)
		first := w.run().Through
		same(t, first, time.Now())
		w.begin(0)
		w.add(0, `{"n":2}`)
		same(t, w.run().Through, first)
		missed := time.Now()
		w.add(1, `{"n":3}`)
		same(t, w.run().Through, first)
		for range 3 {
			w.begin(0)
			w.commit(0)
			same(t, w.run().Through, missed)
			missed = time.Now()
		}
		w.commit(0)
		same(t, w.run().Through, time.Now())
		w.checkEachOnceAnywhere()
	})
}

func (w *timedWorld) places() []string {
	if w.plain {
		return w.exported()
	}
	return w.rows()
}

func (w *timedWorld) checkEachOnceAnywhere() {
	w.t.Helper()
	same(w.t, w.places(), slices.Sorted(slices.Values(w.written)))
}

func TestARunWaitsForOpenTransactionsUntilItsTimeout(t *testing.T) {
	inBothDestinations(t, func(t *testing.T, w *timedWorld) {
		w.add(0, `{"n":1}`)
		w.begin(0)
		w.watermarks.Timeout = 10 * time.Second
		started := time.Now()
		same(t, w.run().Through, time.Time{})
		same(t, time.Since(started), 11*time.Second)
		same(t, w.places(), []string{"0/0"})
		w.checkNoted("waiting up to 10s", true)

		started = time.Now()
		e := w.exporter(w.bucket)
		e.Note = func(string, ...any) { w.commit(0) } // once the run says that it waits
		result, err := e.All(t.Context(), w, w.wanted())
		must(t, err)
		same(t, result.Completeness.Through, started)
		same(t, time.Since(started), quietWait+stablePollInterval)
		w.checkEachOnceAnywhere()
	})
}

func TestEveryKindOfMisfitStopsTheTimeUntilItIsAccepted(t *testing.T) {
	for kind, cause := range map[columns.MisfitKind]func(*timedWorld){
		"":          func(w *timedWorld) { w.add(0, `{"n":"n/a"}`, `{"n":"n/a"}`) },
		deadLetter:  func(w *timedWorld) { w.add(0, "torn", "torn") },
		columns.Gap: func(w *timedWorld) { w.add(0, objects(3)...); w.logs[0].start = 6 },
		diverged:    func(w *timedWorld) { w.elect(1, 2) },
	} {
		t.Run(string(kind), func(t *testing.T) {
			inBothDestinations(t, func(t *testing.T, w *timedWorld) {
				w.add(0, objects(2)...)
				w.add(0, objects(2)...)
				before := w.run().Through
				cause(w)
				for _, limit := range []string{"", "", "1"} {
					w.request.Layout.MaxMisfits = limit
					got := w.run()
					_, flag := got.Reason()
					same(t, []any{got.Through, got.Misfits[0].Kind, flag}, []any{before, kind, "--max-misfits 2"})
					same(t, w.stored(), got)
					w.add(1, `{"n":1}`)
				}
				w.run()
				for _, limit := range []string{"2", ""} { // without new records, and remembered
					w.request.Layout.MaxMisfits = limit
					got := w.run()
					same(t, []any{got.Through, got.Incomplete, CountMisfits(got.Misfits)}, []any{time.Now(), false, int64(2)})
				}
			})
		})
	}
}

func TestAnIdleDestinationCommitsItsTimeAfterEachFullHour(t *testing.T) {
	inBothDestinations(t, func(t *testing.T, w *timedWorld) {
		w.add(0, `{"n":1}`)
		first := w.run().Through
		time.Sleep(59 * time.Minute)
		same(t, w.run().Through, time.Now())
		same(t, []any{w.stored().Through, w.commits()}, []any{first, 1})
		time.Sleep(time.Minute)
		second := w.run().Through
		w.run()
		same(t, []any{w.stored().Through, w.commits()}, []any{second, 2})
		w.add(1, `{"n":2}`)
		w.run()
		w.checkEachOnceAnywhere()
	})
}

func TestACopyOfATopicIsCompleteThroughNoTime(t *testing.T) {
	inBothDestinations(t, func(t *testing.T, w *timedWorld) {
		w.isCopy = true
		w.add(0, `{"n":1}`)
		same(t, w.run(), Completeness{})
	})
}

func TestTheTimeOfATableFollowsRepairsMaintenanceAndRollbacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTimedWorld(t)
		w.add(0, `{"n":1}`)
		first, snapshot := w.run().Through, w.table().Current()
		for range 8 {
			w.add(0, `{"n":1}`)
			same(t, w.run().Through, ThroughOf(w.table()))
		}
		if !slices.ContainsFunc(w.table().Snapshots, func(s *iceberg.Snapshot) bool {
			return s.Summary["operation"] == "replace" && s.Summary[keyThrough] != ""
		}) {
			t.Error("no merge has carried the time")
		}
		w.commitAsOther()
		same(t, w.stored().Through, time.Now())
		w.rollBack(snapshot)
		same(t, w.stored().Through, first)

		w.request.Layout.TypeChanges = TypesOther
		w.add(0, `{"n":1.5}`)
		same(t, w.run().Through, first)
		w.request.Layout.TypeChanges = TypesRewrite
		same(t, w.run(), Completeness{Through: time.Now(), Misfits: []columns.Misfit{}})
	})
}

func TestATableKeepsTheTimeOfItsIdleRunsWhenItBecomesIncomplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTimedWorld(t)
		e := w.exporter(w.bucket)
		var idle time.Time
		for _, values := range [][]string{{`{"n":1}`}, nil, {"torn"}} {
			time.Sleep(time.Minute)
			if values == nil {
				idle = time.Now()
			} else {
				w.add(0, values...)
			}
			_, err := e.All(t.Context(), w, w.wanted())
			must(t, err)
		}
		same(t, ThroughOf(w.table()), idle)
	})
}

func TestMisfitsThatDidNotFailAnEarlierReleaseCountAsAccepted(t *testing.T) {
	for name, next := range map[string]string{"a value": `{"n":"none"}`, "a dead letter": "torn"} {
		w := inferredTable(t, Layout{MaxMisfits: "0"}, `{"n":1}`)
		w.add(0, `{"n":"n/a"}`, `{"n":"n/a"}`)
		w.export()
		_, err := iceberg.WithProperties(t.Context(), catalogOf(w.bucket), w.table(), map[string]string{keyInherited: ""})
		must(t, err)
		incomplete := func(inherits bool) bool {
			e := w.process(w.bucket)
			e.Table.InheritsMisfits = inherits
			result, err := e.All(t.Context(), cluster{w}, w.wanted())
			must(t, err)
			return result.Completeness.Incomplete
		}
		got := []bool{incomplete(false), incomplete(true)}
		for _, value := range []string{`{"n":2}`, next, `{"n":3}`} {
			w.add(0, value)
			got = append(got, incomplete(true))
		}
		if want := []bool{true, false, false, true, true}; !slices.Equal(got, want) {
			t.Errorf("%s: the runs are incomplete: %v, want %v", name, got, want)
		}
	}
}

func TestACommitOfPlainFilesHasItsTimesAndAllMisfits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTimedWorld(t)
		w.plain, w.request.Layout.MaxMisfits = true, "5"
		for range 2 {
			w.add(0, `{"n":1}`, "torn")
			w.run()
		}
		var commit map[string]json.RawMessage
		must(t, json.Unmarshal(w.files(".done")[doneKey(2)], &commit))
		same(t, string(commit["complete_through"]), `"2000-01-01T00:00:02Z"`)
		same(t, string(commit["timestamps"]), `{"oldest_ms":0,"newest_ms":86400000}`)
		if misfits := string(commit["table_misfits"]); !strings.Contains(misfits, `"values":2,"fits":"","kind":"dead"`) {
			t.Error(misfits)
		}
	})
}

func TestAdviceNamesANewDestinationOnlyIfItGetsOtherColumns(t *testing.T) {
	infinity := []columns.Misfit{{Field: "at", Type: columns.Timestamp, Fits: columns.String, Values: 1}}
	for name, c := range map[string]struct {
		schema  string
		misfits []columns.Misfit
		advises bool
	}{
		"a value that its declared type cannot hold": {SchemaConnect, infinity, false},
		"an undeclared property":                     {SchemaRegistry, []columns.Misfit{{Field: "x", Values: 1}}, false},
		"too many fields":                            {SchemaInfer, []columns.Misfit{{Field: columns.OtherFields, Values: 1}}, false},
		"an inferred type":                           {SchemaInfer, infinity, true},
	} {
		lines := strings.Join(Layout{Schema: c.schema, TypeChanges: TypesRewrite}.Explain(c.misfits, true), "\n")
		if strings.Contains(lines, "a new") != c.advises {
			t.Errorf("%s: %s", name, lines)
		}
	}
}

// Runs die at a random request, or lose a response. Transactions overlap, hours pass, and a table is rolled back.
func TestEveryRecordThatWasCommittedBeforeTheTimeIsExported(t *testing.T) {
	for seed := range uint64(2) {
		inBothDestinations(t, func(t *testing.T, w *timedWorld) {
			random, committed, times := rand.New(rand.NewPCG(seed, 0)), map[string]time.Time{}, map[time.Time]bool{}
			check := func(reported time.Time) {
				through := slices.MaxFunc([]time.Time{reported, w.stored().Through}, time.Time.Compare)
				places := w.places()
				for place, at := range committed {
					if at.Before(through) && !slices.Contains(places, place) {
						t.Fatalf("seed %d: complete through %v without %s, which was committed at %v", seed, through, place, at)
					}
				}
				times[through] = true
			}
			for range 50 {
				switch p := random.Int32N(2); {
				case len(w.open[p]) > random.IntN(2):
					committed[fmt.Sprint(p, "/", w.open[p][0])] = time.Now()
					w.commit(p)
				case random.IntN(2) == 0:
					w.begin(p)
				default:
					committed[fmt.Sprint(p, "/", w.logs[p].end)] = time.Now()
					w.add(int(p), `{"n":1}`)
				}
				time.Sleep(time.Duration(1+random.IntN(20)) * time.Minute)
				check(w.runWithFault(random))
				if !w.plain && random.IntN(8) == 0 && len(w.keys("data/")) > 0 {
					if table := w.table(); table.Current() != nil && table.Parent(table.Current()) != nil {
						w.rollBack(table.Parent(table.Current()))
						check(time.Time{})
					}
				}
			}
			if len(times) < 10 {
				t.Errorf("seed %d: the time has had only %d values", seed, len(times))
			}
		})
	}
}

func (w *timedWorld) runWithFault(random *rand.Rand) (through time.Time) {
	n, dies := 1+random.IntN(200), random.IntN(2) == 0
	rules := []objectstoretest.Rule{{When: objectstoretest.Times(n, n, objectstoretest.Always()), Then: objectstoretest.LoseAnswer()}}
	if dies {
		rules = append(rules, objectstoretest.Rule{When: objectstoretest.Times(n, math.MaxInt, objectstoretest.Always()), Then: objectstoretest.Refuse()})
	}
	bucket := objectstoretest.NewFaulty(w.bucket, func(objectstoretest.Call, objectstoretest.Fault) {}, rules...)
	result, err := w.exporter(bucket).All(w.t.Context(), w, w.wanted())
	if err != nil && !errors.Is(err, objectstore.ErrUnavailable) {
		w.t.Fatal(err)
	}
	if err != nil && dies {
		w.restart()
	}
	return result.Completeness.Through
}

package export

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	"github.com/parquet-go/parquet-go"
	"pgregory.net/rapid"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/testing/golden"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/spill"
)

func same(t *testing.T, got, want any) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}

// If retention has passed its position, an export continues at the log start offset and reports the gap.
func TestDeletedOffsetsAreNamedOnceAndPassed(t *testing.T) {
	w := newWorld(t, 1)
	w.add(0, objects(2)...)
	w.export()
	w.add(0, objects(6)...)
	w.logs[0].start = 4 // between two runs
	w.begin()
	w.logs[0].start = 6 // during one
	same(t, w.export().Gaps, []Range{{From: 2, To: 4}, {From: 4, To: 6}})
	same(t, w.exported(), []string{"0/0", "0/1", "0/6", "0/7"})
	same(t, w.export(), Totals{})
}

// A compacted gap at the position is skipped.
//
// The position is an offset, not a row count.
func TestHolesAreNoGapsAndThePositionIsTheEndOfTheRange(t *testing.T) {
	w := newWorld(t, 2) // one stays empty
	for range 2 {
		w.logs[0].end += 5
		w.batch(0, record.PlainProducer(), func(b *record.Builder) {
			for _, delta := range []int32{2, 4, 8, 10} {
				b.AppendAt(delta, 0, nil, []byte("v"))
			}
		})
		w.logs[0].end++ // a marker
		if totals := w.export(); totals.Rows != 4 || totals.Files != 1 || len(totals.Gaps) != 0 {
			t.Errorf("%+v", totals)
		}
	}
	w.logs[0].end++
	same(t, w.export(), Totals{})
	same(t, w.reads.Load(), int64(3))
	w.checkEachOnce()
}

// Repeated headers, null and empty values, missing timestamps and LogAppendTime are preserved.
func TestRecordsComeOutAsTheyWentIn(t *testing.T) {
	for _, by := range []string{ByNothing, ByDay} {
		w := newWorld(t, 1)
		w.request.Layout.PartitionBy = by
		options := record.PlainProducer()
		options.Codec = record.LZ4
		w.batch(0, options, func(b *record.Builder) {
			b.Append(-2, []byte("k"), []byte("v"))
			b.Append(-1, nil, []byte{})
			b.Append(1234, []byte{}, nil, record.Header{Key: "h", Value: []byte("1")}, record.Header{Key: "h"}, record.Header{Value: []byte{}})
		})
		options.TimestampType = record.LogAppendTime
		w.batch(0, options, func(b *record.Builder) { b.Append(5, nil, nil) })
		w.batch(0, options, func(b *record.Builder) { b.Append(math.MaxInt64, nil, []byte{0xff}) })
		w.export()
		var got []string
		folders := map[string]int{}
		for key, file := range w.files(".parquet") {
			rows := make([]parquet.Row, 9)
			n, _ := parquet.NewGenericReader[any](bytes.NewReader(file)).ReadRows(rows)
			for _, row := range rows[:n] {
				var cells []string
				for _, value := range row {
					cells = append(cells, value.String())
				}
				got = append(got, strings.ReplaceAll(strings.Join(cells, "|"), "<null>", "∅"))
				folders[path.Dir(key)]++
			}
		}
		slices.Sort(got)
		same(t, got, []string{"k|v|events|0|0|-2000|0|∅|∅", "|∅|events|0|2|1234000|0|h|h||1|∅|", "∅||events|0|1|∅|0|∅|∅", "∅|∅|events|0|3|5000|1|∅|∅"})
		if by == ByDay {
			same(t, folders, map[string]int{"day=1969-12-31": 2, "day=1970-01-01": 2})
		}
		for _, file := range w.files(".jsonl") {
			_, rest, _ := strings.Cut(string(file), `"timestamp":`)
			same(t, rest, `9223372036854775807,"timestamp_type":"LogAppendTime","key":null,"value":"/w==","value_encoding":"base64","headers":[],"reason":"the timestamp is out of range for microseconds"}`+"\n")
		}
		w.checkEachOnce()
	}
}

func TestNewPartitionsAndATopicMadeAnewBeginAtTheirStart(t *testing.T) {
	w := newWorld(t, 1)
	w.add(0, objects(3)...)
	w.export()
	w.logs = append(w.logs, partitionLog{})
	w.add(1, objects(2)...)
	same(t, w.export().Rows, int64(2))
	old := w.logs
	w.logs = make([]partitionLog, 1)
	w.add(0, "a")
	_, err := w.try(w.bucket)
	rejected(t, err, "the log has lost records")
	w.request.TopicID[0]++
	same(t, w.export().Rows, int64(1))
	w.request.TopicID[0]--
	w.logs = old
	same(t, w.export().Rows, int64(0))
}

func TestSchemasThatTakeTurnsMakeOneFileAndBadValuesStopOnlyTheFirstRun(t *testing.T) {
	w := newWorld(t, 1)
	w.request.Layout.Schema = SchemaInfer
	w.add(0, "plain")
	_, err := w.try(w.bucket)
	rejected(t, err, "no sampled value is one")
	same(t, len(w.files("")), 0)
	w.add(0, slices.Concat(slices.Repeat([]string{`{"a":1}`, `{"b":1,"a":1}`}, 3000), []string{`{"middle":1}`}, objects(6000), []string{`{"last":1}`})...)
	_, plan := w.begin()
	for i, name := range []string{"a", "b", "middle", "n", "last", "other"} {
		same(t, plan.Columns[i].Name, name)
	}
	same(t, w.export().Files, 1)
	w.add(0, "plain")
	same(t, w.export(), Totals{Dead: 1, Timestamps: &Timestamps{}})
	w.checkEachOnce()
}

func TestSixteenPartitionsKeepSixteenJobsBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 16)
		var all sync.WaitGroup
		for i := range w.logs {
			w.add(i, "a")
			all.Add(1)
		}
		w.request.Jobs, w.onRead = 16, func() { all.Done(); all.Wait() }
		w.export()
		w.checkEachOnce()
	})
}

func TestTwoThousandDaysInTurnAreSortedInBoundedMemory(t *testing.T) {
	const days, each, memory = 2000, 10, 64 << 10
	e := newWorld(t, 0).exporter(nil)
	later := laterDays{spool: spill.File{FS: e.FS, Dir: e.Scratch}, memoryBytes: memory}
	for i := range int64(days * each) {
		must(t, later.add(&columns.Record{Offset: i, Timestamp: i % days * millisPerDay, Value: fmt.Appendf(nil, "%100d", i)}))
	}
	var ended, inDay int64
	must(t, later.drain(&columns.Record{}, func(r *columns.Record) error {
		if want := inDay*days + ended; r.Offset != want || string(r.Value) != fmt.Sprintf("%100d", want) {
			t.Fatalf("got %+v, want offset %d", r, want)
		}
		inDay++
		return nil
	}, func() error {
		same(t, inDay, int64(each))
		ended, inDay = ended+1, 0
		return nil
	}))
	if held := cap(later.memory) + cap(later.plain) + cap(later.packed); ended != days || held > 2*memory {
		t.Errorf("%d days in %d bytes", ended, held)
	}
}

func TestSplitsGoByBytesAndSmallPartitionsShareOne(t *testing.T) {
	splits, err := cut([][]Range{
		{sized(0, 0, 5, 10)}, {sized(1, 0, 10, 50), sized(1, 10, 20, 45), sized(1, 20, 1020, 200)}, {sized(2, 0, 9000, 20)},
	}, 100)
	must(t, err)
	same(t, splits, []Split{
		{0, 100, []Range{sized(1, 20, 520, 100)}}, {1, 100, []Range{sized(1, 520, 1020, 100)}}, {2, 95, []Range{sized(1, 0, 20, 95)}},
		{3, 30, []Range{sized(2, 0, 9000, 20), sized(0, 0, 5, 10)}},
	})
}

func TestRangesCoverTheirPartitionWithoutOverlap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var parts []Range
		var end, next int64
		for _, offsets := range rapid.SliceOfN(rapid.Int64Range(1, 1000), 1, 9).Draw(t, "offsets") {
			parts, end = append(parts, sized(0, end, end+offsets, rapid.Int64Range(0, 9000).Draw(t, "bytes"))), end+offsets
		}
		for _, r := range cutPartition(parts, rapid.Int64Range(1, 9000).Draw(t, "size")) {
			if r.From != next || r.To <= r.From {
				t.Fatalf("%v follows offset %d", r, next)
			}
			next = r.To
		}
		if next != end {
			t.Fatalf("they end at %d, not %d", next, end)
		}
	})
}

func TestTheLedgerOfVersionOne(t *testing.T) {
	const file = "testdata/ledger-v1.golden"
	w := busyWorld(t)
	_, plan := w.begin()
	r := plan.Ranges()[0]
	plan.ID = "01"
	totals := Totals{Rows: 1, Files: 2, Bytes: 3, Dead: 4, Gaps: []Range{sized(1, 2, 3, 0)}}
	got, err := json.MarshalIndent(map[string]any{
		planKey(1): plan, doneKey(1): totals, receiptKey(plan, r): receipt{Totals: totals, Sizes: map[string]int64{plan.fileKey(r, dayOf(0)): 3}},
	}, "", " ")
	must(t, err)
	golden.Check(t, file, string(got))

	var documents map[string]json.RawMessage
	must(t, json.Unmarshal(got, &documents))
	w = busyWorld(t)
	for key, document := range documents {
		must(t, Ledger{Bucket: w.bucket}.write(t.Context(), key, document))
	}
	w.add(1, `{"n":4}`)
	w.export()
	same(t, w.exported(), []string{"1/3"})
}

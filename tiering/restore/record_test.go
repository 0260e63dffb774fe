package restore

import (
	"bytes"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/verdict"
	"github.com/firnlog/firn/tiering/objectstore"
)

func TestTheRecordOfARestoreKeepsItsEncoding(t *testing.T) {
	old, successor, bucket := kafka.UUID{1}, kafka.UUID{2}, objectstore.NewMemory()
	want := &Record{
		Cluster: old.Hex(), Successor: successor.Hex(), Checkpoint: old.Hex() + "/meta/ckpt/root.ckpt",
		Point: &RecordedPoint{Generation: 3, Term: 4, Round: 5}, SkipBackup: true,
		Result: &Result{
			Verdict: verdict.Verdict{State: verdict.Behind, AgeMs: 2000, Lost: 3, Reasons: []verdict.Reason{
				{Kind: verdict.BackupInexact, State: verdict.Behind, Text: "Not exact.", Topics: []string{"t"}},
			}},
			PointAt: 1_700_000_000_000, Inexact: []RecordedInexact{{"t", 1, "why"}}, Uncovered: []string{"u"},
			Topics: map[string][]RecordedPartition{kafka.UUID{6}.Hex(): {{}, {
				CompleteUntil: 1_700_000_000_000, Lost: [][2]int64{{7, 10}}, HighWatermark: 10, ReportedAt: 1_700_000_002_000,
			}}},
		},
	}
	golden, err := os.ReadFile("testdata/record.golden")
	if err == nil {
		err = want.Write(t.Context(), bucket)
	}
	if err != nil {
		t.Fatal(err)
	}
	key := successor.Hex() + "/meta/restore/" + old.Hex() + ".json"
	stored := make([]byte, len(golden)+1)
	if n, _ := bucket.Get(t.Context(), key, 0, stored); !bytes.Equal(stored[:n], golden) {
		t.Errorf("the encoding has changed to %s", stored[:n])
	}
	if got, err := ReadRecord(t.Context(), bucket, old, successor); err != nil || !cmp.Equal(got, want) {
		t.Errorf("it reads back differently: %v\n%s", err, cmp.Diff(want, got))
	}
	for _, corrupt := range [][]byte{golden[:40], []byte("{}")} {
		err := bucket.Put(t.Context(), key, bytes.NewReader(corrupt), int64(len(corrupt)), objectstore.PutOptions{})
		if got, readErr := ReadRecord(t.Context(), bucket, old, successor); err != nil || readErr != nil || got != nil {
			t.Errorf("%q reads as %+v: %v, %v", corrupt, got, err, readErr)
		}
	}
}

func TestAddedTopicsKeepTheEarlierResult(t *testing.T) {
	earlier := &Result{
		Verdict: verdict.Verdict{Reasons: []verdict.Reason{{Kind: verdict.BackupDamaged, State: verdict.Damaged}}},
		Inexact: []RecordedInexact{{Topic: "a"}}, Topics: map[string][]RecordedPartition{"a": {{Lost: [][2]int64{{1, 2}}}}},
	}
	added := Plan{Topics: []Topic{{ID: kafka.TopicID{1}, Tiered: true, Partitions: []Partition{{Replaced: []Range{{3, 4}}}}}}}
	got := added.Result(added.Result(earlier)) // a resumed restore adds its result twice
	if got.Verdict.State != verdict.Damaged || len(got.Inexact) != 1 || len(got.Topics["a"]) != 1 ||
		!cmp.Equal(got.Topics[kafka.TopicID{1}.Hex()][0].Lost, [][2]int64{{3, 4}}) {
		t.Errorf("the result is %+v", got)
	}
}

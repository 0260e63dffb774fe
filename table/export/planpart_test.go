package export

import (
	"bytes"
	"context"
	"encoding/json"
	"math"
	"slices"
	"testing"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/tiering/objectstore"
)

// planBucket counts the bytes that are read, and calls before ahead of each request.
type planBucket struct {
	objectstore.Bucket
	bytes  int
	before func()
}

func (b *planBucket) Get(ctx context.Context, key string, position int64, dst []byte) (int, error) {
	b.bytes += len(dst)
	if b.before != nil {
		b.before()
	}
	return b.Bucket.Get(ctx, key, position, dst)
}

// largePlan returns a plan of 3 MB. One of its splits is larger than several blocks.
func largePlan(id string) *Plan {
	plan := &Plan{
		Version: Version, Number: 1, ID: id, To: `/lake/{"n":7,"bytes":`, Topic: "t", TopicID: "01",
		Columns: columns.Raw(columns.String, columns.String), Gaps: []Range{{From: 1, To: 2}},
		Next: map[string]map[int32]int64{"01": {0: math.MaxInt64}},
	}
	for n := range 40_000 {
		plan.Splits = append(plan.Splits, Split{N: n, Bytes: 9, Ranges: []Range{{From: int64(n), To: int64(n + 1), Bytes: 9}}})
	}
	plan.Splits[500].Ranges = slices.Repeat(plan.Splits[500].Ranges, 2000)
	return plan
}

func TestPlanPartIsReadWithoutTheOtherSplits(t *testing.T) {
	bucket := &planBucket{Bucket: objectstore.NewMemory()}
	if err := (Ledger{Bucket: bucket}).Begin(t.Context(), largePlan("a"), nil); err != nil {
		t.Fatal(err)
	}
	whole, err := Ledger{Bucket: bucket}.Plan(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	size, last := bucket.bytes, len(whole.Splits)-1
	for _, part := range []SplitRange{
		{0, 1}, {499, 502}, {501, 502}, {20_000, 20_100}, {last - 1, last}, {last - 5, math.MaxInt32}, {last + 1, last + 2},
	} {
		bucket.bytes = 0
		got, err := Ledger{Bucket: bucket, Part: &part}.Plan(t.Context(), 1)
		want := *whole
		want.Splits = slices.Concat(whole.Splits[min(part.From, last):min(part.To, last)], whole.Splits[last:])
		gotText, _ := json.Marshal(got)
		wantText, _ := json.Marshal(&want)
		if err != nil || !bytes.Equal(gotText, wantText) || got.SplitCount() != last+1 {
			t.Fatalf("%v: another plan was read, or %v", part, err)
		}
		if bucket.bytes > size/6 {
			t.Errorf("%v: read %d of %d bytes", part, bucket.bytes, size)
		}
	}
}

func TestPlanPartIsNotMixedWithAPlanThatReplacesIt(t *testing.T) {
	memory := objectstore.NewMemory()
	store := func(plan *Plan) {
		if err := (Ledger{Bucket: memory}).write(t.Context(), planKey(1), plan); err != nil {
			t.Fatal(err)
		}
	}
	store(largePlan("a"))
	bucket := &planBucket{Bucket: memory}
	bucket.before = func() {
		if bucket.bytes > planBlockBytes {
			bucket.before = nil
			store(largePlan("b"))
		}
	}
	if got, err := (Ledger{Bucket: bucket, Part: &SplitRange{9000, 9001}}).Plan(t.Context(), 1); err != nil || got.ID != "b" {
		t.Errorf("the newer plan was not read: %v", err)
	}
}

package removal

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/query/records"
)

func TestTightenedReturnsOnlyTheLimitsThatFall(t *testing.T) {
	before := map[string]string{cleanupPolicy: "delete", retentionMs: "5000", retentionBytes: "-1"}
	for _, test := range []struct {
		policy, ms, bytes string
		want              Limits
	}{
		{"delete", "9000", "-1", Limits{Unlimited, Unlimited}},
		{"compact, delete", "30", "-1", Limits{30, Unlimited}},
		{"delete", "-1", "100", Limits{Unlimited, 100}},
		{"compact", "30", "100", Limits{Unlimited, Unlimited}},
	} {
		after := map[string]string{cleanupPolicy: test.policy, retentionMs: test.ms, retentionBytes: test.bytes}
		if got := Tightened(before, after); got != test.want {
			t.Errorf("%v: %v, want %v", after, got, test.want)
		}
	}
}

func TestACountBySizeIsNeverZeroForAnUnknownSize(t *testing.T) {
	limits := Limits{Unlimited, 100}
	for size, want := range map[int64]string{
		100: "", 400: "would remove about 30 of 40 records", -1: "failed to count them: the size of partition 0",
	} {
		count := limits.Count(context.Background(), limits.Kept(), &Partition{
			Bounds: records.PartitionBounds{LogStart: 10, End: 50}, Size: size,
			FirstKept: func(func(int64) bool) (int64, error) { return 0, errors.New("not needed") },
		})
		got := strings.Join(count.Warnings("t", limits, true, "advice"), "; ")
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("with %d bytes: %q, want %q", size, got, want)
		}
	}
}

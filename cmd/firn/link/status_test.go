package link

import (
	"strings"
	"testing"

	"github.com/firnlog/firn/admin/view"
)

func TestStatusShowsEveryProblem(t *testing.T) {
	progress := view.LinkProgress{RecordsBehind: 900, SecondsBehind: 70, BytesPerSecond: 2048, SecondsLeft: 90}
	s := status{Links: []view.Link{{
		Name: "old", State: view.LinkStopped, Progress: progress, ThrottledMs: 250,
		Topics: []view.LinkTopic{
			{Topic: "a", State: view.LinkCopying, Partitions: 3, Progress: progress},
			{Topic: "b", State: view.LinkStopped, Reason: "source topic gone", Advice: "Delete it."},
		},
		Groups: []view.LinkGroup{
			{Group: "g\nh", Active: view.LinkGroupOnBoth},
			{Group: "job", WaitsFor: []string{"a"}, SecondsBehind: 40, HeldBy: []string{"a", "b"}},
		},
		Skipped:      []view.LinkSkipped{{Topic: "c", Reason: "in use"}},
		Transactions: make([]view.LinkTransaction, maxShown+2),
		Events: []view.LinkEvent{
			{Kind: view.LinkGap, Topic: "a", StartOffset: 5, EndOffset: 9},
			{Kind: view.LinkTruncated, Topic: "a", Partition: 1, StartOffset: 5, EndOffset: 6},
		},
	}}}
	var out strings.Builder
	s.WriteText(&out)
	for _, want := range []string{
		"1 of 2 topics stopped, 900 records behind, 2.0 KiB/s, about 1m30s left", "a copying 3 900 1m10s 2.0 KiB/s 1m30s", "by 250ms",
		"b is stopped: source topic gone Delete it.", `both sides: g\nh`, "c is not copied: in use", "and 2 more",
		"lacks offsets 5 to 8 of a-0", "dropped offset 5 of a-1",
		"job cannot start here yet: it waits for the copy of a", "repeat about 40s of input: their offsets wait for a, b",
	} {
		if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
			t.Errorf("%q is missing from\n%s", want, &out)
		}
	}
	if _, err := s.firstBehind(); err == nil {
		t.Error("--wait does not fail for a stopped topic")
	}
}

package history

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
)

func TestBillAddsStorageRequestsAndMinimumTimes(t *testing.T) {
	api := &API{Prices: &settings.Prices{GBMonth: 2, Writes: 1000, Reads: 500}}
	got := api.bill(3<<30, 730, []survey.Node{{StoreWrites: 1, StoreReads: 2}, {StoreWrites: 2, DeletedBytesBilled: 5 << 30}})
	want := &view.Bill{
		Bytes: 3 << 30, Writes: 3 * 730, Reads: 2 * 730, Storage: 6, Requests: 4 * 730, MinimumTime: 10, Total: 16 + 4*730,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestBillCoversTheTopicsAfterALongQuietTime(t *testing.T) {
	api := &API{Prices: &settings.Prices{GBMonth: 2, Writes: 1000}}
	const bytes, uploads = 3 << 30, 500 * 730
	if got, topics := api.bill(bytes, uploads, []survey.Node{{StoreWrites: 40}}), api.cost(bytes, uploads, 0); got.Total != topics {
		t.Errorf("the bill is %v, but the topics cost %v", got.Total, topics)
	}
}

func TestTheUploadsOfABackfillCountOnce(t *testing.T) {
	now := time.UnixMilli(day(30))
	for name, test := range map[string]struct {
		lastHour, segments int64
		age                time.Duration
		want               float64
	}{
		"a backfill into a new topic":    {500, 500, time.Minute, 500},
		"a backfill into a steady topic": {500, 500 + 2*24, 25 * time.Hour, 500 + 2*729},
		"a steady topic":                 {2, 2 * 25, 25 * time.Hour, 2 * 730},
		"a backfill on the previous day": {2, 5000, 25 * time.Hour, 2 * 730},
	} {
		remote := []command.Summary{{Segments: test.segments, FirstAppendedAt: now.Add(-test.age).UnixMilli()}}
		if got := projectUploads(test.lastHour, remote, now); got != test.want {
			t.Errorf("%s: %v uploads a month, want %v", name, got, test.want)
		}
	}
}

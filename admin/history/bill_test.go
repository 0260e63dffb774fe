package history

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/settings"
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

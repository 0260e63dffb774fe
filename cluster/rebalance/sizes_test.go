package rebalance

import (
	"encoding/json"
	"testing"

	"github.com/firnlog/firn/broker/replica"
)

func TestALogSizeKeepsItsReleasedEncoding(t *testing.T) {
	got, err := json.Marshal(sizeOf(replica.LogState{
		LogStartOffset: 1, LocalLogStartOffset: 2, LastStableOffset: 3, HighWatermark: 4, LogEndOffset: 5, Bytes: 6,
		UploadLagBytes: 7,
	}))
	if want := `{"b":6,"s":1,"l":2,"e":5}`; string(got) != want || err != nil {
		t.Errorf("%s, %v, want %s", got, err, want)
	}
}

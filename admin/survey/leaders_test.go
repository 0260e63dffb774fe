package survey

import (
	"encoding/json"
	"testing"

	"github.com/firnlog/firn/broker/replica"
)

func TestALeadersLogKeepsItsReleasedEncoding(t *testing.T) {
	got, err := json.Marshal(leaderLog(replica.LogState{
		LogStartOffset: 1, LocalLogStartOffset: 2, LastStableOffset: 3, HighWatermark: 4, LogEndOffset: 5, Bytes: 6,
		UploadLagBytes: 7,
	}))
	want := `{"Start":1,"LocalStart":2,"HighWatermark":4,"LastStableOffset":3,"End":5,"Bytes":6,"UploadLagBytes":7}`
	if string(got) != want || err != nil {
		t.Errorf("%s, %v, want %s", got, err, want)
	}
}

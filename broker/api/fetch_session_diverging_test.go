package api

import (
	"testing"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/internal/epochs"
)

// A follower that truncates to the leader's log end gets no records, so nothing else tells it the high watermark.
func TestAFetchSessionRepeatsTheHighWatermarkAfterADivergence(t *testing.T) {
	var session fetchSession
	var entry sessionEntry
	var result replica.FetchResult
	result.HighWatermark, result.Diverging = 5, &epochs.End{EndOffset: 5}
	session.changed(&entry, &result)
	result.Diverging = nil
	if !session.changed(&entry, &result) {
		t.Error("the response after the divergence omits the partition")
	}
	if session.changed(&entry, &result) {
		t.Error("the next response has the unchanged partition again")
	}
}

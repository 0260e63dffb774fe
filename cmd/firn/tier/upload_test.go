package tier

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/firnlog/firn/admin/view"
)

func TestUploadWaitsForLeadersAndSealsOnce(t *testing.T) {
	var reads, seals atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.Method == http.MethodPost {
			seals.Add(1)
			json.NewEncoder(w).Encode(view.Done{})
			return
		}
		if r.URL.Path == view.PathTopics+"/t" {
			json.NewEncoder(w).Encode(view.Topic{Partitions: make([]view.TopicPartition, 2)})
			return
		}
		partitions := []view.TierPartition{{Topic: "t"}, {Topic: "t", Partition: 1, HighWatermark: 5, LogEnd: 7}}
		switch reads.Add(1) {
		case 1:
			partitions = partitions[:1]
		case 2:
			partitions[1].HighWatermark = -1
		}
		json.NewEncoder(w).Encode(view.TierStatus{Partitions: partitions})
	}))
	defer server.Close()
	var out strings.Builder
	cmd := uploadCommand()
	cmd.SetOut(&out)
	cmd.SetArgs([]string{"t", "--timeout", "0", "--http", server.Listener.Addr().String()})
	if err := cmd.ExecuteContext(t.Context()); err != nil || seals.Load() != 1 || !strings.Contains(out.String(), "up to offset 7") {
		t.Errorf("error %v after %d seals, and the output:\n%s", err, seals.Load(), &out)
	}
}

// The previous leader has committed up to offset 9, but the new one knows that only up to 5.
func TestUploadWaitsForRecordsAboveNewLeadersHighWatermark(t *testing.T) {
	var reads atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch r.URL.Path {
		case view.PathTopics + "/t":
			json.NewEncoder(w).Encode(view.Topic{Partitions: make([]view.TopicPartition, 1)})
		case view.PathTier:
			p := view.TierPartition{Topic: "t", End: 5, HighWatermark: 5, LogEnd: 9}
			if reads.Add(1) > 1 {
				p.End, p.HighWatermark = 9, 9
			}
			json.NewEncoder(w).Encode(view.TierStatus{Partitions: []view.TierPartition{p}})
		default:
			json.NewEncoder(w).Encode(view.Done{})
		}
	}))
	defer server.Close()
	var out strings.Builder
	cmd := uploadCommand()
	cmd.SetOut(&out)
	cmd.SetArgs([]string{"t", "-f", "json", "--http", server.Listener.Addr().String()})
	if err := cmd.ExecuteContext(t.Context()); err != nil || !strings.Contains(out.String(), `"remote_end_offset": 9`) {
		t.Errorf("error %v, and the output:\n%s", err, &out)
	}
}

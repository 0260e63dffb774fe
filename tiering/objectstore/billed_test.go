package objectstore

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestRequestsAreAddedUpByPriceClass(t *testing.T) {
	metrics, err := NewMetrics(prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	for _, operation := range []Operation{OpPut, OpPutIfAbsent, OpList, OpGet, OpStat, OpDelete} {
		metrics.requests.WithLabelValues("b", string(operation)).Inc()
	}
	if writes, reads := metrics.Billed(); writes != 3 || reads != 2 {
		t.Errorf("of a folder: %g writes, %g reads", writes, reads)
	}
	for _, request := range []string{"upload_part", "head_object", "abort_upload", "delete_objects"} {
		metrics.http.WithLabelValues("b", request).Add(7)
	}
	if writes, reads := metrics.Billed(); writes != 7 || reads != 7 {
		t.Errorf("of a server: %g writes, %g reads", writes, reads)
	}
}

package admin

import (
	"net/http"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestNamesInMetricsNeedDescribeOnTheCluster(t *testing.T) {
	a := withRights()
	a.ClosedMetrics = false
	s, _ := serverWith(a)
	registry := s.options.Gatherer.(*prometheus.Registry)
	for name, labels := range map[string][]string{
		"lag_sum": {"consumergroup", "topic"}, "group_lag_seconds_max": {"sharegroup"}, "bytes": {"topic"},
		"size": {"topic", "partition"}, "tokens": {"user"}, "throttles": {"client_id"}, "connections": {"ip"},
	} {
		gauge := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name}, labels)
		registry.MustRegister(gauge)
		gauge.WithLabelValues([]string{"secret-a", "0"}[:len(labels)]...).Set(2)
		gauge.WithLabelValues([]string{"secret-b", "0"}[:len(labels)]...).Set(3)
		if name == "bytes" {
			gauge.WithLabelValues("").Set(7)
		}
	}
	totals := []string{`bytes{topic=""} 7`, `bytes{topic="*"} 7`, `lag_sum{consumergroup="*",topic="*"} 5`, `max{sharegroup="*"} 3`}
	for login, named := range map[[2]string]bool{
		{}: false, {"viewer", "wrong"}: false, {"reader", "reader's"}: false, {"viewer", "viewer's"}: true,
	} {
		got := callAs(s, "GET /metrics", login[0], login[1])
		page := got.Body.String()
		if got.Code != http.StatusOK || strings.Contains(page, "secret") != named {
			t.Errorf("as %q: %d\n%s", login, got.Code, page)
		}
		for _, total := range totals {
			if !named && !strings.Contains(page, total) {
				t.Errorf("as %q, %s is missing in\n%s", login, total, page)
			}
		}
	}
}

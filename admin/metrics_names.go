package admin

import (
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/security/access"
)

// serveMetrics serves /metrics, without the names of topics, groups and clients unless the caller may see them.
func (s *Server) serveMetrics(w http.ResponseWriter, r *http.Request) {
	gatherer := s.options.Gatherer
	if !s.showsNames(r) {
		gatherer = prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
			families, err := s.options.Gatherer.Gather()
			return withoutNames(families), err
		})
	}
	promhttp.HandlerFor(gatherer, promhttp.HandlerOpts{
		ErrorHandling: promhttp.ContinueOnError, // one failing collector must not hide the other metrics
		ErrorLog:      slog.NewLogLogger(s.options.Logger.Handler(), slog.LevelError),
	}).ServeHTTP(w, r)
}

// showsNames reports whether a request gets all series. Wrong credentials are audited but not rejected, so that the
// cluster stays monitored.
func (s *Server) showsNames(r *http.Request) bool {
	if a := &s.options.Access; !a.NeedsLogin() || a.OpenMetrics || a.ClosedMetrics {
		return true
	}
	if r.Header.Get("Authorization") == "" && s.secretOf(r) == "" && !hasCertificate(r) {
		return false
	}
	who, err := s.identify(r)
	return err == nil && s.caller(r, who).Need(access.Describe, acl.Cluster()) == nil
}

// withoutNames removes the series that name a topic, a group or a client. Where a total is meaningful, it takes their
// place under the name "*", so that dashboards and alerts still have data.
func withoutNames(families []*dto.MetricFamily) []*dto.MetricFamily {
	for _, family := range families {
		if family.GetName() == "firn_coordinator_partitions" { // names only Kafka's internal topics
			continue
		}
		total := totalOf(family)
		family.Metric = slices.DeleteFunc(family.Metric, hasName)
		if total != nil {
			family.Metric = append(family.Metric, total)
		}
	}
	return slices.DeleteFunc(families, func(family *dto.MetricFamily) bool { return len(family.Metric) == 0 })
}

func isName(label *dto.LabelPair) bool {
	return slices.Contains([]string{"topic", "consumergroup", "sharegroup", "user", "client_id", "ip"}, label.GetName())
}

func hasName(series *dto.Metric) bool {
	return slices.ContainsFunc(series.Label, func(l *dto.LabelPair) bool { return isName(l) && l.GetValue() != "" })
}

// totalOf returns the series that stands for a family's named series, or nil. Their only labels must be names.
func totalOf(family *dto.MetricFamily) *dto.Metric {
	first := slices.IndexFunc(family.Metric, hasName)
	if first < 0 {
		return nil
	}
	total := &dto.Metric{}
	for _, label := range family.Metric[first].Label {
		if !isName(label) {
			return nil
		}
		total.Label = append(total.Label, &dto.LabelPair{Name: label.Name, Value: new("*")})
	}
	// Unlike a sum of counters, the family's own total does not drop when a topic is deleted.
	if own := slices.IndexFunc(family.Metric, func(series *dto.Metric) bool { return !hasName(series) }); own >= 0 {
		total.Counter, total.Gauge = family.Metric[own].Counter, family.Metric[own].Gauge
		if total.Counter == nil && total.Gauge == nil {
			return nil
		}
		return total
	}
	name, value := family.GetName(), 0.0
	for _, series := range family.Metric {
		switch one := series.GetGauge(); {
		case one == nil:
			return nil
		case strings.HasSuffix(name, "_sum"), strings.HasSuffix(name, "_members"):
			value += one.GetValue()
		case strings.Contains(name, "_lag_seconds"):
			value = max(value, one.GetValue())
		default:
			return nil
		}
	}
	total.Gauge = &dto.Gauge{Value: &value}
	return total
}

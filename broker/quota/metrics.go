package quota

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/security/access"
)

// maxShown limits the number of meters that are exported as their own metric series, because clients can choose
// arbitrary ids.
const maxShown = 200

// Collector exports quota usage and throttling as metrics.
type Collector struct {
	quotas  *Quotas
	traffic *Traffic

	allThrottles, trafficBytes, trafficWait   *prometheus.Desc
	limit, tokens, used, throttles, throttled *prometheus.Desc
}

// NewCollector returns a collector for a broker's client quotas and traffic limits.
func NewCollector(quotas *Quotas, traffic *Traffic) *Collector {
	ofEntity := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, []string{"quota", "user", "client_id", "ip"}, nil)
	}
	return &Collector{
		quotas: quotas, traffic: traffic,
		allThrottles: prometheus.NewDesc("firn_quota_throttles_total",
			"Requests and connections that exceeded a quota.", []string{"quota"}, nil),
		trafficBytes: prometheus.NewDesc("firn_quota_traffic_bytes_total",
			"Bytes counted against a broker-wide limit.", []string{"limit"}, nil),
		trafficWait: prometheus.NewDesc("firn_quota_traffic_wait_seconds",
			"Time for which traffic under a broker-wide limit is throttled.", []string{"limit"}, nil),
		limit: ofEntity("firn_quota_entity_limit", "Bytes, seconds, partitions or connections allowed per second."),
		tokens: ofEntity("firn_quota_entity_tokens", "Remaining burst allowance. A negative value means that the quota "+
			"is exceeded."),
		used:      ofEntity("firn_quota_entity_used_total", "Bytes, seconds, partitions or connections used."),
		throttles: ofEntity("firn_quota_entity_throttles_total", "Requests and connections that exceeded the quota."),
		throttled: ofEntity("firn_quota_entity_throttle_seconds_total", "Total throttle time."),
	}
}

// Describe implements prometheus.Collector.
func (c *Collector) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{
		c.allThrottles, c.trafficBytes, c.trafficWait, c.limit, c.tokens, c.used, c.throttles, c.throttled,
	} {
		out <- desc
	}
}

// Collect implements prometheus.Collector.
func (c *Collector) Collect(out chan<- prometheus.Metric) {
	const counter, gauge = prometheus.CounterValue, prometheus.GaugeValue
	for key := access.ProducerByteRate; key <= access.ConnectionCreationRate; key++ {
		throttles := float64(c.quotas.totals[key].throttles.Load())
		out <- prometheus.MustNewConstMetric(c.allThrottles, counter, throttles, key.String())
	}
	for name, limit := range map[string]*Limit{
		"leader_replication": &c.traffic.Leader, "follower_replication": &c.traffic.Follower,
		"remote_fetch": &c.traffic.Remote,
	} {
		out <- prometheus.MustNewConstMetric(c.trafficBytes, counter, float64(limit.bytes.Load()), name)
		out <- prometheus.MustNewConstMetric(c.trafficWait, gauge, limit.Wait().Seconds(), name)
	}
	seen := map[[4]string]bool{}
	for _, m := range c.quotas.shown(time.Now()) {
		labels := [...]string{m.key.String(), label(m.entity.User), label(m.entity.ClientID), label(m.entity.IP)}
		if seen[labels] { // two series with the same labels would fail the whole scrape
			continue
		}
		seen[labels] = true
		out <- prometheus.MustNewConstMetric(c.limit, gauge, m.rate, labels[:]...)
		out <- prometheus.MustNewConstMetric(c.tokens, gauge, m.tokens, labels[:]...)
		out <- prometheus.MustNewConstMetric(c.used, counter, m.used, labels[:]...)
		out <- prometheus.MustNewConstMetric(c.throttles, counter, float64(m.throttles), labels[:]...)
		out <- prometheus.MustNewConstMetric(c.throttled, counter, m.throttled.Seconds(), labels[:]...)
	}
}

func label(name access.Name) string {
	if name.Kind == access.DefaultName {
		return "<others>"
	}
	return strings.ToValidUTF8(name.Text, "\uFFFD")
}

type shownMeter struct {
	meterID
	reading
}

// shown returns the meters to export: the most recently throttled first, then by usage relative to their quota.
func (q *Quotas) shown(now time.Time) []*shownMeter {
	q.mu.Lock()
	q.sweep(now)
	img, all := q.image, make([]*shownMeter, 0, len(q.meters))
	for id, m := range q.meters {
		all = append(all, &shownMeter{id, m.read(now)})
	}
	q.mu.Unlock()
	all = slices.DeleteFunc(all, func(m *shownMeter) bool {
		// The meter's own rate may be stale, because only a client's lookup updates it.
		m.rate = rateOf(m.key, img.Quota(m.source, m.key))
		return m.rate == 0
	})
	slices.SortFunc(all, func(a, b *shownMeter) int {
		return cmp.Or(b.throttledAt.Compare(a.throttledAt), cmp.Compare(b.used/b.rate, a.used/a.rate))
	})
	return all[:min(len(all), maxShown)]
}

package routes

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/admin/health"
	"github.com/firnlog/firn/admin/view"
)

type linkCollector struct {
	links func(context.Context) []view.Link

	state, groups, records, seconds, left, contact, retention, written, skipped *prometheus.Desc
}

// NewLinkCollector returns a collector of link metrics, which calls links on each scrape.
func NewLinkCollector(links func(context.Context) []view.Link) prometheus.Collector {
	gauge := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, append([]string{"link"}, labels...), nil)
	}
	return &linkCollector{
		links:   links,
		state:   gauge("firn_link_state", "Topics of the link in each state.", "state"),
		groups:  gauge("firn_link_groups", "Groups of the link, by where they are active.", "active"),
		records: gauge("firn_link_records_behind", "Offsets that the source is known to have and the copy lacks."),
		seconds: gauge("firn_link_seconds_behind", "Longest time since a partition last had all records of the source."),
		left:    gauge("firn_link_seconds_left", "Estimated time until the link has caught up."),
		contact: gauge("firn_link_last_contact_seconds", "Time since the source last responded."),
		retention: gauge("firn_link_retention_used_ratio",
			"Highest lag of a topic as a share of its retention.ms at the source."),
		written: gauge("firn_link_records_after_promotion", "Records written at the source to promoted topics."),
		skipped: gauge("firn_link_skipped_topics", "Topics of the source that match the link but are not copied."),
	}
}

// Describe implements prometheus.Collector.
func (c *linkCollector) Describe(descriptions chan<- *prometheus.Desc) {
	for _, description := range []*prometheus.Desc{
		c.state, c.groups, c.records, c.seconds, c.left, c.contact, c.retention, c.written, c.skipped,
	} {
		descriptions <- description
	}
}

// Collect implements prometheus.Collector. It omits metrics whose values are unknown.
func (c *linkCollector) Collect(metrics chan<- prometheus.Metric) {
	for _, link := range c.links(context.Background()) {
		gauge := func(description *prometheus.Desc, value float64, labels ...string) {
			if value >= 0 {
				labels = append([]string{link.Name}, labels...)
				metrics <- prometheus.MustNewConstMetric(description, prometheus.GaugeValue, value, labels...)
			}
		}
		topics, groups := map[string]float64{}, map[string]float64{}
		var retention, written float64
		for _, topic := range link.Topics {
			topics[topic.State]++
			retention, written = max(retention, health.RetentionUsed(&topic)), written+float64(topic.WrittenAtSource)
		}
		for _, state := range []string{
			view.LinkCopying, view.LinkFollowing, view.LinkPromoting, view.LinkOpen, view.LinkPaused, view.LinkWaiting,
			view.LinkStopped, view.LinkUnknown,
		} {
			gauge(c.state, topics[state], state)
		}
		if link.State == view.LinkUnknown {
			continue
		}
		for _, group := range link.Groups {
			groups[group.Active]++
		}
		for _, active := range []string{view.LinkGroupAtSource, view.LinkGroupHere, view.LinkGroupOnBoth} {
			gauge(c.groups, groups[active], active)
		}
		gauge(c.records, float64(link.Progress.RecordsBehind))
		gauge(c.seconds, float64(link.Progress.SecondsBehind))
		gauge(c.left, float64(link.Progress.SecondsLeft))
		gauge(c.retention, retention)
		gauge(c.written, written)
		gauge(c.skipped, float64(len(link.Skipped)))
		if link.ContactAt > 0 {
			gauge(c.contact, max(time.Since(time.UnixMilli(link.ContactAt)), 0).Seconds())
		}
	}
}

package routes

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/admin/view"
)

type attachmentCollector struct {
	api                                          *Attachments
	following, checkpoint, partitions, conflicts *prometheus.Desc
}

// Collector returns the metrics of the attachments.
func (a *Attachments) Collector() prometheus.Collector {
	gauge := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, []string{"source"}, nil)
	}
	return &attachmentCollector{
		api:        a,
		following:  gauge("firn_attach_following", "1 if the last poll of the source's bucket succeeded, otherwise 0."),
		checkpoint: gauge("firn_attach_checkpoint_timestamp_seconds", "Time of the source's checkpoint that is in use."),
		partitions: gauge("firn_attach_partitions", "Partitions that are attached from the source."),
		conflicts:  gauge("firn_attach_conflicting_topics", "Topics of the source whose name or id cannot be used here."),
	}
}

// Describe implements prometheus.Collector.
func (c *attachmentCollector) Describe(descriptions chan<- *prometheus.Desc) {
	for _, description := range []*prometheus.Desc{c.following, c.checkpoint, c.partitions, c.conflicts} {
		descriptions <- description
	}
}

// Collect implements prometheus.Collector.
func (c *attachmentCollector) Collect(metrics chan<- prometheus.Metric) {
	seen := map[string]bool{} // avoid duplicate series: all pending attachments have the same, empty cluster id
	for _, a := range c.api.Describe(context.Background(), func(string) bool { return true }) {
		if seen[a.Cluster] {
			continue
		}
		seen[a.Cluster] = true
		gauge := func(description *prometheus.Desc, value float64) {
			metrics <- prometheus.MustNewConstMetric(description, prometheus.GaugeValue, value, a.Cluster)
		}
		var following, conflicts float64
		if a.State == view.AttachmentFollowing {
			following = 1
		}
		for _, topic := range a.Skipped {
			if topic.Conflict {
				conflicts++
			}
		}
		gauge(c.following, following)
		gauge(c.checkpoint, float64(a.CheckpointAt)/1000)
		if a.State != view.AttachmentUnknown {
			gauge(c.partitions, float64(a.Partitions))
			gauge(c.conflicts, conflicts)
		}
	}
}

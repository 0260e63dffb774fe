package health

import (
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/settings"
)

// hiddenOnDisk reports deleted records that still take disk space, while that space is short or uploads are stuck. It
// comes after the checks that find those causes.
func (j *judge) hiddenOnDisk() {
	if !slices.ContainsFunc(j.findings, func(f view.HealthFinding) bool {
		return f.Check == "bucket_silent" || f.Check == "uploads_behind" || strings.HasPrefix(f.Check, "disk_")
	}) {
		return
	}
	s := &subject{}
	for topic := range j.Image.Topics() {
		for _, partition := range topic.Partitions {
			if tier := partition.Tier; tier != nil && tier.ShownStart() > tier.End && !settings.IsHeld(topic.Configs) {
				s.count++
				s.topics.add(topic.Name, j.sight.Topic)
			}
		}
	}
	j.find("hidden_on_disk", view.Warning, s,
		"Deleted records of "+s.of("partition")+" stay on disk until they are uploaded, so that the deletion can be undone.",
		"`firn undo drop TOPIC` frees the space now, and the records are gone for good.")
}

package health

import (
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/settings"
)

// lastUploadLate is how long after a topic's deletion an unfinished upload of its last records is reported.
const lastUploadLate = 5 * time.Minute

// disksAtRisk reports whether the findings so far suggest that the disks may fill up, for example because uploads are
// stuck.
func (j *judge) disksAtRisk() bool {
	return slices.ContainsFunc(j.findings, func(f view.HealthFinding) bool {
		return f.Check == "bucket_silent" || f.Check == "uploads_behind" || f.Check == "nodes_disk_full" ||
			strings.HasPrefix(f.Check, "disks_")
	})
}

// hiddenOnDisk reports hidden records that stay on disk because they are not uploaded yet. It does so only if
// disksAtRisk is true.
func (j *judge) hiddenOnDisk() {
	if !j.disksAtRisk() {
		return
	}
	s := &subject{}
	for topic := range j.Image.Topics() {
		for _, partition := range topic.Partitions {
			if tier := partition.Tier; tier != nil && tier.VisibleStart() > tier.End && !settings.IsHeld(topic.Configs) {
				s.count++
				s.topics.add(topic.Name, j.sight.Topic)
			}
		}
	}
	j.find("hidden_on_disk", view.Warning, s,
		"Deleted records of "+s.of("partition")+" stay on disk until they are uploaded, so that the deletion can be undone.",
		"`firn undo drop TOPIC` frees the space now, and the records are gone for good.")
}

// lastUploads reports deleted topics whose last records are still only on the disks.
func (j *judge) lastUploads() {
	s, atRisk := &subject{}, j.disksAtRisk()
	for deleted := range j.Image.DeletedTopics() {
		if !atRisk && j.Now.Sub(time.UnixMilli(deleted.DeletedAt)) < lastUploadLate {
			continue
		}
		for i, upload := range deleted.Uploads {
			if upload.Done {
				continue
			}
			s.count++
			s.topics.add(deleted.Topic.Name, j.sight.Topic)
			for _, broker := range deleted.Topic.Partitions[i].ISR {
				s.addBroker(broker)
			}
		}
	}
	j.find("deleted_topic_on_disk", view.Warning, s,
		"The last records of "+s.of("deleted partition")+" are not uploaded yet. They stay on the disks that still have "+
			"them, and an undo would lack them.",
		"`firn undo list` names the brokers that have them: check that one of those runs and reaches the object store. "+
			"`firn undo drop "+s.topics.first("TOPIC")+"` gives up a deleted topic and frees the space.")
}

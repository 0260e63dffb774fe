package health

import (
	"cmp"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/buildinfo"
)

func (j *judge) attachments() {
	skipped := &subject{}
	for _, a := range j.Attachments {
		source, one := sanitized(cmp.Or(a.Cluster, a.URL)), &subject{count: 1}
		switch a.State {
		case view.AttachmentFailing:
			j.find("attachment_failing", view.Warning, one,
				"The topics of the source "+source+" cannot be updated"+because(a.Reason)+".",
				"Check the object store, and the credentials of all nodes. `firn tier status` shows the age of the checkpoint "+
					"in use.")
		case view.AttachmentOutdated:
			j.find("attachment_upgrade_needed", view.Warning, one,
				"The source "+source+" writes a newer format than release "+buildinfo.Release+
					" reads, so its topics get no new records.",
				"Upgrade the nodes of this cluster to the source's release.")
		}
		for _, topic := range a.Skipped {
			if !topic.Conflict {
				continue
			}
			skipped.count++
			if skipped.topics.add(topic.Topic, j.sight.Topic) {
				skipped.example.Reason = cmp.Or(skipped.example.Reason, topic.Reason)
			}
		}
	}
	j.find("attachment_topics_skipped", view.Warning, skipped,
		"The source's "+skipped.topics.text("topic")+" {is|are} not attached"+because(skipped.example.Reason)+".",
		"`firn tier status` shows each reason. If a name is in use, delete the local topic, or attach the cluster again "+
			"with `--prefix`.")
}

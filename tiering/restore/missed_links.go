package restore

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// linkStates returns the link state of each topic in a newer checkpoint, or nil for a topic without a link. A deleted
// copy whose last upload has aborted transactions is stopped, as after an undo: the source does not have these markers.
func linkStates(read *checkpoint.Checkpoint) map[kafka.TopicID]*image.TopicLink {
	linked, states := read.Links.ByTopic(), map[kafka.TopicID]*image.TopicLink{}
	for i := range read.Topics {
		states[read.Topics[i].ID] = linked[read.Topics[i].ID]
	}
	for i := range read.Deleted {
		deleted := &read.Deleted[i]
		link := linked[deleted.Topic.ID].Unsealed()
		aborted := slices.ContainsFunc(deleted.Uploads, func(u image.LastUpload) bool { return u.Aborted > 0 })
		if aborted && link != nil && link.State != image.LinkOpen && link.State != image.LinkEnding {
			link.State, link.Reason = image.LinkStopped, image.StopDiverged
		}
		states[deleted.Topic.ID] = link
	}
	return states
}

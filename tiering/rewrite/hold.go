package rewrite

import (
	"github.com/firnlog/firn/metastore/image"
)

// isHeld reports whether the sink belongs to a compaction, and this broker's metadata shows a legal hold on the topic.
func (s *Sink) isHeld() bool {
	img := s.log.options.Metadata.Image()
	topic, _ := img.TopicInfoByID(s.log.tp.ID)
	return s.compacts && img.Forbids(topic, image.RemoveRecords)
}

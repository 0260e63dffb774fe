package rewrite

import (
	"context"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// isHeld reports whether the sink belongs to a compaction, and this broker's metadata shows a legal hold on the topic.
func (s *Sink) isHeld() bool {
	img := s.log.options.Metadata.Image()
	topic, _ := img.TopicInfoByID(s.log.tp.ID)
	return s.compacts && img.Forbids(topic, image.RemoveRecords)
}

// guardHold keeps a compaction from committing under a legal hold that began during its upload. From feature level 9,
// it sets cmd.Compacted so that the metadata state machine makes the check. At lower levels it checks here, which
// misses only a hold that is committed between this check and cmd.
func (s *Sink) guardHold(ctx context.Context, cmd *command.ReplaceRange) error {
	if !s.compacts {
		return nil
	}
	metadata := s.log.options.Metadata
	if cmd.Compacted = metadata.Image().Supports(feature.CompactionHoldCheck); cmd.Compacted {
		return nil
	}
	if err := metadata.WaitReady(ctx); err != nil {
		return err
	}
	if s.isHeld() {
		return storage.ErrSegmentsChanged
	}
	return nil
}

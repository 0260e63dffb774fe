package rewrite

import (
	"context"
	"slices"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/image"
)

// guardErasure returns storage.ErrSegmentsChanged if the topic has an erasure and one of the sink's old segments has
// been removed from the log, unless the sink is the erasure's own. The sink may then hold erased records, and must not
// upload them: an erasure searches for unreferenced objects one grace period after its last replacement, and would miss
// a later upload. guardErasure is called after each reservation or renewal of the upload id, when the metadata is up to
// date.
func (s *Sink) guardErasure(ctx context.Context) error {
	l := s.log
	ofTopic := func(e *image.Erasure) bool { return e.TopicID == l.tp.ID }
	if s.command != nil || !slices.ContainsFunc(l.options.Metadata.Image().Erasures, ofTopic) {
		return nil // an erasure's own rewrite is safe: a leader runs one erasure at a time
	}
	ctx, cancel := watchdog.WithTimeout(ctx, lookTimeout)
	defer cancel()
	tree, err := l.options.Manifests.Get(ctx, l.tp)
	if err != nil {
		return err
	}
	left := s.old
	for entry, err := range tree.ScanSegments(ctx, max(s.firstBase, tree.Start), s.endBase) {
		if err != nil {
			return err
		}
		if len(left) == 0 || entry.UploadID != left[0].UploadID {
			return storage.ErrSegmentsChanged
		}
		left = left[1:]
	}
	if len(left) > 0 {
		return storage.ErrSegmentsChanged
	}
	return nil
}

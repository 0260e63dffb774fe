package compaction

import (
	"errors"
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
)

// The pass knows nothing of the transactions beyond its range: keys from there must not supersede any.
func TestAPassEndsAtASegmentThatHasGrown(t *testing.T) {
	log := logOf(record.None, 20, 10, 10, 20)
	log.segments[0].EndOffset, log.segments[1].BaseOffset, log.stable = 10, 10, 10
	_, err := clean(t.Context(), log, newWorkspace(1000*slotBytes, 0.9), passOptions{})
	if !errors.Is(err, storage.ErrSegmentsChanged) || log.replaced != 0 {
		t.Errorf("%v, with %d segments replaced", err, log.replaced)
	}
}

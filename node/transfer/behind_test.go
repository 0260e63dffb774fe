package transfer

import (
	"strings"
	"testing"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// The node has long moved, and has since deleted objects that its old directory still has.
func TestACopyIntoAStoreThatTheNodeHasUsedSinceIsRejected(t *testing.T) {
	w := newWorld(t)
	w.fill()
	w.put(w.store, checkpoint.KeyOf(cluster, command.CheckpointID{Index: 10}), 50)
	w.put(w.far, checkpoint.KeyOf(cluster, command.CheckpointID{Index: 11}), 50)
	report, err := w.copy(t.Context(), silent)
	if err == nil || !strings.Contains(err.Error(), "newer checkpoint") || report.Copied > 0 {
		t.Errorf("%+v: %v", report, err)
	}
}

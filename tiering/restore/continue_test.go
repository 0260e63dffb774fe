package restore_test

import (
	"testing"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/restore"
)

// The checkpoint is of term 1, and the survivor's log has ten more entries.
func TestACheckpointOfALaterTermIsNewerThanALongerLog(t *testing.T) {
	c := newCluster(t)
	c.topic("events", 1, true)
	c.checkpoint()
	c.image = c.image.With(func(next *image.Image) { next.Index += 10 })
	ids, err := checkpoint.ListIDs(t.Context(), c.bucket, old)
	must(t, err)
	for name, test := range map[string]struct {
		term     uint64
		recorded []command.CheckpointID
		newer    bool
	}{
		"an earlier term":                       {0, nil, true},
		"the same term":                         {1, nil, false},
		"a later term":                          {2, nil, false},
		"an earlier term, with that checkpoint": {0, ids, false},
	} {
		found, err := restore.Continue(t.Context(), c.bucket, withoutDeletions{c}, test.term, test.recorded, nil)
		must(t, err)
		if found.Newer != test.newer || found.Outdated != test.newer {
			t.Errorf("a survivor of %s: newer %v, outdated %v", name, found.Newer, found.Outdated)
		}
	}
}

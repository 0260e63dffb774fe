//go:build integration

package cleaner

import (
	"testing"
	"time"

	"github.com/firnlog/firn/integration/testbed"
)

// The follower never compacts, as when local retention is quicker than its cleaner.
func TestTombstoneIsRemovedAfterAFollowerHasDeletedItsLocalCopy(t *testing.T) {
	testbed.WithFastTier(t, map[string]string{
		"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", "delete.retention.ms": "1000",
	}, func(c *testbed.Cluster) {
		c.Stop(2)
		c.Member(2).Settings = append(c.Member(2).Settings, "log.cleaner.enable=false")
		c.Begin(2)
		c.WaitUntil("both replicas are in sync", func() bool { return len(c.Partition("t").ISR) == 2 })
		c.Produce(c.Client(), testbed.Keyed("gone=1"), testbed.Keyed("gone="), testbed.Keyed("kept=1"))
		c.Within(2*time.Minute, "the tombstone is removed", func() bool { return len(c.CommittedRecords("t")) == 1 })
		c.ExpectCommittedWords("after the compaction", "kept=1")
	})
}

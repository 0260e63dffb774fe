//go:build integration

package backup

import (
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
)

// No checkpoint knows the records, which were removed before their upload. The point has their end.
func TestOffsetGapBeginsAtTheEndOfThePoint(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1, "firn.undo.ms=0")
		c.Sleep(aPoint)
		c.ProduceBatches("t", 0, 0, 60)
		c.Must(c.DeleteBelow(60))
		c.Sleep(3 * aPoint)
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{OffsetGap: 10}))
		if next := c.ProduceBatches("t", 0, 60, 1)[0].Offset; next < 60 {
			c.Errorf("a new record has the offset %d, which is below the restore point", next)
		}
	})
}

// The checkpoint still lists a segment. It was removed since, together with newer records that were never uploaded.
func TestOffsetGapFollowsARemovalBeyondTheSegments(t *testing.T) {
	inCluster(t, 1, []string{"firn.tier.checkpoint.interval.ms=60000"}, func(c *testbed.Cluster) {
		create(c, "t", 1, "firn.undo.ms=0", "firn.remote.roll.ms=50000")
		write(c, c.Client(), "t", 0, "a b")
		c.Sleep(3 * time.Minute)
		testbed.ExpectEqual(c.T, "segments", len(c.Segments()), 1)
		write(c, c.Client(), "t", 0, "c d e")
		c.Must(c.DeleteBelow(5))
		c.Sleep(3 * aPoint)
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{OffsetGap: 1}))
		write(c, c.Client(), "t", 0, "f")
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "f")
		if offset := c.EndOf("t", 0) - 1; offset < 5 {
			c.Errorf("a new record has the offset %d, which is below the restore point", offset)
		}
	})
}

//go:build integration

package backup

import (
	"fmt"
	"testing"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
)

// The converted segments come after the missing one, which was the newest.
func TestRestoreNamesAMissingSegmentBeforeTheConvertedOnes(t *testing.T) {
	inCluster(t, 1, []string{"firn.tier.checkpoint.interval.ms=2000"}, func(c *testbed.Cluster) {
		create(c, "t", 1, "internal.segment.bytes=20000")
		c.ProduceBatches("t", 0, 0, 250)
		c.Sleep(3 * aPoint)
		loseAllDisks(c)
		missing := c.Segments()
		c.Must(c.Bucket.Delete(c.Ctx(), missing...))
		c.RejectsRestore(1, firn.RestoreOptions{}, "--allow-damaged")
		report := c.Restore(1, firn.RestoreOptions{AllowDamaged: true})
		testbed.ExpectWords(c.T, fmt.Sprint(inexact(c, report)), "t-0: some of its remote segments are missing")
		testbed.ExpectWords(c.T, fmt.Sprint(report.Topics[0].Partitions[0].Damaged), missing[0])
	})
}

// No checkpoint lists the segments, and the backup no longer has their first records.
func TestRestoreOfOneTopicRejectsAMissingSegmentOfAnother(t *testing.T) {
	inCluster(t, 1, []string{"firn.tier.checkpoint.interval.ms=600000"}, func(c *testbed.Cluster) {
		create(c, "first", 1)
		create(c, "t", 1, "internal.segment.bytes=20000")
		c.ProduceBatches("t", 0, 0, 250)
		c.Sleep(3 * aPoint)
		c.ProduceBatches("t", 0, 250, 250)
		c.Sleep(3 * aPoint)
		loseAllDisks(c)
		c.Must(c.Bucket.Delete(c.Ctx(), c.Segments()...))
		c.RejectsRestore(1, firn.RestoreOptions{Topics: []string{"first"}}, "the backup of t-0")
		c.Restore(1, firn.RestoreOptions{Topics: []string{"first"}, AllowDamaged: true})
	})
}

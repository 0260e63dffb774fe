//go:build integration

package backup

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
)

// keepNewest deletes the checkpoints or restore points that a restore could go back to.
func keepNewest(c *testbed.Cluster, part string) {
	keys := slices.DeleteFunc(c.Objects(""), func(key string) bool { return !strings.Contains(key, part) })
	c.Must(c.Bucket.Delete(c.Ctx(), keys[:len(keys)-1]...))
}

// The converted segments come after the missing one, which was the newest.
func TestRestoreNamesAMissingSegmentBeforeTheConvertedOnes(t *testing.T) {
	inCluster(t, 1, []string{"firn.tier.checkpoint.interval.ms=2000"}, func(c *testbed.Cluster) {
		create(c, "t", 1, "internal.segment.bytes=20000")
		c.ProduceBatches("t", 0, 0, 250)
		c.Sleep(3 * aPoint)
		loseAllDisks(c)
		missing := c.Segments()
		c.Must(c.Bucket.Delete(c.Ctx(), missing...))
		earlier := c.Restore(1, firn.RestoreOptions{DryRun: true}) // an earlier checkpoint does not need the segment
		expectExact(c, earlier)
		testbed.ExpectEqual(c.T, "end", earlier.Topics[0].Partitions[0].End, 250)
		keepNewest(c, ".ckpt")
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
		keepNewest(c, "/backup/points/")
		c.Must(c.Bucket.Delete(c.Ctx(), c.Segments()...))
		c.RejectsRestore(1, firn.RestoreOptions{Topics: []string{"first"}}, "t-0 lacks the offsets")
		c.Restore(1, firn.RestoreOptions{Topics: []string{"first"}, AllowDamaged: true})
	})
}

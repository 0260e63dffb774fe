//go:build integration

package integration

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
)

// loseOldestSegment deletes an object that neither a restore nor the ownership check reads.
func loseOldestSegment(c *testbed.Cluster) string {
	upload(c, "b=2")
	c.Sleep(2 * time.Minute)
	lost := c.Segments()[0]
	testbed.Must(c.T, c.Bucket.Delete(c.Ctx(), lost))
	return lost
}

func TestDryRunReportsAnOlderSegmentThatIsMissing(t *testing.T) {
	withOwner(t, testbed.NewestLevel, func(c *testbed.Cluster) {
		lost := loseOldestSegment(c)
		report := c.Restore(4, firn.RestoreOptions{DryRun: true})
		p := report.Topics[0].Partitions[0]
		if !slices.EqualFunc(p.Damaged, []string{lost}, strings.Contains) || p.CompleteUntil+report.CompleteUntil != "" {
			c.Errorf("without %s: %+v", lost, report)
		}
	})
}

func TestVerificationFollowsARestoreOrANewURL(t *testing.T) {
	for name, change := range map[string]func(*testbed.Cluster){
		"restore": func(c *testbed.Cluster) {
			c.Wipe(4)
			c.Restore(4, firn.RestoreOptions{})
		},
		"new URL": func(c *testbed.Cluster) {
			c.Members[4].Settings = append(c.Members[4].Settings, "firn.object.store=file:///copy")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withOwner(t, testbed.NewestLevel, func(c *testbed.Cluster) {
				restart := func(between func(*testbed.Cluster)) view.RestorePreview {
					c.Stop(4)
					between(c)
					c.Begin(4)
					c.Sleep(5 * time.Second)
					return testbed.GetJSON[view.RestorePreview](c, 4, view.PathRestore)
				}
				loseOldestSegment(c)
				testbed.ExpectEqual(c.T, "verified after a restart", restart(func(*testbed.Cluster) {}).VerifiedAt, -1)
				preview := restart(change)
				if preview.VerifiedAt <= 0 || preview.Damaged != 1 || preview.Topics[0].Damaged != 1 {
					c.Errorf("%+v", preview)
				}
				if findings := c.Findings(4); !strings.Contains(findings, "objects_damaged") {
					c.Errorf("health reports %s", findings)
				}
				testbed.ExpectEqual(c.T, "verified once", restart(func(*testbed.Cluster) {}).VerifiedAt, preview.VerifiedAt)
			})
		})
	}
}

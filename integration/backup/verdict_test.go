//go:build integration

package backup

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/verdict"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// expectState checks that everything that shows the verdict on the cluster and on its first topic has the same state,
// and the same reason for it. It returns the number of lost offsets by source.
func expectState(c *testbed.Cluster, state, reason string) (lost map[string]int64) {
	c.Helper()
	id := c.Controller()
	tier, health := testbed.GetJSON[view.TierStatus](c, id, view.PathTier), testbed.GetJSON[view.Health](c, id, view.PathHealth)
	history := testbed.GetJSON[view.History](c, id, view.PathHistory)
	preview := testbed.GetJSON[view.RestorePreview](c, id, view.PathRestore)
	report := c.Restore(4, firn.RestoreOptions{DryRun: true})
	dryRun := &view.Risk{State: report.State, Lost: report.LostOffsets}
	for _, one := range report.Reasons {
		dryRun.Reasons = append(dryRun.Reasons, view.RiskReason(one))
	}
	lost = map[string]int64{"the preview's topic": preview.Topics[0].Lost}
	for where, risk := range map[string]*view.Risk{
		"the tier status": tier.Risk, "health": health.Risk, "the history": history.Risk, "the preview": preview.Risk,
		"the dry run": dryRun,
	} {
		found := slices.ContainsFunc(risk.Reasons, func(r view.RiskReason) bool { return r.Kind == reason })
		lost[where] = risk.Lost
		if risk.State != state || found != (reason != "") {
			c.Errorf("%s is %s for %+v, want %s for %q", where, risk.State, risk.Reasons, state, reason)
		}
	}
	testbed.ExpectEqual(c.T, "states of the topic",
		[]string{tier.Partitions[0].State, history.Topics[0].State, preview.Topics[0].State}, []string{state, state, state})
	if (health.Status == view.OK) != (state == verdict.Whole) {
		c.Errorf("while the state is %s, health is %s: %+v", state, health.Status, health.Findings)
	}
	_, metrics := c.Get(id, "/metrics")
	for _, one := range verdict.States() {
		if value := counterIn(c, metrics, fmt.Sprintf("firn_restore_state{state=%q}", one)); (value == 1) != (one == state) {
			c.Errorf("while the state is %s, the metric for %s is %v", state, one, value)
		}
	}
	return lost
}

func expectLost(c *testbed.Cluster, lost map[string]int64, want int64) {
	c.Helper()
	for where, offsets := range lost {
		testbed.ExpectEqual(c.T, "lost offsets in "+where, offsets, want)
	}
}

// trim deletes the records of t-0 before an offset.
func trim(c *testbed.Cluster, before int64) {
	c.Helper()
	c.Must(testbed.Try(c.Admin().DeleteRecords(c.Ctx(), testbed.At("t", 0, before))).OrFail(c.T).Error())
}

const quickCheckpoints = "firn.tier.checkpoint.interval.ms=10000"

func TestVerdictIsBehindWhileTheBackupFails(t *testing.T) {
	inCluster(t, 1, []string{quickCheckpoints}, func(c *testbed.Cluster) {
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a b")
		c.Sleep(30 * time.Second)
		expectLost(c, expectState(c, verdict.Whole, ""), 0)
		onAllNodes(c, refuseBackup())
		write(c, c.Client(), "t", 0, "c")
		c.Sleep(70 * time.Second)
		write(c, c.Client(), "t", 0, "d e")
		c.Sleep(30 * time.Second)
		expectLost(c, expectState(c, verdict.Behind, verdict.BackupBehind), 3)
		onAllNodes(c)
		c.Sleep(time.Minute)
		expectLost(c, expectState(c, verdict.Whole, ""), 0)
	})
}

func TestVerdictIsDamagedWithoutAnOldSegment(t *testing.T) {
	inCluster(t, 1, []string{quickCheckpoints}, func(c *testbed.Cluster) {
		create(c, "t", 1, "firn.remote.roll.ms=1000", "local.retention.ms=1")
		for _, word := range []string{"a", "b"} {
			write(c, c.Client(), "t", 0, word)
			c.Sleep(6 * time.Minute)
		}
		c.Must(c.Bucket.Delete(c.Ctx(), c.Segments()[0]))
		verify(c, 1, "listing")
		lost := expectState(c, verdict.Damaged, verdict.ObjectsDamaged)
		testbed.ExpectEqual(c.T, "lost", []int64{lost["the dry run"], lost["the preview's topic"]}, []int64{1, 1})
	})
}

func TestVerdictIsUnknownWithoutALeader(t *testing.T) {
	inCluster(t, 3, []string{quickCheckpoints}, func(c *testbed.Cluster) {
		leader := c.Others(c.Controller())[0]
		c.CreateOn([]int{leader}, "t", map[string]string{"remote.storage.enable": "true", "min.insync.replicas": "1"})
		write(c, c.Client(), "t", 0, "a")
		c.Sleep(aPoint)
		c.Stop(leader)
		c.CreateOn(c.Running(), "u", map[string]string{"remote.storage.enable": "true"})
		write(c, c.Client(), "u", 0, "a") // an idle cluster takes no restore point that would tell the dry run
		c.Sleep(90 * time.Second)
		expectState(c, verdict.Unknown, verdict.PartitionsUnchecked)
	})
}

func TestVerdictCountsRecordsThatAwaitTheirUploadUnlessTheyAreDeleted(t *testing.T) {
	for _, undo := range []string{"firn.undo.ms=0", "firn.undo.ms=3600000"} {
		t.Run(undo, func(t *testing.T) {
			inCluster(t, 1, []string{quickCheckpoints, "firn.backup.interval.ms=0"}, func(c *testbed.Cluster) {
				create(c, "t", 1, undo)
				write(c, c.Client(), "t", 0, "a b c d e")
				for _, start := range []int64{0, 2, 5} {
					trim(c, start)
					c.Sleep(30 * time.Second)
					expectLost(c, expectState(c, verdict.Whole, ""), 5-start)
				}
				expectRisk(c, "without records", 0, 0)
			})
		})
	}
}

func TestHealthWarnsOfDeniedDeletions(t *testing.T) {
	inCluster(t, 1, []string{quickCheckpoints, "firn.tier.gc.grace.ms=10000"}, func(c *testbed.Cluster) {
		create(c, "t", 1, "firn.remote.roll.ms=1000", "firn.undo.ms=0")
		write(c, c.Client(), "t", 0, "a b")
		c.Sleep(time.Minute)
		onAllNodes(c, objectstoretest.Rule{When: objectstoretest.On(objectstore.OpDelete), Then: objectstoretest.Refuse()})
		trim(c, 2)
		c.Sleep(time.Minute)
		c.ExpectHealth(1)
		c.Sleep(10 * time.Minute)
		testbed.ExpectWords(c.T, c.ExpectHealth(1, "deletions_failing"), "injected: refused")
		testbed.ExpectEqual(c.T, "state", testbed.GetJSON[view.Health](c, 1, view.PathHealth).Risk.State, verdict.Whole)
		onAllNodes(c)
		c.Sleep(6 * time.Minute)
		c.ExpectHealth(1)
	})
}

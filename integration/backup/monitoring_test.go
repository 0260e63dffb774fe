//go:build integration

package backup

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
)

// gauge returns the largest value of a metric's series over the running nodes, or NaN if all are.
func gauge(c *testbed.Cluster, name string) float64 {
	c.Helper()
	largest := math.NaN()
	for _, id := range c.Running() {
		_, text := c.Get(id, "/metrics")
		for line := range strings.Lines(text) {
			if !strings.HasPrefix(line, name) {
				continue
			}
			value := testbed.Try(strconv.ParseFloat(strings.Fields(line)[1], 64)).OrFail(c.T)
			if math.IsNaN(largest) || value > largest {
				largest = value
			}
		}
	}
	return largest
}

// expectRisk checks the figure wherever it is shown.
func expectRisk(c *testbed.Cluster, when string, least, most time.Duration) *view.Risk {
	c.Helper()
	id := c.Running()[0]
	risk := testbed.GetJSON[view.TierStatus](c, id, view.PathTier).Risk
	for where, ms := range map[string]float64{
		"the tier status": float64(risk.AgeMs),
		"health":          float64(testbed.GetJSON[view.Health](c, id, view.PathHealth).Risk.AgeMs),
		"the console":     float64(testbed.GetJSON[view.History](c, id, view.PathHistory).Risk.AgeMs),
		"the metric":      1000 * gauge(c, "firn_tier_at_risk_age_seconds"),
	} {
		if math.IsNaN(ms) || ms < float64(least.Milliseconds()) || ms > float64(most.Milliseconds()) {
			c.Errorf("%s, %s has %v ms at risk, want %v to %v: %s", when, where, ms, least, most, risk.Summary)
		}
	}
	return risk
}

//suite:compat
func TestRiskIsTheTimeSinceTheLastPoint(t *testing.T) {
	onOneAndThree(t, nil, func(c *testbed.Cluster) {
		create(c, "t", 2)
		client := c.Client()
		write(c, client, "t", 1, "old")
		c.Sleep(10 * time.Minute)
		if b := expectRisk(c, "while idle", 0, 0).Backup; !b.Enabled || b.Objects != 1 || b.Bytes == 0 {
			c.Errorf("the backup is %+v", b)
		}
		onAllNodes(c, refuseBackup())
		write(c, client, "t", 1, "new")
		c.Sleep(40 * time.Second)
		expectRisk(c, "without points", 40*time.Second, 40*time.Second+aPoint)
		partitions := testbed.GetJSON[view.TierStatus](c, 1, view.PathTier).Partitions
		topic := testbed.GetJSON[view.TopicHistory](c, 1, view.PathHistory+"/t").Summary
		if *partitions[0].AtRiskMs != 0 || *partitions[1].AtRiskMs < 40_000 || topic.AtRiskMs < 40_000 {
			c.Errorf("the partitions have %d and %d ms at risk, and the topic %d",
				*partitions[0].AtRiskMs, *partitions[1].AtRiskMs, topic.AtRiskMs)
		}
		c.ExpectHealth(1)
		c.Sleep(25 * time.Second)
		testbed.ExpectWords(c.T, c.Findings(1), "warning backup_behind", "no complete restore point for 6", "injected: refused")
		if age := gauge(c, "firn_backup_complete_age_seconds"); math.Abs(age-68) > 4 || math.IsNaN(age) {
			c.Errorf("the last complete round is %v seconds old", age)
		}
		onAllNodes(c)
		c.Sleep(time.Minute)
		expectRisk(c, "with points again", 0, 0)
		c.ExpectHealth(1)
	})
}

func TestRiskCountsCommittedOffsets(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		c.CommitOffsets("g", "t", 0)
		c.Sleep(10 * time.Minute)
		onAllNodes(c, refuseBackup())
		c.CommitOffsets("g", "t", 1)
		c.Sleep(20 * time.Second)
		risk := expectRisk(c, "after a commit", 20*time.Second, 20*time.Second+aPoint)
		testbed.ExpectWords(c.T, risk.Summary, "__consumer_offsets")
	})
}

func TestRiskIsTheUploadLagWithoutTheBackup(t *testing.T) {
	for name, topic := range map[string][]string{"it is off": nil, "it leaves the topic out": {"remote.log.copy.disable=true"}} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 1, nil, func(c *testbed.Cluster) {
				if topic == nil {
					c.SetForAll("firn.backup.interval.ms", "0")
				}
				create(c, "plain", 1, "remote.storage.enable=false")
				write(c, c.Client(), "plain", 0, "older")
				c.Sleep(time.Minute)
				create(c, "t", 1, topic...)
				expectRisk(c, "with only untiered records", 0, 0)
				write(c, c.Client(), "t", 0, "a")
				c.Sleep(10 * time.Minute)
				risk := expectRisk(c, "with an active segment", 10*time.Minute, 10*time.Minute+time.Second)
				if risk.Untiered != 1 || risk.Uncovered != len(topic) || risk.Backup.Enabled != (topic != nil) {
					c.Errorf("the risk is %+v", risk)
				}
			})
		})
	}
}

//suite:compat
func TestRiskDoesNotJumpWithANewLeader(t *testing.T) {
	inCluster(t, 3, nil, func(c *testbed.Cluster) {
		others := c.Others(c.Controller())
		c.CreateOn(append(others, c.Controller()), "t", map[string]string{"remote.storage.enable": "true"})
		write(c, c.Client(), "t", 0, "old")
		c.Sleep(20 * time.Minute)
		onAllNodes(c, refuseBackup()) // no point gets the new leader epoch
		c.Stop(others[0])
		c.Sleep(time.Second)
		expectRisk(c, "after the election", 0, 0)
		write(c, c.Client(), "t", 0, "new")
		expectRisk(c, "after a write", time.Second, 30*time.Second)
	})
}

func TestRiskIsUnknownForWhatWasNotChecked(t *testing.T) {
	inCluster(t, 3, nil, func(c *testbed.Cluster) {
		controller := c.Controller()
		leader := c.Others(controller)[0]
		c.CreateOn([]int{leader}, "t", map[string]string{"remote.storage.enable": "true", "min.insync.replicas": "1"})
		c.Sleep(aPoint)
		expectRisk(c, "at first", 0, 0)
		c.Cut(leader)
		for _, when := range []string{"silent", "fenced"} {
			status := testbed.GetJSON[view.TierStatus](c, controller, view.PathTier)
			if status.Risk.AgeMs != -1 || status.Risk.Unchecked != 1 || *status.Partitions[0].AtRiskMs != -1 {
				c.Errorf("with a %s leader, the risk is %+v", when, status.Risk)
			}
			c.Sleep(30 * time.Second)
		}
		_, metrics := c.Get(controller, "/metrics")
		testbed.ExpectWords(c.T, metrics, "firn_tier_at_risk_unchecked_partitions 1\n",
			`firn_tier_at_risk_age_seconds{backup="true"} NaN`)
		c.Heal()
	})
}

func TestHealthWarnsOfVersionsThatCannotBeDeleted(t *testing.T) {
	settings := []string{"firn.backup.interval.ms=5000", "firn.tier.gc.grace.ms=30000"}
	testbed.InCluster(t, 1, 1, settings, func(c *testbed.Cluster) {
		bucket := objectstore.NewVersionedMemory()
		bucket.SetLocked(true)
		c.Bucket = bucket
		c.Begin(1)
		create(c, "t", 1)
		for range 2 {
			write(c, c.Client(), "t", 0, "a")
			c.Sleep(2 * time.Minute)
		}
		testbed.ExpectWords(c.T, c.Findings(1), "warning backup_versions_kept")
	})
}

func TestHealthSuggestsTheBackupUntilItIsSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := testbed.NewWorld(t)
		locked := objectstore.NewVersionedMemory()
		locked.SetLocked(true) // so that the backup is off by default
		h := w.NewHost("n1", locked, "firn.object.store="+testbed.SharedStore)
		h.Start()
		for _, step := range []struct {
			change kadm.AlterConfig
			want   bool
		}{
			{kadm.AlterConfig{Op: kadm.DeleteConfig}, true}, {kadm.AlterConfig{Value: new("0")}, false},
			{kadm.AlterConfig{Value: new("5000")}, false},
		} {
			step.change.Name = "firn.backup.interval.ms"
			w.Must(testbed.Try(h.Admin().AlterBrokerConfigs(w.Ctx(), []kadm.AlterConfig{step.change})).OrFail(t)[0].Err)
			if found := fmt.Sprint(h.Inspect().Health(w.Ctx()).Findings); strings.Contains(found, "backup_off") != step.want {
				t.Errorf("after %+v, health finds %s", step.change, found)
			}
		}
	})
}

func TestPreviewShowsTheRestoreWithTheBackup(t *testing.T) {
	inCluster(t, 3, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		client := c.Client()
		c.CommitOffsets("g", "t", 0)
		for i := range int64(2) { // the second point changes no metadata
			write(c, client, "t", 0, "a b")
			c.CommitOffsets("g", "t", i+1)
			c.Sleep(aPoint)
			testbed.ExpectEqual(c.T, "lost", testbed.GetJSON[view.RestorePreview](c, 1, view.PathRestore).Lost, 0)
		}
		onAllNodes(c, refuseBackup())
		write(c, client, "t", 0, "c")
		c.CommitOffsets("g", "t", 5)
		preview := testbed.GetJSON[view.RestorePreview](c, 1, view.PathRestore+"?quick=true")
		if topic := preview.Topics[0]; preview.Estimated || topic.Offsets != 4 || topic.Lost != 1 || topic.Bytes == 0 {
			c.Errorf("the preview is %+v", preview)
		}
		testbed.ExpectEqual(c.T, "groups", preview.Groups, []view.RestoreGroup{{Group: "g", Topic: "t", Committed: 5, Restored: 2}})
		loseAllDisks(c)
		report := c.Restore(1, firn.RestoreOptions{DryRun: true})
		if at := time.UnixMilli(preview.Point.At).UTC().Format(time.RFC3339); at != report.Backup.PointAt || !preview.Point.Exact {
			c.Errorf("the preview has the point %+v, and the restore that of %s", preview.Point, report.Backup.PointAt)
		}
	})
}

func TestPreviewNamesThePartitionsThatDifferFromThePoint(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1, "internal.segment.bytes=20000")
		c.Sleep(aPoint)
		onAllNodes(c, refuseBackup())
		c.ProduceBatches("t", 0, 0, 500)
		c.Sleep(70 * time.Second)
		point := testbed.GetJSON[view.RestorePreview](c, 1, view.PathRestore).Point
		if point.Exact || !strings.Contains(fmt.Sprint(point.Inexact), "t 0 its uploads have overtaken") {
			c.Errorf("the point is %+v", point)
		}
	})
}

func TestPreviewIsEstimatedIfTheOffsetsAreInManyObjects(t *testing.T) {
	inCluster(t, 1, []string{"firn.backup.interval.ms=1000"}, func(c *testbed.Cluster) {
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a b")
		for i := range int64(160) {
			c.CommitOffsets("g", "t", i%2)
			c.Sleep(1100 * time.Millisecond)
		}
		checked := testbed.GetJSON[view.RestorePreview](c, 1, view.PathRestore)
		quick := testbed.GetJSON[view.RestorePreview](c, 1, view.PathRestore+"?quick=true")
		if checked.Estimated || !quick.Estimated || quick.Lost != 0 || quick.Topics[0].Offsets != 2 {
			c.Errorf("the check is %+v, and the estimate %+v", checked, quick)
		}
		testbed.ExpectEqual(c.T, "point", quick.Point, checked.Point)
	})
}

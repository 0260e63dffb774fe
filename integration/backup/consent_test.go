//go:build integration

package backup

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/verdict"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// A checkpoint that is written ahead of its interval repeats the committed offsets of the one before.
func TestOldOffsetsOfAnEarlyCheckpointNeedNoConsent(t *testing.T) {
	inCluster(t, 1, []string{"firn.tier.checkpoint.interval.ms=600000"}, func(c *testbed.Cluster) {
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a b")
		c.CommitOffsets("g", "t", 1)
		c.Sleep(11 * time.Minute)
		c.CommitOffsets("g", "t", 2)
		c.Sleep(3 * time.Minute)
		c.Configure(1, "t", "firn.hold=true")
		c.Sleep(aPoint)
		loseAllDisks(c)
		testbed.ExpectEqual(c.T, "state", restore(c, firn.RestoreOptions{}).State, verdict.Whole)
		c.ExpectOffset("g", "t", 2)
	})
}

// The bucket keeps the old restore point, as does a copy that ignores deletions.
func TestPointOfABackupThatAFileHasDisabledNeedsConsent(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1, "firn.remote.roll.ms=1000")
		write(c, c.Client(), "t", 0, "a b c")
		c.CommitOffsets("g", "t", 1)
		c.Sleep(time.Minute)
		c.Settings = append(c.Settings, intervalSetting+"=0")
		c.Restart(1)
		onAllNodes(c, objectstoretest.Rule{When: objectstoretest.On(objectstore.OpDelete), Then: objectstoretest.Refuse()})
		c.Sleep(3 * time.Minute)
		c.CommitOffsets("g", "t", 3)
		c.Sleep(3 * time.Minute)
		loseAllDisks(c)
		testbed.ExpectWords(c.T, refusal(c, firn.RestoreOptions{}), "behind later writes", "--skip-backup: loses no offset")
		restore(c, firn.RestoreOptions{SkipBackup: true})
		c.ExpectOffset("g", "t", 3)
	})
}

// unlistedSegments fails the listing with which a restore checks a partition's segments, but not the one that looks for
// segments from the offset 1 on.
type unlistedSegments struct{ objectstore.Bucket }

func (b unlistedSegments) List(ctx context.Context, prefix, after string, visit func(objectstore.ObjectInfo) error,
) error {
	if strings.Contains(prefix, "/seg/") && strings.Trim(strings.TrimPrefix(after, prefix), "0") == "" {
		return errors.New("access denied")
	}
	return b.Bucket.List(ctx, prefix, after, visit)
}

func TestUncheckedPartitionIsNotExact(t *testing.T) {
	inCluster(t, 1, []string{quickCheckpoints}, func(c *testbed.Cluster) {
		create(c, "t", 1, "firn.remote.roll.ms=1000")
		write(c, c.Client(), "t", 0, "a b c")
		c.Sleep(time.Minute)
		cfg, deps := c.NewHost("spare", c.Bucket).Setup()
		deps.Bucket = unlistedSegments{c.Bucket}
		report := testbed.Try(firn.Restore(c.Ctx(), cfg, deps, firn.RestoreOptions{DryRun: true})).OrFail(c.T)
		testbed.ExpectEqual(c.T, "state", report.State, verdict.Unknown)
		testbed.ExpectEqual(c.T, "inexact", inexact(c, report), []string{"t-0: its remote segments could not be checked"})
	})
}

func TestUncheckedRestoreNeedsConsentAndIsNotWhole(t *testing.T) {
	inCluster(t, 1, []string{quickCheckpoints}, func(c *testbed.Cluster) {
		create(c, "t", 1, "firn.remote.roll.ms=1000")
		write(c, c.Client(), "t", 0, "a b c")
		c.Sleep(time.Minute)
		write(c, c.Client(), "t", 0, "d")
		c.Sleep(aPoint)
		loseAllDisks(c)
		testbed.ExpectWords(c.T, refusal(c, firn.RestoreOptions{SkipCheck: true}), "t-0: the check was skipped")
		report := restore(c, firn.RestoreOptions{SkipCheck: true, AllowDamaged: true})
		testbed.ExpectEqual(c.T, "state", report.State, verdict.Unknown)
		testbed.ExpectEqual(c.T, "objects checked", report.ObjectsChecked, false)
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b c d")
	})
}

// The only whole state precedes the lost segment. The later records of the other topic are only in the backup.
func TestOneLostSegmentNeedNotCostTheBackupOfOtherTopics(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		create(c, "other", 1)
		write(c, c.Client(), "t", 0, "a b c")
		c.Sleep(aPoint)
		uploadNow(c, "x")
		c.Sleep(2 * time.Minute)
		write(c, c.Client(), "other", 0, "y z")
		c.Sleep(aPoint)
		loseAllDisks(c)
		c.Must(c.Bucket.Delete(c.Ctx(), c.Segments()...))
		text := refusal(c, firn.RestoreOptions{})
		restore(c, firn.RestoreOptions{AllowDamaged: true})
		testbed.ExpectEqual(c.T, "records", committed(c, "other", 0), "x y z")
		testbed.ExpectWords(c.T, text, "are missing or corrupt", "\n  --at 2000-")
	})
}

func TestGoingBackShowsRecordsThatWereDeletedAfterThePoint(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1, "firn.undo.ms=3600000")
		write(c, c.Client(), "t", 0, "a b c")
		c.Sleep(aPoint)
		before := time.Now()
		c.Sleep(time.Second)
		trim(c, 2)
		c.Sleep(2 * time.Minute)
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{At: before}))
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b c")
	})
}

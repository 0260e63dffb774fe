//go:build integration

package backup

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	offline "github.com/firnlog/firn/node/restore"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/owner"
)

// drill starts to restore a running cluster on a spare machine, and interrupts that after a time.
func drill(c *testbed.Cluster, patience time.Duration, rule objectstoretest.Rule) <-chan error {
	cfg, deps := c.NewHost("spare", c.Bucket).Setup()
	deps.Bucket = objectstoretest.NewFaulty(c.Bucket, nil, rule)
	ended := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(c.T.Context(), patience)
		defer cancel()
		_, err := firn.Restore(ctx, cfg, deps, firn.RestoreOptions{Force: true, Drill: new(false)})
		ended <- err
	}()
	return ended
}

func takeBack(c *testbed.Cluster, cluster kafka.UUID, rules ...objectstoretest.Rule) error {
	successor, err := checkpoint.Owner(c.Ctx(), c.Bucket, cluster)
	if err == nil {
		cfg, deps := c.Members[1].Setup()
		deps.Bucket = objectstoretest.NewFaulty(c.Bucket, nil, rules...)
		_, err = offline.Adopt(c.Ctx(), cfg, deps, offline.AdoptOptions{TakeBack: successor, Execute: true})
	}
	return err
}

func abandoned(c *testbed.Cluster) int {
	return len(slices.DeleteFunc(c.Objects(""), func(key string) bool { return !strings.HasSuffix(key, ".abandoned") }))
}

func TestTakeBackGivesUpWhatTheRestoreHasConverted(t *testing.T) {
	for name, test := range map[string]struct {
		delay, patience time.Duration // of the upload of topic u, and of the restore
		err             error
		converted       int
	}{
		"finished":      {time.Millisecond, time.Hour, nil, 2},
		"interrupted":   {time.Hour, 20 * time.Second, context.DeadlineExceeded, 1},
		"still running": {40 * time.Second, time.Hour, checkpoint.ErrTakenBack, 2},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 1, nil, func(c *testbed.Cluster) {
				cluster := c.ClusterID()
				create(c, "t", 1, "internal.segment.bytes=20000")
				create(c, "u", 1)
				c.ProduceBatches("t", 0, 0, 300)
				write(c, c.Client(), "u", 0, "a")
				c.CommitOffsets("g", "u", 1)
				c.Sleep(time.Minute)
				own := len(c.Segments())
				ended := drill(c, test.patience, objectstoretest.Rule{
					When: objectstoretest.And(testbed.SegmentPuts(), objectstoretest.KeyContains(c.PrefixOf("u"))),
					Then: objectstoretest.Delay(test.delay),
				})
				c.Sleep(30 * time.Second)
				c.Must(takeBack(c, cluster))
				if err := <-ended; !errors.Is(err, test.err) {
					c.Fatalf("the restore ends with %v, want %v", err, test.err)
				}
				if own == 0 || len(c.Segments())-own != test.converted || abandoned(c) != test.converted {
					c.Errorf("the cluster had %d segments, and the bucket now has %q", own, c.Objects(cluster.Hex()))
				}

				c.Sleep(2 * time.Minute)
				c.ProduceBatches("t", 0, 300, 10)
				write(c, c.Client(), "u", 0, "b")
				c.CommitOffsets("g", "u", 2)
				c.Sleep(aPoint)
				sent := c.ReadAll("t", 0)
				loseAllDisks(c)
				expectExact(c, restore(c, firn.RestoreOptions{}))
				testbed.ExpectSame(c.T, c.ReadAll("t", 0), sent)
				testbed.ExpectEqual(c.T, "records", committed(c, "u", 0), "a b")
				c.ExpectOffset("g", "u", 2)
			})
		})
	}
}

// If that record stayed, every later restore would use its restore point instead of the newest.
func TestTakeBackOutlastsARestoreThatIsRecordingItsPoint(t *testing.T) {
	delay := func(op objectstore.Operation, key string, by time.Duration) objectstoretest.Rule {
		return objectstoretest.Rule{
			When: objectstoretest.And(objectstoretest.On(op), objectstoretest.KeyContains(key)), Then: objectstoretest.Delay(by),
		}
	}
	for name, claimStays := range map[string]time.Duration{"finished": time.Millisecond, "running": 8 * time.Second} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 1, nil, func(c *testbed.Cluster) {
				create(c, "t", 1)
				write(c, c.Client(), "t", 0, "a")
				c.Sleep(aPoint)
				ended := drill(c, time.Hour, delay(objectstore.OpPut, "/backup/restored", 8*time.Second))
				c.Sleep(5 * time.Second)
				c.Must(takeBack(c, c.ClusterID(), delay(objectstore.OpDelete, "/claim", claimStays)))
				if err := <-ended; !errors.Is(err, checkpoint.ErrTakenBack) {
					c.Errorf("the restore ends with %v", err)
				}
				c.Sleep(2 * time.Minute)
				write(c, c.Client(), "t", 0, "b")
				c.Sleep(aPoint)
				cluster := c.ClusterID()
				loseAllDisks(c)
				expectExact(c, restore(c, firn.RestoreOptions{Cluster: cluster}))
				testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b")
			})
		})
	}
}

// The snapshot writes other records at the same offsets, and reaches the same leader epoch.
func TestAdoptionDiscardsTheBackupOfTheHistoryThatIsGivenUp(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a")
		c.Stop(1)
		snapshot := c.Members[1].Disks.Clone(machine.LoseNothing, c.Random)
		c.Begin(1)
		create(c, "later", 1)
		write(c, c.Client(), "t", 0, "given up")
		c.Stop(1)
		theirs := objects(c, "")

		c.Members[1].Disks = snapshot
		testbed.ExpectEqual(c.T, "cause", c.Adopt(1, offline.AdoptOptions{Execute: true}).Cause, owner.Ahead)
		c.Begin(1)
		write(c, c.Client(), "t", 0, "b c d")
		c.Sleep(2 * aPoint)
		for _, key := range objects(c, "") {
			if slices.Contains(theirs, key) && !strings.Contains(key, "/points/") { // the key of a point may be used again
				c.Errorf("%s is left", key)
			}
		}
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b c d")
	})
}

//go:build integration

package backup

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	offline "github.com/firnlog/firn/node/restore"
	"github.com/firnlog/firn/tiering/objectstore"
)

// refusal returns the text with which a restore asks for consent, and checks that it has not changed the bucket.
func refusal(c *testbed.Cluster, options firn.RestoreOptions) string {
	c.Helper()
	before := c.Objects("")
	cfg, deps := c.NewHost(fmt.Sprint("spare", time.Now().UnixNano()), c.Bucket).Setup()
	_, err := firn.Restore(c.Ctx(), cfg, deps, options)
	if !errors.Is(err, offline.ErrNeedsConsent) {
		c.Fatalf("the restore does not ask for consent: %v", err)
	}
	if after := c.Objects(""); !slices.Equal(before, after) {
		c.Errorf("the refusal has changed the bucket from %q to %q", before, after)
	}
	c.Log(err)
	c.Sleep(time.Millisecond)
	return err.Error()
}

// uploadNow uploads the records of t, and waits for a restore point that no longer has them.
func uploadNow(c *testbed.Cluster, words string) {
	before := len(c.Segments())
	c.Configure(1, "t", "firn.remote.roll.ms=1000")
	c.Within(time.Minute, "the segment is uploaded", func() bool { return len(c.Segments()) > before })
	c.Sleep(time.Second)
	write(c, c.Client(), "other", 0, words)
	c.Sleep(aPoint)
}

func TestRestoreGoesBackBeforeALateSegment(t *testing.T) {
	for _, checkpointMs := range []string{"2000", "600000"} {
		t.Run(checkpointMs, func(t *testing.T) {
			inCluster(t, 1, []string{"firn.tier.checkpoint.interval.ms=" + checkpointMs}, func(c *testbed.Cluster) {
				create(c, "t", 1)
				create(c, "other", 1)
				write(c, c.Client(), "t", 0, "a b c")
				c.Sleep(aPoint)
				uploadNow(c, "x")
				loseAllDisks(c)
				c.Must(c.Bucket.Delete(c.Ctx(), c.Segments()...))
				report := restore(c, firn.RestoreOptions{})
				expectExact(c, report)
				testbed.ExpectEqual(c.T, "has passed a point", report.Backup.PassedPoints > 0, true)
				testbed.ExpectEqual(c.T, "lost", fmt.Sprint(report.Topics[0].Partitions[0].Lost), "[{0 1}]")
				testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b c")
				testbed.ExpectEqual(c.T, "the offset is new", c.ProduceBatches("other", 0, 0, 1)[0].Offset > 0, true)
			})
		})
	}
}

// The copy has no backup objects of the last two minutes, or not even their restore points.
func TestStaleRestorePointNeedsConsent(t *testing.T) {
	for _, folder := range []string{"records/", ""} {
		t.Run("without backup/"+folder, func(t *testing.T) {
			inCluster(t, 1, []string{"firn.tier.checkpoint.interval.ms=5000"}, func(c *testbed.Cluster) {
				create(c, "t", 1)
				write(c, c.Client(), "t", 0, "a b")
				c.CommitOffsets("g", "t", 1)
				c.Sleep(aPoint)
				arrived := objects(c, folder)
				c.Sleep(2 * time.Minute)
				write(c, c.Client(), "t", 0, "c")
				c.CommitOffsets("g", "t", 2)
				c.Sleep(3 * aPoint)
				loseAllDisks(c)
				late := slices.DeleteFunc(objects(c, folder), func(key string) bool { return slices.Contains(arrived, key) })
				c.Must(c.Bucket.Delete(c.Ctx(), late...))
				text := refusal(c, firn.RestoreOptions{})
				testbed.ExpectWords(c.T, text, "behind later writes", "--allow-damaged: loses at least 1 offset in 1 partition",
					"--skip-backup: loses at least 3 offsets in 1 partition; committed offsets are those of the checkpoint")
				at := regexp.MustCompile(`--at (\S+): loses at least 1 offset`).FindStringSubmatch(text)[1]
				restore(c, firn.RestoreOptions{At: testbed.Try(time.Parse(time.RFC3339, at)).OrFail(c.T)})
				testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b")
				c.ExpectOffset("g", "t", 1)
			})
		})
	}
}

func TestOldRestorePointOfAnIdleClusterNeedsNoConsent(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a b")
		c.CommitOffsets("g", "t", 1)
		c.Sleep(5 * time.Minute)
		c.Configure(1, "t", "retention.ms=-1")
		c.Sleep(2 * time.Minute)
		loseAllDisks(c)
		expectExact(c, c.Restore(1, firn.RestoreOptions{}))
	})
}

func TestRestoreAtATimeThatTheDryRunLists(t *testing.T) {
	inCluster(t, 1, []string{"firn.tier.checkpoint.interval.ms=5000"}, func(c *testbed.Cluster) {
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a b")
		c.CommitOffsets("g", "t", 1)
		c.Sleep(2 * aPoint)
		mistake := time.Now()
		write(c, c.Client(), "t", 0, "c")
		c.CommitOffsets("g", "t", 3)
		c.Configure(1, "t", "firn.hold=true")
		c.Sleep(2 * aPoint)
		loseAllDisks(c)
		var at time.Time
		for _, listed := range c.Restore(1, firn.RestoreOptions{DryRun: true}).Times {
			if at = testbed.Try(time.Parse(time.RFC3339, listed.At)).OrFail(c.T); at.Before(mistake) {
				break
			}
		}
		c.RejectsRestore(1, firn.RestoreOptions{At: mistake.Add(-time.Hour)}, "lists the times")
		expectExact(c, restore(c, firn.RestoreOptions{At: at}))
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b")
		c.ExpectOffset("g", "t", 1)
		topic, _ := c.Inspect(1).Image().TopicInfo("t")
		testbed.ExpectEqual(c.T, "hold", topic.Configs["firn.hold"], "true")
		testbed.ExpectEqual(c.T, "the offset is new", c.ProduceBatches("t", 0, 0, 1)[0].Offset > 2, true)
	})
}

// beforePoints calls a function before the first listing of restore points.
type beforePoints struct {
	objectstore.Bucket
	call func()
}

func (b beforePoints) List(ctx context.Context, prefix, after string, visit func(objectstore.ObjectInfo) error) error {
	if strings.HasSuffix(prefix, "/backup/points/") {
		b.call()
	}
	return b.Bucket.List(ctx, prefix, after, visit)
}

func TestDryRunFindsASegmentThatIsUploadedMeanwhile(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		create(c, "other", 1)
		write(c, c.Client(), "t", 0, "a b c")
		c.Sleep(aPoint)
		cfg, deps := c.NewHost("spare", c.Bucket).Setup()
		deps.Bucket = beforePoints{c.Bucket, sync.OnceFunc(func() { uploadNow(c, "x") })}
		report := testbed.Try(firn.Restore(c.Ctx(), cfg, deps, firn.RestoreOptions{DryRun: true})).OrFail(c.T)
		expectExact(c, report)
		testbed.ExpectEqual(c.T, "passed points", report.Backup.PassedPoints, 0)
		testbed.ExpectEqual(c.T, "segments", report.Topics[1].Partitions[0].Segments, 1)
	})
}

func TestArchivedObjectsDoNotStopARestoreWithConsent(t *testing.T) {
	for _, folder := range []string{"/seg/", "/backup/records/", "/backup/points/", "/meta/shard/"} {
		t.Run(folder, func(t *testing.T) {
			inCluster(t, 1, []string{"firn.tier.checkpoint.interval.ms=2000"}, func(c *testbed.Cluster) {
				create(c, "t", 1)
				create(c, "other", 1)
				write(c, c.Client(), "t", 0, "a b c")
				uploadNow(c, "x")
				old := c.ClusterID().Hex()
				loseAllDisks(c)
				cfg, deps := c.NewHost("spare", c.Bucket).Setup()
				deps.Bucket = archivedKeys{c.Bucket, slices.DeleteFunc(c.Objects(old), func(key string) bool {
					return !strings.Contains(key, folder)
				})}
				// Only for the backup objects is there an earlier point that needs none of them.
				report, err := firn.Restore(c.Ctx(), cfg, deps, firn.RestoreOptions{})
				if folder == "/backup/records/" && err == nil && report.Backup.PassedPoints > 0 {
					return
				}
				if !errors.Is(err, offline.ErrNeedsConsent) {
					c.Fatalf("the restore does not ask for consent: %v", err)
				}
				c.Log(err)
				testbed.Try(firn.Restore(c.Ctx(), cfg, deps, firn.RestoreOptions{AllowDamaged: true})).OrFail(c.T)
			})
		})
	}
}

// archivedKeys lists some objects in an archive class, and fails their reads.
type archivedKeys struct {
	objectstore.Bucket
	keys []string
}

func (b archivedKeys) List(ctx context.Context, prefix, after string, visit func(objectstore.ObjectInfo) error) error {
	return b.Bucket.List(ctx, prefix, after, func(info objectstore.ObjectInfo) error {
		if slices.Contains(b.keys, info.Key) {
			info.Class = "GLACIER"
		}
		return visit(info)
	})
}

func (b archivedKeys) Get(ctx context.Context, key string, at int64, dst []byte) (int, error) {
	if slices.Contains(b.keys, key) {
		return 0, fmt.Errorf("get %s: %w", key, objectstore.ErrArchived)
	}
	return b.Bucket.Get(ctx, key, at, dst)
}

// The operator has given up the remote segments of that topic, so their absence must not take all others back.
//
//suite:compat
func TestRestoreKeepsItsPointWhileTieredStorageIsBeingDisabled(t *testing.T) {
	settings := []string{
		"firn.backup.interval.ms=30000", "firn.tier.checkpoint.interval.ms=1000", "remote.log.manager.task.interval.ms=1000",
	}
	inCluster(t, 3, settings, func(c *testbed.Cluster) {
		configs := map[string]*string{"firn.remote.roll.ms": new("1000"), "firn.undo.ms": new("0")}
		testbed.Try(c.Admin().CreateTopic(c.Ctx(), 3, 1, configs, "t")).OrFail(c.T)
		create(c, "other", 1)
		controller := c.Controller()
		stopped := c.Others(controller)[0]
		dropped := c.LedBy(controller, "t")[0]
		write(c, c.Client(), "t", dropped, "a b")
		c.Within(time.Hour, "a partition is uploaded", func() bool { return len(c.Segments()) == 1 })
		keys := c.Segments()
		write(c, c.Client(), "t", c.LedBy(stopped, "t")[0], "c d")
		c.Within(time.Hour, "another is uploaded", func() bool { return len(c.Segments()) == 2 })
		c.Sleep(10 * time.Minute)
		write(c, c.Client(), "other", 0, "x y")
		points := objects(c, "points/")
		c.Within(time.Hour, "another point is taken", func() bool { return !slices.Equal(points, objects(c, "points/")) })
		c.Crash(machine.LoseNothing, stopped) // its partition keeps the remote segments
		c.Configure(controller, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
		c.Within(15*time.Second, "one partition drops its segments", func() bool {
			topic, _ := c.Inspect(controller).Image().TopicInfo("t")
			p, _ := c.Inspect(controller).Image().PartitionByID(kafka.TopicIDPartition{ID: topic.ID, Partition: dropped})
			return p.Tier.Segments == 0
		})
		c.Sleep(5 * time.Second)
		loseAllDisks(c)
		c.Must(c.Bucket.Delete(c.Ctx(), keys...))
		report := restore(c, firn.RestoreOptions{})
		testbed.ExpectEqual(c.T, "passed points", report.Backup.PassedPoints, 0)
		testbed.ExpectEqual(c.T, "inexact", fmt.Sprint(inexact(c, report)),
			fmt.Sprintf("[t-%d: the offsets [0, 2) are missing]", dropped))
		testbed.ExpectEqual(c.T, "records", committed(c, "other", 0), "x y")
	})
}

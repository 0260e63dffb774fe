//go:build integration

package quorum

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// loadArchive puts what a release has stored on the members' disks and in the bucket, and moves the clock to a time
// at which all of its records are years old.
func loadArchive(c *testbed.Cluster, name string) {
	c.Sleep(time.Until(time.Date(2040, 1, 1, 0, 0, 0, 0, time.UTC)))
	file := testbed.Try(os.Open("../upgrade/testdata/" + name + ".tar.gz")).OrFail(c.T)
	defer file.Close()
	for archive := tar.NewReader(testbed.Try(gzip.NewReader(file)).OrFail(c.T)); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		c.Must(err)
		if header.Typeflag != tar.TypeReg || strings.Contains(header.Name, "/.") {
			continue
		}
		data := testbed.Try(io.ReadAll(archive)).OrFail(c.T)
		id, place := 1, path.Join(machine.DataDir, header.Name)
		if first, rest, _ := strings.Cut(header.Name, "/"); first == "bucket" {
			testbed.Try(c.Bucket.PutIfAbsent(c.Ctx(), rest, data)).OrFail(c.T)
			continue
		} else if len(first) == 1 {
			id, place = int(first[0]-'0'), rest
		}
		store(c, c.Member(id).Disks, place, data)
	}
}

// store writes a file durably to the file system that has it.
func store(c *testbed.Cluster, disks *machine.Disks, name string, data []byte) {
	if !strings.Contains(name, "/metadata/raft/") && !strings.Contains(name, "/metadata/state/") {
		c.Must(vfs.MkdirAllDurable(disks.Files, path.Dir(name)))
		c.Must(vfs.WriteFileAtomic(disks.Files, name, data))
		return
	}
	c.Must(disks.Pebble.MkdirAll(path.Dir(name), 0o755))
	file := testbed.Try(disks.Pebble.Create(name, pebblevfs.WriteCategoryUnspecified)).OrFail(c.T)
	_, err := file.Write(data)
	c.Must(errors.Join(err, file.Sync(), file.Close()))
	for dir := name; dir != "."; dir = path.Dir(dir) {
		parent := testbed.Try(disks.Pebble.OpenDir(strings.TrimSuffix(path.Dir(dir), "."))).OrFail(c.T)
		c.Must(errors.Join(parent.Sync(), parent.Close()))
	}
}

// expectPausedRecords checks the topic of the archive "paused", whose records are older than its former retention.
func expectPausedRecords(c *testbed.Cluster) {
	c.Helper()
	c.Sleep(30 * time.Second) // for retention
	c.ExpectLevel(feature.Lowest)
	c.ExpectSetting("paused", "retention.ms", "-1", 1)
	testbed.ExpectEqual(c.T, "log start offset", c.OffsetAt("paused", 0, testbed.Earliest), 0)
	testbed.ExpectEqual(c.T, "records", len(c.Read("paused", 0, 0)), pausedRecords)
}

const pausedRecords = 60

func TestUpgradeKeepsTheRecordsOfAPausedTopicUntilRetentionIsSet(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		loadArchive(c, "49a8531e-paused")
		begun := time.Now()
		c.Begin(1)
		if took := time.Since(begun); took > 2*time.Second || !c.Members[1].Logged(`topic=paused replaced="retention.ms=86400000`) {
			t.Errorf("the start took %v, or did not log the migration", took)
		}
		expectPausedRecords(c)
		c.Configure(1, "paused", "retention.ms=86400000")
		c.Restart(1)
		c.Within(time.Minute, "retention deletes records", func() bool { return c.OffsetAt("paused", 0, testbed.Earliest) > 0 })
	})
}

//suite:compat
func TestUpgradeSurvivesAPowerCutAtEachWrite(t *testing.T) {
	var cuts []*machine.Disks
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		loadArchive(c, "49a8531e-paused")
		m := c.Member(1)
		var mu sync.Mutex
		equip, opened := m.Equip, false
		m.Equip = func(d *firn.Dependencies) {
			equip(d)
			d.FS = vfs.NewFaulty(d.FS, func(op vfs.Op) error {
				mu.Lock()
				defer mu.Unlock()
				opened = opened || strings.Contains(op.Name, "/log/paused-0/") // the upgrade is over
				return nil
			})
			d.PebbleFS = errorfs.Wrap(d.PebbleFS, errorfs.InjectorFunc(func(op errorfs.Op) error {
				mu.Lock()
				defer mu.Unlock()
				writes := []errorfs.OpKind{errorfs.OpFileWrite, errorfs.OpFileSync, errorfs.OpFileSyncData}
				if !opened && slices.Contains(writes, op.Kind) && strings.HasSuffix(op.Path, ".log") {
					for loss := range machine.Loss(testbed.NumberOfLossKinds) {
						cuts = append(cuts, m.Disks.Clone(loss, c.Random))
					}
				}
				return nil
			}))
		}
		c.Begin(1)
	})
	t.Logf("%d power cuts", len(cuts))
	if len(cuts) < 4*testbed.NumberOfLossKinds {
		t.Fatal("the two commands of the upgrade alone need four writes and syncs")
	}
	for i, disks := range cuts {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
				loadArchive(c, "49a8531e-paused")
				c.Member(1).Disks = disks
				c.Begin(1)
				expectPausedRecords(c)
			})
		})
	}
}

const twoArchivedDirectories = "log.dirs=data/log,data/log2"

func TestUpgradeNeedsOnlyTwoOfThreeNodes(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{twoArchivedDirectories}, func(c *testbed.Cluster) {
		loadArchive(c, "49a8531e-cluster")
		c.Start(1, 2)
		c.Sleep(8 * time.Second)
		for id := 1; id <= 2; id++ {
			c.ExpectResponse(id, "GET /healthz", http.StatusOK)
			c.ExpectResponse(id, "GET /readyz", http.StatusServiceUnavailable, "is at feature level 1,")
		}
		c.Ready(1, 2)
		c.ExpectLevel(feature.Lowest)
		c.Begin(3)
		c.ExpectLevel(feature.Lowest)
		c.AwaitInSync("plain")
		c.Agree()
	})
}

func TestQuorumRecoveryUpgradesTheMetadata(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{twoArchivedDirectories}, func(c *testbed.Cluster) {
		loadArchive(c, "49a8531e-cluster")
		c.Voters = []int{1}
		c.Wipe(2, 3)
		testbed.Try(c.Recover(1, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{2, 3}})).OrFail(t)
		c.Begin(1)
		c.ExpectLevel(feature.Lowest)
		if c.Members[1].Logged("raised the feature level") || !c.HasTopic(1, "plain") {
			t.Error("the recovery has left the upgrade to the start, or lost a topic")
		}
	})
}

// Release 0.7 left the cluster at level 11, at which brokers without a rack acknowledged records before any sync.
func TestUpgradeMakesAcknowledgedRecordsDurableWithoutACommand(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{twoArchivedDirectories}, func(c *testbed.Cluster) {
		loadArchive(c, "3c97c202-cluster")
		c.Begin(1, 2, 3)
		c.ExpectLevel(12)
		c.AwaitInSync("history")
		want := c.Read("history", 0, 0)
		want = append(want, c.ProduceBatches("history", 0, len(want), 200)...)
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.Begin(1, 2, 3)
		c.AwaitInSync("history")
		testbed.ExpectSame(t, c.Read("history", 0, 0), want)
	})
}

// The cluster has the files of release 0.7, which ran with the default settings for flushing and the backup.
func TestUpgradedClusterSurvivesALostDiskAndARestore(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{twoArchivedDirectories}, func(c *testbed.Cluster) {
		const topic, archived = "history", 150
		loadArchive(c, "3c97c202-cluster")
		c.Begin(1, 2, 3)
		c.ExpectLevel(feature.Lowest)
		c.AwaitInSync(topic)
		want := c.Read(topic, 0, 0)
		if len(want) != archived {
			t.Fatalf("%d records of release 0.7, want %d", len(want), archived)
		}
		want = append(want, c.ProduceBatches(topic, 0, archived, 100)...)

		c.LoseDiskOf(topic)
		c.Sleep(2 * time.Minute)
		c.AwaitInSync(topic)
		testbed.ExpectSame(t, c.Read(topic, 0, 0), want)

		want = append(want, c.ProduceBatches(topic, 0, len(want), 100)...)
		c.Sleep(10 * time.Second)
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.Wipe(1, 2, 3)
		c.Restore(1, firn.RestoreOptions{})
		c.Begin(1, 2, 3)
		testbed.ExpectSame(t, c.Read(topic, 0, 0), want)
	})
}

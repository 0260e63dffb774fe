//go:build integration

package backup

import (
	"bytes"
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

const firstSegment = "00000000000000000000.log"

// writeBeyondTheBackup writes words that a restore point has, and then one that none has. It returns the offset of that
// last word, and leaves the backup failing.
func writeBeyondTheBackup(c *testbed.Cluster, words string) (lost int64) {
	c.Helper()
	write(c, c.Client(), "t", 0, words)
	c.Sleep(2 * aPoint)
	onAllNodes(c, refuseBackup())
	write(c, c.Client(kgo.ProducerBatchCompression(kgo.NoCompression())), "t", 0, "newest")
	c.Sleep(2 * time.Second)
	return c.EndOf("t", 0) - 1
}

// harmLog changes the files of t-0 while its broker is down.
func harmLog(c *testbed.Cluster, broker int, harm func(files vfs.FS, folder string) error) {
	c.Helper()
	folder := c.FolderOf(broker, "t", 0)
	c.Crash(machine.LoseNothing, broker)
	c.Must(harm(c.Member(broker).Disks.Files, folder))
	c.Begin(broker)
	onAllNodes(c)
	c.Sleep(time.Minute)
}

func deleteFolder(files vfs.FS, folder string) error { return files.RemoveAll(folder) }

func deleteSegment(files vfs.FS, folder string) error {
	return files.Remove(path.Join(folder, firstSegment))
}

func corruptSegment(files vfs.FS, folder string) error {
	data, err := vfs.ReadFile(files, path.Join(folder, firstSegment))
	if err != nil {
		return err
	}
	clear(data[:40])
	return vfs.WriteFileAtomic(files, path.Join(folder, firstSegment), data)
}

// onOnlyReplica runs a scenario in a cluster and on a single node. broker has the only replica of t.
func onOnlyReplica(t *testing.T, body func(c *testbed.Cluster, broker int)) {
	t.Run("cluster", func(t *testing.T) {
		besideOnlyReplica(t, []string{atLevel12}, func(c *testbed.Cluster) { body(c, 4) })
	})
	t.Run("single node", func(t *testing.T) {
		testbed.InCluster(t, 1, 0, []string{"firn.backup.interval.ms=5000"}, func(c *testbed.Cluster) {
			c.Brokers = []string{testbed.Address(1)}
			c.Begin(1)
			create(c, "t", 1)
			body(c, 1)
		})
	})
}

//suite:compat
func TestOnlyReplicaWithAnOfflineLogGetsItsBackup(t *testing.T) {
	for name, harm := range map[string]func(vfs.FS, string) error{
		"deleted folder": deleteFolder, "deleted segment": deleteSegment, "corrupt segment": corruptSegment,
	} {
		t.Run(name, func(t *testing.T) {
			onOnlyReplica(t, func(c *testbed.Cluster, broker int) {
				lost := writeBeyondTheBackup(c, "a b c")
				harmLog(c, broker, harm)
				testbed.ExpectWords(c.T, healthText(c), "logs_offline", "`firn cluster elect-leaders t --unclean`")
				c.Must(c.Elect(kadm.ElectLiveReplica, "t"))
				expectBack(c, "a b c", lost)

				kept := c.LostFolders(broker)
				hasNewest := len(kept) == 1 && bytes.Contains(c.LogIn(broker, kept[0]), []byte("newest"))
				testbed.ExpectEqual(c.T, "the newest record is set aside", hasNewest, name == "corrupt segment")
				testbed.ExpectEqual(c.T, "records_lost", strings.Contains(healthText(c), "records_lost"), hasNewest)

				c.Sleep(2 * time.Second)
				c.Crash(machine.LoseAllUnsynced, broker)
				c.Begin(broker)
				testbed.ExpectEqual(c.T, "records after a crash", committed(c, "t", 0), "a b c new")
			})
		})
	}
}

func TestOnlyReplicaGetsItsBackupAfterItsFolderIsDeletedWhileItRuns(t *testing.T) {
	onOnlyReplica(t, func(c *testbed.Cluster, broker int) {
		lost := writeBeyondTheBackup(c, "a b c")
		c.Must(c.Member(broker).Disks.Files.RemoveAll(c.FolderOf(broker, "t", 0)))
		c.Sleep(20 * time.Second)
		onAllNodes(c)
		c.Must(c.Elect(kadm.ElectLiveReplica, "t"))
		expectBack(c, "a b c", lost)
	})
}

func TestElectionOfAnOfflineLogCanBeRepeatedAfterACrash(t *testing.T) {
	onOnlyReplica(t, func(c *testbed.Cluster, broker int) {
		lost := writeBeyondTheBackup(c, "a b c")
		harmLog(c, broker, corruptSegment)
		onAllNodes(c, objectstoretest.Rule{When: testbed.SegmentPuts(), Then: objectstoretest.Refuse()})
		if err := c.Elect(kadm.ElectLiveReplica, "t"); err == nil {
			c.Error("the election has succeeded without an upload")
		}
		all := c.Running()
		c.Crash(machine.LoseAllUnsynced, all...)
		c.Begin(all...)
		onAllNodes(c)
		c.Sleep(time.Minute)
		expectOffline(c)
		testbed.ExpectWords(c.T, healthText(c), "`firn cluster elect-leaders t --unclean`")
		c.Must(c.Elect(kadm.ElectLiveReplica, "t"))
		expectBack(c, "a b c", lost)
		testbed.ExpectEqual(c.T, "folders that are set aside", len(c.LostFolders(broker)), 1)
	})
}

func TestElectionLeavesAnIntactOnlyReplicaAlone(t *testing.T) {
	onOnlyReplica(t, func(c *testbed.Cluster, _ int) {
		writeBeyondTheBackup(c, "a b c")
		testbed.ExpectWords(c.T, fmt.Sprint(c.Elect(kadm.ElectLiveReplica, "t")), "ELECTION_NOT_NEEDED")
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b c newest")
	})
}

// The operator may still put the files back.
func TestOfflineLogIsNotReplacedAutomaticallyOrWithoutABackup(t *testing.T) {
	besideOnlyReplica(t, []string{"unclean.leader.election.enable=true"}, func(c *testbed.Cluster) {
		writeBeyondTheBackup(c, "a b c")
		harmLog(c, 4, corruptSegment)
		c.Configure(1, "t", "remote.log.copy.disable=true", "local.retention.ms=-2", "local.retention.bytes=-2")
		testbed.ExpectWords(c.T, fmt.Sprint(c.Elect(kadm.ElectLiveReplica, "t")), "ELECTION_NOT_NEEDED")
		testbed.ExpectEqual(c.T, "leader", c.LeaderOf("t", 0), 4)
		testbed.ExpectEqual(c.T, "folders that are set aside", len(c.LostFolders(4)), 0)
	})
}

func TestHealthCountsEachElectedPartitionOnce(t *testing.T) {
	besideOnlyReplica(t, nil, func(c *testbed.Cluster) {
		for range 3 {
			writeAndLose(c, "a", 4)
			c.Must(c.Elect(kadm.ElectLiveReplica, "t"))
		}
		testbed.ExpectWords(c.T, healthText(c), " 1 partition of topic", "idempotent producers")
	})
}

//go:build integration

package integration

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
)

const (
	flushByGroup = "firn.log.flush.policy=group"
	// inFirstLength makes the first batch of a segment look like an incomplete last one.
	inFirstLength = 9
	inFirstRecord = 62
)

// flipByteOfT corrupts the first segment of t-0 on a broker that is down. A second call repairs it.
func (c *cluster) flipByteOfT(id, position int) {
	c.t.Helper()
	files, name := c.members[id].disks.Files, c.folderOf(id, "t", 0)+"/00000000000000000000.log"
	data := try(vfs.ReadFile(files, name)).orFail(c.t)
	data[position] ^= 0xff
	must(c.t, vfs.WriteFileAtomic(files, name, data))
}

// lostFolders returns a broker's directories with lost records of t-0.
func (c *cluster) lostFolders(id int) []string {
	return slices.DeleteFunc(c.foldersNamed(id, "t"), func(name string) bool {
		return !strings.HasSuffix(name, "-lost-damaged")
	})
}

// All three replicas have flushed every record, and two of them are unharmed.
func TestALeaderThatTruncatedAnythingDoesNotLeadWithLess(t *testing.T) {
	for name, test := range map[string]struct {
		loses    loss
		position int
	}{
		"a power loss and a corrupt record": {loseAllUnsynced, inFirstRecord},
		"a power loss and a corrupt length": {loseAllUnsynced, inFirstLength},
		"a kill and a corrupt length":       {loseNothing, inFirstLength},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 1, 1, []string{flushByGroup}, func(c *cluster) {
				c.begin(1, 2, 3)
				c.createOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
				sent := c.batches("t", 0, 0, 100)
				c.crash(test.loses, 1)
				c.flipByteOfT(1, test.position)
				c.begin(1)
				c.inSync("t")
				if end := c.endOf("t", 0); end != int64(len(sent)) {
					t.Errorf("%d records were acknowledged, and the log ends at %d", len(sent), end)
				}
			})
		})
	}
}

// A power loss usually tears a write on every busy broker, which must not make all of them indispensable.
func TestTwoFlushingReplicasThatTruncatedResumeWithTheLongerLog(t *testing.T) {
	inCluster(t, 1, 3, []string{flushByGroup}, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
		c.createOn([]int{1}, "single", nil)
		sent := c.batches("t", 0, 0, 100)
		c.crash(loseAllUnsynced, 1, 2, 3)
		c.flipByteOfT(1, len(c.logOf(1, "t", 0))-1)
		torn := append(c.logOf(2, "t", 0), 0, 0, 0)
		must(t, vfs.WriteFileAtomic(c.members[2].disks.Files, c.folderOf(2, "t", 0)+"/00000000000000000000.log", torn))
		c.begin(1, 2)
		c.awaitISR("t", 1, 2)
		expectSame(t, c.read("t", 0, 0), sent)
		expectEqual(t, "leader of the partition with one replica", c.partition("single").Leader, 1)
	})
}

func TestAFollowerKeepsTheCommittedRecordsThatItsLeaderLacks(t *testing.T) {
	for _, shared := range []int{0, 20} {
		t.Run(fmt.Sprint(shared, " shared records"), func(t *testing.T) {
			inPair(t, "1", func(c *cluster) {
				c.configure(1, "t", "internal.segment.bytes=5000")
				c.batches("t", 0, 0, shared)
				c.stop(3)
				c.batches("t", 0, shared, 200)
				lost := c.logOf(2, "t", 0)[len(c.logOf(3, "t", 0)):]
				c.stop(2)
				c.begin(3)
				must(t, c.elect(kadm.ElectLiveReplica, "t"))
				c.batches("t", 0, 500, 5)
				c.begin(2)
				c.awaitISR("t", 2, 3)
				c.restart(2)
				c.awaitISR("t", 2, 3)
				folders := c.lostFolders(2)
				if len(folders) != 1 || !bytes.Equal(c.logIn(2, folders[0]), lost) {
					t.Fatalf("%v do not have exactly the %d lost bytes", folders, len(lost))
				}
				if said := c.expectHealth(1, "records_lost"); !strings.Contains(said, folders[0]) {
					t.Errorf("health does not name %s: %s", folders[0], said)
				}
				must(t, c.members[2].disks.Files.RemoveAll(folders[0]))
				c.expectHealth(1)
			})
		})
	}
}

// Two volumes drop the same records, which only the replica that is down still has.
func TestRecordsLostByTwoRemountedVolumesAreKeptAndReported(t *testing.T) {
	inCluster(t, 1, 3, []string{"firn.log.flush.policy=os"}, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
		c.batches("t", 0, 0, 100)
		c.sleep(2 * time.Second)
		all := c.logOf(3, "t", 0)
		c.crash(loseNothing, 3)
		c.loseVolume(1)
		c.loseVolume(2)
		c.begin(1, 2)
		c.awaitISR("t", 1, 2)
		c.begin(3)
		c.inSync("t")
		c.sleep(10 * time.Second)
		c.expectHealth(1, "records_lost")
		if folders := c.lostFolders(3); len(folders) != 1 ||
			!bytes.Equal(append(c.logOf(3, "t", 0), c.logIn(3, folders[0])...), all) {
			t.Errorf("the log and %v do not have all records", folders)
		}
	})
}

// corruptTheLastInSyncReplica leaves broker 2 running with an offline log of 100 records, and broker 3 down with 20.
func (c *cluster) corruptTheLastInSyncReplica() {
	c.batches("t", 0, 0, 20)
	c.stop(3)
	c.batches("t", 0, 20, 80)
	c.sleep(3 * time.Second)
	c.crash(loseNothing, 2)
	c.flipByteOfT(2, inFirstRecord)
	c.begin(2)
	c.sleep(20 * time.Second)
	expectEqual(c.t, "leader", c.partition("t").Leader, -1)
}

func TestACorruptLastInSyncReplicaGivesUpTheLeadership(t *testing.T) {
	t.Run("until its files are back", func(t *testing.T) {
		inPair(t, "1", func(c *cluster) {
			c.corruptTheLastInSyncReplica()
			if c.elect(kadm.ElectLiveReplica, "t") == nil {
				t.Error("an unclean election has chosen the corrupt replica")
			}
			c.begin(3)
			c.expectHealth(1, "partitions_offline", "logs_offline")
			c.stop(2)
			c.flipByteOfT(2, inFirstRecord)
			c.begin(2)
			c.awaitISR("t", 2, 3)
			expectEqual(t, "records", len(c.read("t", 0, 0)), 100)
		})
	})
	for name, elect := range map[string]func(c *cluster){
		"to the operator's election": func(c *cluster) { must(c.t, c.elect(kadm.ElectLiveReplica, "t")) },
		"to an automatic election":   func(c *cluster) { c.configure(1, "t", "unclean.leader.election.enable=true") },
	} {
		t.Run(name, func(t *testing.T) {
			inPair(t, "1", func(c *cluster) {
				c.corruptTheLastInSyncReplica()
				c.begin(3)
				elect(c)
				c.awaitISR("t", 2, 3)
				expectEqual(t, "records", len(c.read("t", 0, 0)), 20)
				c.expectTheCorruptLogKept()
			})
		})
	}
}

// expectTheCorruptLogKept checks that broker 2 keeps the last record of corruptTheLastInSyncReplica.
func (c *cluster) expectTheCorruptLogKept() {
	c.t.Helper()
	c.sleep(5 * time.Minute)
	folders := c.lostFolders(2)
	if len(folders) != 1 || !bytes.Contains(c.logIn(2, folders[0]), []byte("record 99")) {
		c.t.Fatalf("the only copy of the later records is not in %v", c.foldersNamed(2, "t"))
	}
	c.expectHealth(1, "records_lost")
}

func TestACorruptReplicaThatMissedAnUncleanElectionKeepsItsRecords(t *testing.T) {
	for _, written := range []int{0, 200} {
		t.Run(fmt.Sprint(written, " new records"), func(t *testing.T) {
			inPair(t, "1", func(c *cluster) {
				c.corruptTheLastInSyncReplica()
				c.stop(2)
				c.begin(3)
				must(t, c.elect(kadm.ElectLiveReplica, "t"))
				c.batches("t", 0, 1000, written)
				c.begin(2)
				c.awaitISR("t", 2, 3)
				c.expectTheCorruptLogKept()
			})
		})
	}
}

func TestACorruptLogIsDeletedIfTheLeaderHasAllItsRecords(t *testing.T) {
	inPair(t, "1", func(c *cluster) {
		c.batches("t", 0, 0, 100)
		c.sleep(3 * time.Second)
		c.stop(2)
		c.batches("t", 0, 100, 20)
		segment := c.folderOf(2, "t", 0) + "/00000000000000000000.log"
		must(t, vfs.WriteFileAtomic(c.members[2].disks.Files, segment, []byte("corrupt")))
		c.begin(2)
		c.awaitISR("t", 2, 3)
		c.sleep(5 * time.Minute)
		expectEqual(t, "directories", len(c.foldersNamed(2, "t")), 1)
		c.expectHealth(1)
	})
}

func TestAnUncleanElectionAfterAPowerLossAvoidsACorruptReplica(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.beginAt(command.Level9, 1, 2, 3)
		c.createOn([]int{1, 2, 3}, "t", map[string]string{"remote.storage.enable": "false"})
		sent := c.batches("t", 0, 0, 100)
		c.sleep(5 * time.Second)
		c.crash(loseAllUnsynced, 1, 2, 3)
		c.flipByteOfT(1, inFirstRecord)
		c.begin(1, 2, 3)
		c.sleep(time.Minute)
		must(t, c.elect(kadm.ElectLiveReplica, "t"))
		c.inSync("t")
		expectSame(t, c.read("t", 0, 0), sent)
	})
}

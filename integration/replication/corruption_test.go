//go:build integration

package replication

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/vfs"
)

const flushByGroup = "firn.log.flush.policy=group"

// beginWithoutJournals starts nodes whose disks have no space for a journal. It is for tests that corrupt
// recent records, which a journal would repair.
func beginWithoutJournals(c *testbed.Cluster, ids ...int) {
	for _, id := range ids {
		m := c.Member(id)
		equip := m.Equip
		m.Equip = func(d *firn.Dependencies) {
			equip(d)
			d.FS = vfs.NewFaulty(d.FS, func(op vfs.Op) error {
				if op.Kind == vfs.OpCreate && strings.Contains(op.Name, "/.firn_journal_") {
					return syscall.ENOSPC
				}
				return nil
			})
		}
	}
	c.Begin(ids...)
}

// All three replicas have flushed every record, and two of them are unharmed.
//
// Replication with power loss and corruption: a replica that truncated anything at startup never makes others truncate.
func TestCorruptReplicaDoesNotLeadAfterTruncation(t *testing.T) {
	for name, test := range map[string]struct {
		loses    machine.Loss
		position int
	}{
		"a power loss and a corrupt record": {machine.LoseAllUnsynced, testbed.InFirstRecord},
		"a power loss and a corrupt length": {machine.LoseAllUnsynced, testbed.InFirstLength},
		"a kill and a corrupt length":       {machine.LoseNothing, testbed.InFirstLength},
	} {
		t.Run(name, func(t *testing.T) {
			testbed.InCluster(t, 1, 1, []string{flushByGroup}, func(c *testbed.Cluster) {
				beginWithoutJournals(c, 1, 2, 3)
				c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
				sent := c.ProduceBatches("t", 0, 0, 100)
				c.Crash(test.loses, 1)
				c.FlipByteOfT(1, test.position)
				c.Begin(1)
				c.AwaitInSync("t")
				if end := c.EndOf("t", 0); end != int64(len(sent)) {
					t.Errorf("%d records were acknowledged, and the log ends at %d", len(sent), end)
				}
			})
		})
	}
}

// A power loss usually tears a write on every busy broker, which must not make all of them indispensable.
func TestCorruptReplicaPairResumesWithLongerFlushedLog(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{flushByGroup}, func(c *testbed.Cluster) {
		beginWithoutJournals(c, 1, 2, 3)
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
		c.CreateOn([]int{1}, "single", nil)
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.FlipByteOfT(1, len(c.LogOf(1, "t", 0))-1)
		torn := append(c.LogOf(2, "t", 0), 0, 0, 0)
		testbed.Must(t, vfs.WriteFileAtomic(c.Members[2].Disks.Files, c.FolderOf(2, "t", 0)+"/00000000000000000000.log", torn))
		c.Begin(1, 2)
		c.AwaitISR("t", 1, 2)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
		testbed.ExpectEqual(t, "leader of the partition with one replica", c.Partition("single").Leader, 1)
	})
}

func TestCorruptReplicaAsLeaderLeavesFollowersCommittedRecords(t *testing.T) {
	for _, shared := range []int{0, 20} {
		t.Run(fmt.Sprint(shared, " shared records"), func(t *testing.T) {
			inPair(t, "1", func(c *testbed.Cluster) {
				c.Configure(1, "t", "internal.segment.bytes=5000")
				c.ProduceBatches("t", 0, 0, shared)
				c.Stop(3)
				c.ProduceBatches("t", 0, shared, 200)
				lost := c.LogOf(2, "t", 0)[len(c.LogOf(3, "t", 0)):]
				c.Stop(2)
				c.Begin(3)
				testbed.Must(t, c.Elect(kadm.ElectLiveReplica, "t"))
				c.ProduceBatches("t", 0, 500, 5)
				c.Begin(2)
				c.AwaitISR("t", 2, 3)
				c.Restart(2)
				c.AwaitISR("t", 2, 3)
				folders := c.LostFolders(2)
				if len(folders) != 1 || !bytes.Equal(c.LogIn(2, folders[0]), lost) {
					t.Fatalf("%v do not have exactly the %d lost bytes", folders, len(lost))
				}
				if said := c.ExpectHealth(1, "records_lost", "topics_untiered", "two_replicas"); !strings.Contains(said, folders[0]) {
					t.Errorf("health does not name %s: %s", folders[0], said)
				}
				testbed.Must(t, c.Members[2].Disks.Files.RemoveAll(folders[0]))
				c.ExpectHealth(1, "topics_untiered", "two_replicas")
			})
		})
	}
}

// Two volumes drop the same records, which only the replica that is down still has.
func TestRemountOfTwoVolumesKeepsAndReportsLostRecords(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"firn.log.flush.policy=os"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
		c.ProduceBatches("t", 0, 0, 100)
		c.Sleep(2 * time.Second)
		all := c.LogOf(3, "t", 0)
		c.Crash(machine.LoseNothing, 3)
		loseVolume(c, 1)
		loseVolume(c, 2)
		c.Begin(1, 2)
		c.AwaitISR("t", 1, 2)
		c.Begin(3)
		c.AwaitInSync("t")
		c.Sleep(10 * time.Second)
		c.ExpectHealth(1, "records_lost", "topics_untiered")
		if folders := c.LostFolders(3); len(folders) != 1 ||
			!bytes.Equal(append(c.LogOf(3, "t", 0), c.LogIn(3, folders[0])...), all) {
			t.Errorf("the log and %v do not have all records", folders)
		}
	})
}

// corruptTheLastInSyncReplica leaves broker 2 running with an offline log of 100 records, and broker 3 down with 20.
func corruptTheLastInSyncReplica(c *testbed.Cluster) {
	c.ProduceBatches("t", 0, 0, 20)
	c.Stop(3)
	c.ProduceBatches("t", 0, 20, 80)
	c.Sleep(3 * time.Second)
	c.Crash(machine.LoseNothing, 2)
	c.FlipByteOfT(2, testbed.InFirstRecord)
	c.Begin(2)
	c.Sleep(20 * time.Second)
	testbed.ExpectEqual(c.T, "leader", c.Partition("t").Leader, -1)
}

//suite:compat
func TestCorruptReplicaLastInISRResignsLeadership(t *testing.T) {
	t.Run("until its files are back", func(t *testing.T) {
		inPair(t, "1", func(c *testbed.Cluster) {
			corruptTheLastInSyncReplica(c)
			if c.Elect(kadm.ElectLiveReplica, "t") == nil {
				t.Error("an unclean election has chosen the corrupt replica")
			}
			c.Begin(3)
			c.ExpectHealth(1, "partitions_offline", "logs_offline", "topics_untiered", "two_replicas")
			c.Stop(2)
			c.FlipByteOfT(2, testbed.InFirstRecord)
			c.Begin(2)
			c.AwaitISR("t", 2, 3)
			testbed.ExpectEqual(t, "records", len(c.Read("t", 0, 0)), 100)
		})
	})
	for name, elect := range map[string]func(c *testbed.Cluster){
		"to the operator's election": func(c *testbed.Cluster) { c.Must(c.Elect(kadm.ElectLiveReplica, "t")) },
		"to an automatic election":   func(c *testbed.Cluster) { c.Configure(1, "t", "unclean.leader.election.enable=true") },
	} {
		t.Run(name, func(t *testing.T) {
			inPair(t, "1", func(c *testbed.Cluster) {
				corruptTheLastInSyncReplica(c)
				c.Begin(3)
				elect(c)
				c.AwaitISR("t", 2, 3)
				testbed.ExpectEqual(t, "records", len(c.Read("t", 0, 0)), 20)
				expectTheCorruptLogKept(c)
			})
		})
	}
}

// expectTheCorruptLogKept checks that broker 2 keeps the last record of corruptTheLastInSyncReplica.
func expectTheCorruptLogKept(c *testbed.Cluster) {
	c.Helper()
	c.Sleep(5 * time.Minute)
	folders := c.LostFolders(2)
	if len(folders) != 1 || !bytes.Contains(c.LogIn(2, folders[0]), []byte("record 99")) {
		c.Fatalf("the only copy of the later records is not in %v", c.FoldersNamed(2, "t"))
	}
	c.ExpectHealth(1, "records_lost", "topics_untiered", "two_replicas")
}

//suite:compat
func TestCorruptReplicaKeepsRecordsAfterMissedUncleanElection(t *testing.T) {
	for _, written := range []int{0, 200} {
		t.Run(fmt.Sprint(written, " new records"), func(t *testing.T) {
			inPair(t, "1", func(c *testbed.Cluster) {
				corruptTheLastInSyncReplica(c)
				c.Stop(2)
				c.Begin(3)
				testbed.Must(t, c.Elect(kadm.ElectLiveReplica, "t"))
				c.ProduceBatches("t", 0, 1000, written)
				c.Begin(2)
				c.AwaitISR("t", 2, 3)
				expectTheCorruptLogKept(c)
			})
		})
	}
}

func TestCorruptReplicaIsDeletedIfLeaderHasAllRecords(t *testing.T) {
	inPair(t, "1", func(c *testbed.Cluster) {
		c.ProduceBatches("t", 0, 0, 100)
		c.Sleep(3 * time.Second)
		c.Stop(2)
		c.ProduceBatches("t", 0, 100, 20)
		segment := c.FolderOf(2, "t", 0) + "/00000000000000000000.log"
		testbed.Must(t, vfs.WriteFileAtomic(c.Members[2].Disks.Files, segment, []byte("corrupt")))
		c.Begin(2)
		c.AwaitISR("t", 2, 3)
		c.Sleep(5 * time.Minute)
		testbed.ExpectEqual(t, "directories", len(c.FoldersNamed(2, "t")), 1)
		c.ExpectHealth(1, "topics_untiered", "two_replicas")
	})
}

// Unclean election and corrupt replica: it is not elected.
func TestCorruptReplicaIsAvoidedByUncleanElectionAfterPowerLoss(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		beginWithoutJournals(c, 1, 2, 3)
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"remote.storage.enable": "false"})
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Sleep(5 * time.Second)
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.FlipByteOfT(1, testbed.InFirstRecord)
		c.Begin(2, 3)
		c.Begin(1) // if it reported its log while the others were in the ISR, the controller would elect one itself
		c.Sleep(time.Minute)
		testbed.Must(t, c.Elect(kadm.ElectLiveReplica, "t"))
		c.AwaitInSync("t")
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// loseOneRack cuts the power of all replicas. Only the leader 1 and broker 2 have every record on disk, and the high
// watermark that broker 2 has saved is older than the last one.
func loseOneRack(t *testing.T, outage time.Duration, begin func(*testbed.Cluster, ...int),
	body func(c *testbed.Cluster, sent []*kgo.Record),
) {
	testbed.InCluster(t, 1, 0, []string{"broker.rack=one"}, func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
		begin(c, 1, 2, 3, 4)
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
		sent := c.ProduceBatches("t", 0, 0, 20)
		c.Sleep(time.Minute)
		sent = append(sent, c.ProduceBatches("t", 0, 20, 20)...)
		all := c.LogOf(1, "t", 0)
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.Must(vfs.WriteFileAtomic(c.Members[2].Disks.Files, c.FolderOf(2, "t", 0)+"/00000000000000000000.log", all))
		c.Sleep(outage)
		body(c, sent)
	})
}

func TestCorruptReplicaInOneRackDoesNotSilentlyTruncateFollowers(t *testing.T) {
	for _, outage := range []time.Duration{0, time.Minute} {
		for _, order := range [][]int{{2, 3, 1}, {2, 1, 3}} {
			t.Run(fmt.Sprint(order, " after ", outage), func(t *testing.T) {
				loseOneRack(t, outage, beginWithoutJournals, func(c *testbed.Cluster, sent []*kgo.Record) {
					c.FlipByteOfT(1, len(c.LogOf(1, "t", 0))-1)
					for _, id := range order {
						c.Begin(id)
					}
					c.AwaitISR("t", 1, 2, 3)
					testbed.ExpectEqual(t, "the end offset", c.EndOf("t", 0), int64(len(sent)))
					testbed.ExpectEqual(t, "a loss is reported", strings.Contains(c.Findings(4), "records_lost"), false)
				})
			})
		}
	}
}

// The leader's segment ends cleanly, so only the missing journal shows that it may lack records.
func TestCorruptReplicaWithoutItsJournalIsComparedBeforeItLeads(t *testing.T) {
	loseOneRack(t, time.Minute, (*testbed.Cluster).Begin, func(c *testbed.Cluster, sent []*kgo.Record) {
		for _, name := range []string{"/.firn_journal_0", "/.firn_journal_1"} {
			c.Must(c.Members[1].Disks.Files.Remove(testbed.FirstDirectory + name))
		}
		c.Begin(1)
		c.Sleep(time.Minute)
		testbed.ExpectEqual(t, "leader", c.Partition("t").Leader, -1)
		c.Begin(2, 3)
		c.AwaitISR("t", 1, 2, 3)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

func TestIntactLeaderInOneRackResumesWithoutTheFollowersThatAreDown(t *testing.T) {
	for name, returns := range map[string]func(c *testbed.Cluster){
		"a follower has returned":      func(c *testbed.Cluster) { c.Begin(2) },
		"a follower has lost its disk": func(c *testbed.Cluster) { c.Wipe(2); c.Begin(2) },
	} {
		t.Run(name, func(t *testing.T) {
			loseOneRack(t, time.Minute, (*testbed.Cluster).Begin, func(c *testbed.Cluster, sent []*kgo.Record) {
				returns(c)
				c.Begin(1)
				c.AwaitISR("t", 1, 2)
				testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
			})
		})
	}
}

// The boot id does not prove that logs are complete. A volume that is detached by force keeps what was flushed and drops
// the rest, and the machine does not reboot.

// loseVolume ends a node whose disk drops what was not flushed, on a machine that goes on.
func loseVolume(c *testbed.Cluster, id int) {
	c.Crash(machine.LoseAllUnsynced, id)
	c.Members[id].PowerCuts-- // the boot id stays
}

// A broker on the controller's node is not fenced when it registers, and must still give up its leadership.
//
// Replication and remounted volume: one short log never makes other replicas truncate.
func TestRemountPreventsLeadingWithShorterLog(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.SeparateRacks(1, 2, 3)
		c.Begin(1, 2, 3)
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Sleep(2 * time.Second)
		sent = append(sent, c.ProduceBatches("t", 0, 100, 100)...)
		loseVolume(c, 1)
		c.Sleep(time.Minute)
		c.Begin(1)
		c.Sleep(time.Minute)
		c.AwaitInSync("t")
		if end := c.EndOf("t", 0); end != int64(len(sent)) {
			t.Errorf("%d records were acknowledged by three replicas, one disk has failed, and the log ends at %d", len(sent), end)
		}
	})
}

// Here the volume may be away for any time: the replica waits as an eligible one.
func TestRemountEndsEligibility(t *testing.T) {
	inPair(t, "2", func(c *testbed.Cluster) {
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Sleep(2 * time.Second)
		sent = append(sent, c.ProduceBatches("t", 0, 100, 100)...)
		loseVolume(c, 3)
		c.Sleep(2 * time.Minute)
		c.Stop(2) // in order, with everything on its disk
		c.Begin(3)
		c.Sleep(10 * time.Second)
		c.Begin(2)
		c.AwaitISR("t", 2, 3)
		if end := c.EndOf("t", 0); end != int64(len(sent)) {
			t.Errorf("%d records were acknowledged by two replicas, one disk has failed, and the log ends at %d", len(sent), end)
		}
	})
}

// The start finds the damage, cuts the log there and says so.
func TestCorruptReplicaTruncatedAfterKillDoesNotLead(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		beginWithoutJournals(c, 1, 2, 3)
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Sleep(2 * time.Second)
		at := len(c.LogOf(1, "t", 0)) + 100
		sent = append(sent, c.ProduceBatches("t", 0, 100, 100)...)
		c.Crash(machine.LoseNothing, 1)
		files, name := c.Members[1].Disks.Files, c.FolderOf(1, "t", 0)+"/00000000000000000000.log"
		data := testbed.Try(vfs.ReadFile(files, name)).OrFail(t)
		data[at] ^= 0xff
		testbed.Must(t, vfs.WriteFileAtomic(files, name, data))
		c.Begin(1)
		c.Sleep(time.Minute)
		c.AwaitInSync("t")
		if end := c.EndOf("t", 0); end != int64(len(sent)) {
			t.Errorf("%d records were acknowledged by three replicas, one has a bad byte, and the log ends at %d", len(sent), end)
		}
	})
}

// A leader that flushes every write has no proof either once the start finds a corrupt batch among them.
func TestCorruptReplicaDoesNotLeadWithCorruptFlushedTail(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{flushByGroup}, func(c *testbed.Cluster) {
		beginWithoutJournals(c, 1, 2, 3)
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Crash(machine.LoseNothing, 1)
		files, name := c.Members[1].Disks.Files, c.FolderOf(1, "t", 0)+"/00000000000000000000.log"
		data := testbed.Try(vfs.ReadFile(files, name)).OrFail(t)
		data[len(data)-1] ^= 0xff
		testbed.Must(t, vfs.WriteFileAtomic(files, name, data))
		c.Begin(1)
		c.AwaitInSync("t")
		if end := c.EndOf("t", 0); end != int64(len(sent)) {
			t.Errorf("%d records were acknowledged, and the log ends at %d", len(sent), end)
		}
	})
}

// loseFolder removes the folder of a replica behind the back of its broker.
func loseFolder(c *testbed.Cluster, broker int, topic string, partition int32) {
	c.Helper()
	for _, dir := range []string{testbed.FirstDirectory, testbed.SecondDirectory} {
		c.Must(c.Members[broker].Disks.Files.RemoveAll(fmt.Sprint(dir, "/", topic, "-", partition)))
	}
}

// Nobody restarts a broker whose replica is damaged or wiped: it is copied anew, and then has everything alone.
//
//suite:race
func TestCorruptReplicaIsReplacedWhileBrokerRuns(t *testing.T) {
	for name, test := range map[string]struct {
		broker int
		damage func(c *testbed.Cluster, files *vfs.Mem)
	}{
		"the folder of a follower": {3, func(c *testbed.Cluster, _ *vfs.Mem) { loseFolder(c, 3, "t", 0) }},
		"the folder of the leader": {2, func(c *testbed.Cluster, _ *vfs.Mem) { loseFolder(c, 2, "t", 0) }},
		"a segment of the leader": {2, func(c *testbed.Cluster, files *vfs.Mem) {
			file := testbed.Try(files.OpenReadWrite(testbed.FirstDirectory + "/t-0/00000000000000000000.log")).OrFail(c.T)
			testbed.Try(file.WriteAt(make([]byte, 100), 0)).OrFail(c.T)
			c.Must(file.Close())
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inPair(t, "1", func(c *testbed.Cluster) {
				c.Configure(1, "t", promptly)
				sent := c.ProduceBatches("t", 0, 0, 100)
				whole := c.LogOf(2, "t", 0)
				test.damage(c, c.Members[test.broker].Disks.Files)
				testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
				c.Sleep(20 * time.Second)
				c.AwaitISR("t", 2, 3)
				awaitPlace(c, test.broker, "t", testbed.FirstDirectory)
				if !slices.Equal(c.LogOf(test.broker, "t", 0), whole) {
					t.Error("the replica is not what it was")
				}
				if offline := c.Total("storage_offline_logs"); offline != 0 {
					t.Errorf("%v logs count as offline", offline)
				}
				c.Stop(5 - test.broker)
				testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
			})
		})
	}
}

// The last replica in sync keeps its log although it is damaged, and serves the rest of it.
func TestCorruptReplicaIsKeptIfNoneIsBetter(t *testing.T) {
	inPair(t, "1", func(c *testbed.Cluster) {
		c.Configure(1, "t", "internal.segment.bytes=5000")
		c.Stop(3)
		sent := c.ProduceBatches("t", 0, 0, 200)
		c.Restart(2) // so that it has no file open
		first := testbed.FirstDirectory + "/t-0/00000000000000000000.log"
		files := c.Members[2].Disks.Files
		testbed.Must(t, files.Rename(first, "elsewhere"))
		c.Begin(3) // asks for it in vain
		c.Sleep(time.Minute)
		testbed.ExpectSame(t, c.ReadTo("t", 0, 100, 200), sent[100:])
		testbed.Must(t, files.Rename("elsewhere", first))
		c.AwaitISR("t", 2, 3)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

//go:build integration

package replication

import (
	"errors"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// A broker comes back without its disks. Its partitions wait for the operator, who gives up what the bucket does not
// have. Then the history is there again, and new records come behind it.
//
//suite:compat
func TestLostDiskContinuesFromBucketAfterUncleanElection(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateTopic("events", 1, testbed.Tiered(nil))
		sent := c.ProduceBatches("events", 0, 0, 600)
		c.Sleep(10 * time.Minute)
		remote := c.OffsetAt("events", 0, testbed.LatestTiered) + 1
		if remote < 100 {
			t.Fatalf("the bucket has the records below %d only", remote)
		}
		epoch := c.LeaderEpoch("events", 0)
		leader := c.LoseDiskOf("events")
		c.Sleep(5 * time.Minute)
		if _, metrics := c.Get(leader, "/metrics"); !strings.Contains(metrics, "firn_retention_failures_total 0\n") {
			t.Error("retention fails at a partition that has no log")
		}
		if found := c.LeaderOf("events", 0); found != -1 {
			t.Fatalf("node %d leads a partition whose records are lost, and nobody has said that it may", found)
		}
		if err := c.Elect(kadm.ElectPreferredReplica, "events"); !errors.Is(err, kerr.PreferredLeaderNotAvailable) {
			t.Errorf("a clean election: %v", err)
		}
		reason, code := c.RejectedBy(leader, "events")
		if !errors.Is(code, kerr.KafkaStorageError) || !strings.Contains(reason, "add that directory again") ||
			strings.Contains(reason, "unclean") { // nobody has looked for the records yet
			t.Errorf("records are refused with %v: %s", code, reason)
		}
		testbed.Must(t, c.Elect(kadm.ElectLiveReplica, "events"))
		c.Within(10*time.Second, "the partition has a leader", func() bool { return c.LeaderOf("events", 0) == leader })
		if now := c.LeaderEpoch("events", 0); now <= epoch {
			t.Errorf("the leader epoch goes from %d to %d", epoch, now)
		}
		testbed.ExpectSame(t, c.ReadTo("events", 0, 0, 600), sent) // the backup has the active segment
		more := testbed.Numbered("events", 0, 1000, 300, 100)
		client := c.Client()
		defer client.Close()
		for batch := range slices.Chunk(more, 20) {
			c.Produce(client, batch...)
		}
		if more[0].Offset != 600+checkpoint.MinMargin {
			t.Errorf("new records begin at %d, and the backup ends at 600", more[0].Offset)
		}
		c.Sleep(10 * time.Minute)
		if now := c.OffsetAt("events", 0, testbed.LatestTiered) + 1; now <= more[0].Offset {
			t.Errorf("the bucket has what is below %d, as before", now)
		}
		testbed.ExpectSame(t, c.ReadAll("events", 0), append(sent, more...))
		if err := c.Elect(kadm.ElectLiveReplica, "events"); !errors.Is(err, kerr.ElectionNotNeeded) {
			t.Errorf("an election with a leader: %v", err)
		}
		c.Restart(leader)
		testbed.ExpectSame(t, c.ReadAll("events", 0), append(sent, more...))
	})
}

// A broker loses the disk with its logs, and remembers what was on it. A topic that allows it goes on by itself, from the
// bucket or empty; another one waits. When the old disk is found again, what has begun anew is put aside.
func TestLostDiskContinuesInAnotherDirectory(t *testing.T) {
	testbed.InCluster(t, 2, 3, nil, func(c *testbed.Cluster) {
		old, fresh := path.Join(machine.DataDir, "old"), path.Join(machine.DataDir, "fresh")
		c.Member(1).Settings = []string{"log.dirs=" + old}
		c.Begin(1, 2, 3)
		unclean := "unclean.leader.election.enable"
		c.CreateOn([]int{1}, "tiered", testbed.Tiered(map[string]string{unclean: "true"}))
		c.CreateOn([]int{1}, "local", map[string]string{unclean: "true", "remote.storage.enable": "false"})
		c.CreateOn([]int{1}, "held", nil)
		sent := map[string][]*kgo.Record{}
		for _, topic := range []string{"tiered", "local", "held"} {
			sent[topic] = c.ProduceBatches(topic, 0, 0, 600)
		}
		c.Sleep(10 * time.Minute)
		restartWith := func(directories string) {
			c.Stop(1)
			c.Member(1).Settings = []string{"log.dirs=" + directories}
			c.Begin(1)
		}

		restartWith(fresh)
		for _, topic := range []string{"tiered", "local"} {
			c.Within(10*time.Second, topic+" has a leader", func() bool { return c.LeaderOf(topic, 0) == 1 })
		}
		if leader := c.LeaderOf("held", 0); leader != -1 {
			t.Errorf("node %d leads a topic that does not allow it", leader)
		}
		sent["tiered"] = append(sent["tiered"], c.ProduceBatches("tiered", 0, 1000, 100)...) // the backup has them all
		sent["local"] = c.ProduceBatches("local", 0, 1000, 100)
		if first := sent["local"][0].Offset; first != 600 {
			t.Errorf("a topic without a tier goes on at %d, and its records ended at 600", first)
		}
		for _, directories := range []string{fresh, fresh + "," + old} {
			restartWith(directories)
			testbed.ExpectSame(t, c.ReadAll("tiered", 0), sent["tiered"])
			testbed.ExpectSame(t, c.ReadTo("local", 0, 600, 700), sent["local"])
		}
		testbed.ExpectSame(t, c.ReadTo("held", 0, 0, 600), sent["held"])
		strays := 0
		for _, name := range testbed.Try(c.Member(1).Disks.Files.List(old)).OrFail(t) {
			if strings.HasSuffix(name, "-stray") {
				strays++
			}
		}
		if strays != 2 {
			t.Errorf("%d folders were put aside, and two partitions have begun anew", strays)
		}
	})
}

// The offsets of groups come back without an operator: the bucket has them.
func TestLostDiskOfCoordinatorKeepsGroupsWorking(t *testing.T) {
	testbed.InCluster(t, 3, 3, []string{"offsets.topic.num.partitions=6"}, func(c *testbed.Cluster) {
		groups := c.BeginWithGroups()
		lost := groups.Coordinators(c)["group-0"]
		c.Crash(machine.LoseAllUnsynced, lost)
		c.Wipe(lost)
		c.Begin(lost)
		for partition := range int32(6) {
			c.Within(time.Minute, "the groups have coordinators", func() bool {
				return c.LeaderOf("__consumer_offsets", partition) > 0
			})
		}
		groups.Expect(c, lost, "events")
		groups["group-0"] = 100
		groups.Commit(c, lost, "events")
		c.Restart(lost)
		groups.Expect(c, lost, "events")
		c.Sleep(3 * time.Minute)
		groups.ExpectInBucket(c)
	})
}

// A leader comes back without its records, so soon that nobody has missed it. The other replica leads, and the broker
// copies everything anew.
func TestLostDiskIsReplicatedAgain(t *testing.T) {
	logs := path.Join(machine.DataDir, "log")
	for name, lose := range map[string]func(c *testbed.Cluster, files *vfs.Mem){
		"all disks":         func(c *testbed.Cluster, _ *vfs.Mem) { c.Wipe(2) },
		"the log directory": func(c *testbed.Cluster, files *vfs.Mem) { c.Must(files.RemoveAll(logs)) },
		"the folder":        func(c *testbed.Cluster, files *vfs.Mem) { c.Must(files.RemoveAll(logs + "/t-0")) },
		"a segment": func(c *testbed.Cluster, files *vfs.Mem) {
			c.Must(vfs.WriteFileAtomic(files, logs+"/t-0/00000000000000000000.log", []byte("damaged")))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inPair(t, "1", func(c *testbed.Cluster) {
				sent := c.ProduceBatches("t", 0, 0, 100)
				c.Sleep(3 * time.Second)
				c.Crash(machine.LoseNothing, 2)
				lose(c, c.Members[2].Disks.Files)
				c.Begin(2)
				c.Sleep(10 * time.Second)
				c.AwaitISR("t", 2, 3)
				c.Stop(3)
				testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
			})
		})
	}
}

// The logs on a new disk are made side by side: until they are there, the broker follows no other change of the cluster.
func TestLostDiskStartsItsReplicasTogether(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		const partitions, sync = 16, 200 * time.Millisecond
		c.Begin(1, 2, 3)
		c.CreateReplicated("t", partitions)
		c.Stop(3)
		c.Wipe(3)
		c.LogSyncs = sync
		c.Begin(3)
		begun := time.Now()
		c.AwaitInSync("t")
		if took := time.Since(begun); took >= partitions*sync {
			t.Errorf("%d empty replicas are in sync after %v", partitions, took)
		}
	})
}

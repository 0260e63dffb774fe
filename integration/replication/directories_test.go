//go:build integration

package replication

import (
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/vfs"
)

const moveRate = "replica.alter.log.dirs.io.max.bytes.per.second="

// moveTo asks a broker to move its replica of a partition to one of its log directories.
func moveTo(c *testbed.Cluster, broker int, dir, topic string, partition int32) error {
	client := c.ClientOf(broker)
	defer client.Close()
	request := kmsg.NewPtrAlterReplicaLogDirsRequest()
	request.Dirs = []kmsg.AlterReplicaLogDirsRequestDir{{
		Dir:    testbed.Try(filepath.Abs(dir)).OrFail(c.T),
		Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: topic, Partitions: []int32{partition}}},
	}}
	ctx, cancel := testbed.RequestContext()
	defer cancel()
	response, err := request.RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

// placeOf is the directory of a broker's replica of the first partition of a topic, and the copy that is on its way.
func placeOf(c *testbed.Cluster, broker int, topic string) (dir string, future *kadm.DescribedLogDirPartition) {
	c.Helper()
	admin := kadm.NewClient(c.ClientOf(broker))
	defer admin.Close()
	dirs, _ := admin.DescribeBrokerLogDirs(c.Ctx(), int32(broker), kadm.TopicsSet{topic: {0: {}}})
	dirs.EachPartition(func(p kadm.DescribedLogDirPartition) {
		if p.IsFuture {
			future = &p
		} else {
			dir = path.Join(machine.DataDir, filepath.Base(p.Dir))
		}
	})
	return dir, future
}

// moveAway begins to move a replica to the other one of two directories, which it returns.
func moveAway(c *testbed.Cluster, broker int, topic string) (to string) {
	c.Helper()
	to = testbed.FirstDirectory
	if dir, _ := placeOf(c, broker, topic); dir == to {
		to = testbed.SecondDirectory
	}
	c.Must(moveTo(c, broker, to, topic, 0))
	return to
}

// awaitPlace waits until a replica is in a directory, and nothing else of it is on the broker's disks.
func awaitPlace(c *testbed.Cluster, broker int, topic, want string) {
	c.Helper()
	c.Await(5*time.Minute, time.Second, fmt.Sprintf("%s is in %s of broker %d alone", topic, want, broker), func() bool {
		dir, future := placeOf(c, broker, topic)
		return dir == want && future == nil && slices.Equal(c.FoldersNamed(broker, topic), []string{want + "/" + topic + "-0"})
	})
}

// promptly are settings of a topic whose folders go at once.
const promptly = "file.delete.delay.ms=0"

// Leader and followers move at once under load, within the rate, and stay in sync and in their leader epoch. A follower
// loses power in the middle of it. Afterwards the old directories may be lost.
//
//suite:race
func TestLogDirectoryMovesUnderLoad(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{testbed.TwoDirectories, moveRate + "10000"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateReplicated("t", 1, promptly, "internal.segment.bytes=20000", "remote.storage.enable=false")
		load := c.NewLoad()
		for range 10 {
			load.During("t", func() {})
		}
		leader, epoch, begun := c.LeaderOf("t", 0), c.LeaderEpoch("t", 0), time.Now()
		to := map[int]string{}
		for _, id := range c.Running() {
			load.During("t", func() { to[id] = moveAway(c, id, "t") })
		}
		c.Sleep(2 * time.Second)
		_, future := placeOf(c, leader, "t")
		if limit := int64(10000*time.Since(begun).Seconds()) + 20000; future == nil || future.Size == 0 || future.Size > limit || future.OffsetLag == 0 {
			t.Fatalf("after %v the copy is %+v", time.Since(begun), future)
		}
		follower := c.Others(leader, c.Controller())[0]
		load.During("t", func() { c.Crash(machine.LoseSome, follower) })
		c.Begin(follower)
		c.AwaitInSync("t")
		epoch = max(epoch, c.LeaderEpoch("t", 0)) // which follows from the power cut
		for _, id := range c.Running() {
			load.During("t", func() { awaitPlace(c, id, "t", to[id]) })
		}
		if now := c.LeaderEpoch("t", 0); now != epoch || len(c.Partition("t").ISR) != 3 {
			t.Errorf("leader epoch %d after %d: %+v", now, epoch, c.Partition("t"))
		}
		c.Stop(1, 2, 3)
		for id, dir := range to {
			c.Member(id).Settings = []string{"log.dirs=" + dir}
		}
		c.Begin(1, 2, 3)
		c.AwaitInSync("t")
		records := c.Read("t", 0, 0)
		load.Ledger.Check(t, 0, records)
		testbed.ExpectOnceInOrder(t, records, load.Sent)
	})
}

// A node that is alone moves a tiered partition there and back, and cancels a move.
func TestLogDirectoryMoveOfOnlyReplicaOnSingleNode(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{testbed.TwoDirectories, moveRate + "5000"}, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("t", 1, testbed.Tiered(map[string]string{"file.delete.delay.ms": "0", "local.retention.ms": "5000"}))
		sent := c.ProduceBatches("t", 0, 0, 600)
		home, _ := placeOf(c, 1, "t")
		moveAway(c, 1, "t")
		testbed.Must(t, moveTo(c, 1, home, "t", 0))
		awaitPlace(c, 1, "t", home)
		for _, end := range []machine.Loss{machine.LoseAllUnsynced, machine.LoseNothing} {
			to := moveAway(c, 1, "t")
			sent = append(sent, c.ProduceBatches("t", 0, len(sent), 600)...)
			awaitPlace(c, 1, "t", to)
			sent = append(sent, c.ProduceBatches("t", 0, len(sent), 100)...)
			c.Crash(end, 1)
			c.Begin(1)
			awaitPlace(c, 1, "t", to)
			testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
		}
	})
}

// As kafka-reassign-partitions does with log_dirs: the directory is asked for before the broker has the replica.
func TestLogDirectoryPreferenceAppliesToNewReplica(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{testbed.TwoDirectories, moveRate + "1"}, func(c *testbed.Cluster) {
		c.Begin(1)
		c.Begin(2)
		for topic, dir := range map[string]string{"a": testbed.FirstDirectory, "b": testbed.FirstDirectory, "c": testbed.SecondDirectory} {
			c.CreateOn([]int{1}, topic, nil)
			sent := c.ProduceBatches(topic, 0, 0, 100)
			if err := moveTo(c, 2, dir, topic, 0); !errors.Is(err, kerr.ReplicaNotAvailable) {
				t.Fatal(err)
			}
			c.MoveReplicas(topic, 0, 2)
			c.AwaitISR(topic, 2)
			c.Restart(2)
			awaitPlace(c, 2, topic, dir)
			testbed.ExpectSame(t, c.Read(topic, 0, 0), sent)
		}
	})
}

// A log directory is lost under a running broker, whose replica goes to its other one. When that is lost, too, it goes
// to another broker. A partition that has no other replica stays, for somebody may bring the disk back.
func TestLogDirectoryFailureMovesReplicas(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{testbed.TwoDirectories}, func(c *testbed.Cluster) {
		c.Begin(1)
		c.Begin(2, 3)
		c.CreateOn([]int{2, 3}, "t", map[string]string{"remote.storage.enable": "false"})
		c.CreateOn([]int{2}, "sole", nil)
		sent := c.ProduceBatches("t", 0, 0, 100)
		lost, _ := placeOf(c, 2, "t")
		other := map[string]string{testbed.FirstDirectory: testbed.SecondDirectory, testbed.SecondDirectory: testbed.FirstDirectory}[lost]
		testbed.Must(t, c.Members[2].Disks.Files.RemoveAll(lost))
		awaitPlace(c, 2, "t", other)
		c.AwaitISR("t", 2, 3)
		testbed.Must(t, c.Members[2].Disks.Files.RemoveAll(other))
		c.AwaitISR("t", 1, 3)
		c.Within(time.Minute, "broker 2 has no replica", func() bool { return slices.Equal(c.Partition("t").Replicas, []int32{1, 3}) })
		if sole := c.Partition("sole"); !slices.Equal(sole.Replicas, []int32{2}) || sole.Leader != -1 {
			t.Errorf("%+v", sole)
		}
		c.Crash(machine.LoseNothing, 2)
		c.Stop(3)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

func TestLogDirectoryCordonPreventsNewReplicas(t *testing.T) {
	for _, nodes := range [][]int{{1}, {1, 2}} {
		t.Run(fmt.Sprint(len(nodes), " nodes"), func(t *testing.T) {
			testbed.InCluster(t, 1, 1, []string{testbed.TwoDirectories}, func(c *testbed.Cluster) {
				last := len(nodes)
				c.Member(last).Settings = []string{"cordoned.log.dirs=" + testbed.FirstDirectory}
				for _, id := range nodes {
					c.Begin(id)
				}
				place := func(want string, topics ...string) {
					for _, topic := range topics {
						c.CreateOn([]int{last}, topic, nil)
						awaitPlace(c, last, topic, want)
					}
				}
				place(testbed.SecondDirectory, "a", "b")
				dirs := c.ExpectErrors(c.ClientOf(last).SeedBrokers()[0], kmsg.NewPtrDescribeLogDirsRequest())
				for _, dir := range dirs.(*kmsg.DescribeLogDirsResponse).Dirs {
					testbed.ExpectEqual(t, "whether "+dir.Dir+" is cordoned", dir.IsCordoned, strings.HasSuffix(dir.Dir, testbed.FirstDirectory))
				}
				if err := moveTo(c, last, testbed.FirstDirectory, "a", 0); !errors.Is(err, kerr.InvalidReplicaAssignment) {
					t.Errorf("a move to a cordoned directory: %v", err)
				}
				if err := c.Cordon(last, "/elsewhere"); !errors.Is(err, kerr.InvalidRequest) {
					t.Errorf("another directory is cordoned: %v", err)
				}
				if err := c.Cordon(last, "*"); err != nil {
					t.Fatal(err)
				}
				admin := kadm.NewClient(c.ClientOf(1))
				defer admin.Close()
				if _, err := admin.CreateTopic(c.Ctx(), 1, int16(last), nil, "all"); !errors.Is(err, kerr.InvalidReplicationFactor) {
					t.Errorf("a topic that needs the cordoned broker: %v", err)
				}
				if last > 1 {
					testbed.Try(admin.CreateTopic(c.Ctx(), 4, 1, nil, "rest")).OrFail(t)
					if slices.ContainsFunc(c.PartitionsBy(1, "rest"), func(p kadm.PartitionDetail) bool { return p.Replicas[0] != 1 }) {
						t.Errorf("the cordoned broker has replicas: %+v", c.PartitionsBy(1, "rest"))
					}
					moves := testbed.Try(admin.AlterPartitionAssignments(c.Ctx(), kadm.AlterPartitionAssignmentsReq{"rest": {0: {2}}})).OrFail(t)
					if err := moves["rest"][0].Err; !errors.Is(err, kerr.InvalidReplicaAssignment) {
						t.Errorf("a reassignment to the cordoned broker: %v", err)
					}
				}
				if err := c.Cordon(last, ""); err != nil {
					t.Fatal(err)
				}
				place(testbed.FirstDirectory, "c")
			})
		})
	}
}

// copyPartition copies the directory of partition t-0 on a stopped broker.
func copyPartition(c *testbed.Cluster, broker int, from, to string) {
	c.Helper()
	files := c.Members[broker].Disks.Files
	c.Must(vfs.MkdirAllDurable(files, to))
	for _, name := range testbed.Try(files.List(from)).OrFail(c.T) {
		c.Must(vfs.WriteFileAtomic(files, to+"/"+name, testbed.Try(vfs.ReadFile(files, from+"/"+name)).OrFail(c.T)))
	}
}

// directoriesOfT returns the log directory that has t-0 on a broker, and the other one.
func directoriesOfT(c *testbed.Cluster, broker int) (in, other string) {
	if dir, _ := placeOf(c, broker, "t"); dir == testbed.FirstDirectory {
		return testbed.FirstDirectory, testbed.SecondDirectory
	}
	return testbed.SecondDirectory, testbed.FirstDirectory
}

// A partition directory that is moved to another log directory of a stopped broker is served there, as in Kafka, also
// if the old log directory is gone. The metadata follows, so that it can be moved back.
func TestLogDirectoryServesManuallyMovedPartition(t *testing.T) {
	for _, replicas := range [][]int{{1}, {2}, {2, 1}} {
		for _, removed := range []bool{false, true} {
			t.Run(fmt.Sprintf("replicas %v, old directory removed %t", replicas, removed), func(t *testing.T) {
				testbed.InCluster(t, 1, 1, []string{testbed.TwoDirectories}, func(c *testbed.Cluster) {
					broker, isr := replicas[0], []int32{int32(replicas[0])}
					if len(replicas) > 1 {
						isr = []int32{1, 2}
					}
					c.Begin([]int{1, 2}[:broker]...)
					c.CreateOn(replicas, "t", map[string]string{"remote.storage.enable": "false", "file.delete.delay.ms": "0"})
					sent := c.ProduceBatches("t", 0, 0, 100)
					from, to := directoriesOfT(c, broker)
					c.Stop(broker)
					copyPartition(c, broker, from+"/t-0", to+"/t-0")
					testbed.Must(t, c.Members[broker].Disks.Files.RemoveAll(from+"/t-0"))
					if removed {
						c.Member(broker).Settings = []string{"log.dirs=" + to}
					}
					c.Begin(broker)
					awaitPlace(c, broker, "t", to)
					c.AwaitISR("t", isr...)
					sent = append(sent, c.ProduceBatches("t", 0, 100, 100)...)
					c.Sleep(2 * time.Second)
					c.Member(broker).Settings = nil
					c.Restart(broker)
					c.AwaitISR("t", isr...)
					testbed.Must(t, moveTo(c, broker, from, "t", 0))
					awaitPlace(c, broker, "t", from)
					testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
				})
			})
		}
	}
}

// An old copy is not taken for the partition. Health points to it, and does not advise an unclean election.
func TestLogDirectoryWithStaleCopyIsReportedAndNotServed(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{testbed.TwoDirectories}, func(c *testbed.Cluster) {
		c.Begin(1, 2)
		c.CreateOn([]int{2}, "t", map[string]string{"remote.storage.enable": "false"})
		c.ProduceBatches("t", 0, 0, 100)
		from, to := directoriesOfT(c, 2)
		c.Stop(2)
		copyPartition(c, 2, from+"/t-0", "/backup")
		c.Begin(2)
		c.ProduceBatches("t", 0, 100, 100)
		c.Stop(2)
		copyPartition(c, 2, "/backup", to+"/t-0")
		c.Member(2).Settings = []string{"log.dirs=" + to}
		c.Begin(2)
		c.Sleep(time.Minute)
		if p := c.Partition("t"); p.Leader >= 0 {
			t.Errorf("a copy with half of the records leads: %+v", p)
		}
		_, health := c.Get(1, view.PathHealth)
		if !strings.Contains(health, to+"/t-0") || strings.Contains(health, "--unclean") {
			t.Errorf("health says: %s", health)
		}
	})
}

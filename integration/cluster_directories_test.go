//go:build integration

package integration

import (
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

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

// loseFolder removes the folder of a replica behind the back of its broker.
func loseFolder(c *testbed.Cluster, broker int, topic string, partition int32) {
	c.Helper()
	for _, dir := range []string{testbed.FirstDirectory, testbed.SecondDirectory} {
		c.Must(c.Members[broker].Disks.Files.RemoveAll(fmt.Sprint(dir, "/", topic, "-", partition)))
	}
}

// promptly are settings of a topic whose folders go at once.
const promptly = "file.delete.delay.ms=0"

// Leader and followers move at once under load, within the rate, and stay in sync and in their leader epoch. A follower
// loses power in the middle of it. Afterwards the old directories may be lost.
func TestReplicasMoveBetweenDirectoriesUnderLoad(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{testbed.TwoDirectories, moveRate + "10000"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		createReplicated(c, "t", 1, promptly, "internal.segment.bytes=20000", "remote.storage.enable=false")
		load := newLoad(c, "t")
		for range 10 {
			load.during("t", func() {})
		}
		leader, epoch, begun := c.LeaderOf("t", 0), c.LeaderEpoch("t", 0), time.Now()
		to := map[int]string{}
		for _, id := range c.Running() {
			load.during("t", func() { to[id] = moveAway(c, id, "t") })
		}
		c.Sleep(2 * time.Second)
		_, future := placeOf(c, leader, "t")
		if limit := int64(10000*time.Since(begun).Seconds()) + 20000; future == nil || future.Size == 0 || future.Size > limit || future.OffsetLag == 0 {
			t.Fatalf("after %v the copy is %+v", time.Since(begun), future)
		}
		follower := c.Others(leader, c.Controller())[0]
		load.during("t", func() { c.Crash(machine.LoseSome, follower) })
		c.Begin(follower)
		c.AwaitInSync("t")
		epoch = max(epoch, c.LeaderEpoch("t", 0)) // which follows from the power cut
		for _, id := range c.Running() {
			load.during("t", func() { awaitPlace(c, id, "t", to[id]) })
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
		load.ledger.check(t, 0, records)
		expectOnceInOrder(t, records, load.sent)
	})
}

// A node that is alone moves a tiered partition there and back, cancels a move, and stays at level 0.
func TestASoleReplicaMovesOnASingleNode(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{testbed.TwoDirectories, moveRate + "5000"}, func(c *testbed.Cluster) {
		c.BeginAt(0, 1)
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
		if level := c.Level(1); level != 0 {
			t.Errorf("the node is at level %d", level)
		}
	})
}

// As kafka-reassign-partitions does with log_dirs: the directory is asked for before the broker has the replica.
func TestAReplicaArrivesInThePreferredDirectory(t *testing.T) {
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

// Nobody restarts a broker whose replica is damaged or wiped: it is copied anew, and then has everything alone.
func TestADamagedReplicaIsReplacedWhileItsBrokerRuns(t *testing.T) {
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
				if offline := total(c, "storage_offline_logs"); offline != 0 {
					t.Errorf("%v logs count as offline", offline)
				}
				c.Stop(5 - test.broker)
				testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
			})
		})
	}
}

// The last replica in sync keeps its log although it is damaged, and serves the rest of it.
func TestTheBestReplicaIsNotGivenUp(t *testing.T) {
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

// A log directory is lost under a running broker, whose replica goes to its other one. When that is lost, too, it goes
// to another broker. A partition that has no other replica stays, for somebody may bring the disk back.
func TestReplicasLeaveDirectoriesThatFail(t *testing.T) {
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

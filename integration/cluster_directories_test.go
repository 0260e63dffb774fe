//go:build integration

package integration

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

	"github.com/firnlog/firn/internal/vfs"
)

const (
	firstDirectory  = dataDir + "/log"
	secondDirectory = dataDir + "/log2"
	twoDirectories  = "log.dirs=" + firstDirectory + "," + secondDirectory
	moveRate        = "replica.alter.log.dirs.io.max.bytes.per.second="
)

// moveTo asks a broker to move its replica of a partition to one of its log directories.
func (c *cluster) moveTo(broker int, dir, topic string, partition int32) error {
	client := c.clientOf(broker)
	defer client.Close()
	request := kmsg.NewPtrAlterReplicaLogDirsRequest()
	request.Dirs = []kmsg.AlterReplicaLogDirsRequestDir{{
		Dir:    try(filepath.Abs(dir)).orFail(c.t),
		Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: topic, Partitions: []int32{partition}}},
	}}
	ctx, cancel := patient()
	defer cancel()
	response, err := request.RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

// placeOf is the directory of a broker's replica of the first partition of a topic, and the copy that is on its way.
func (c *cluster) placeOf(broker int, topic string) (dir string, future *kadm.DescribedLogDirPartition) {
	c.t.Helper()
	admin := kadm.NewClient(c.clientOf(broker))
	defer admin.Close()
	dirs, _ := admin.DescribeBrokerLogDirs(c.context(), int32(broker), kadm.TopicsSet{topic: {0: {}}})
	dirs.EachPartition(func(p kadm.DescribedLogDirPartition) {
		if p.IsFuture {
			future = &p
		} else {
			dir = path.Join(dataDir, filepath.Base(p.Dir))
		}
	})
	return dir, future
}

// moveAway begins to move a replica to the other one of two directories, which it returns.
func (c *cluster) moveAway(broker int, topic string) (to string) {
	c.t.Helper()
	to = firstDirectory
	if dir, _ := c.placeOf(broker, topic); dir == to {
		to = secondDirectory
	}
	must(c.t, c.moveTo(broker, to, topic, 0))
	return to
}

// awaitPlace waits until a replica is in a directory, and nothing else of it is on the broker's disks.
func (c *cluster) awaitPlace(broker int, topic, want string) {
	c.t.Helper()
	c.poll(5*time.Minute, time.Second, fmt.Sprintf("%s is in %s of broker %d alone", topic, want, broker), func() bool {
		dir, future := c.placeOf(broker, topic)
		return dir == want && future == nil && slices.Equal(c.foldersNamed(broker, topic), []string{want + "/" + topic + "-0"})
	})
}

func (c *cluster) foldersNamed(broker int, topic string) (folders []string) {
	for _, dir := range []string{firstDirectory, secondDirectory} {
		names, _ := c.members[broker].disks.Files.List(dir)
		for _, name := range names {
			if strings.HasPrefix(name, topic+"-0") {
				folders = append(folders, dir+"/"+name)
			}
		}
	}
	return folders
}

// loseFolder removes the folder of a replica behind the back of its broker.
func (c *cluster) loseFolder(broker int, topic string, partition int32) {
	c.t.Helper()
	for _, dir := range []string{firstDirectory, secondDirectory} {
		must(c.t, c.members[broker].disks.Files.RemoveAll(fmt.Sprint(dir, "/", topic, "-", partition)))
	}
}

// promptly are settings of a topic whose folders go at once.
const promptly = "file.delete.delay.ms=0"

// Leader and followers move at once under load, within the rate, and stay in sync and in their leader epoch. A follower
// loses power in the middle of it. Afterwards the old directories may be lost.
func TestReplicasMoveBetweenDirectoriesUnderLoad(t *testing.T) {
	inCluster(t, 1, 3, []string{twoDirectories, moveRate + "10000"}, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createReplicated("t", 1, promptly, "internal.segment.bytes=20000", "remote.storage.enable=false")
		load := c.load("t")
		for range 10 {
			load.during("t", func() {})
		}
		leader, epoch, begun := c.leaderOf("t", 0), c.leaderEpoch("t", 0), time.Now()
		to := map[int]string{}
		for _, id := range c.running() {
			load.during("t", func() { to[id] = c.moveAway(id, "t") })
		}
		c.sleep(2 * time.Second)
		_, future := c.placeOf(leader, "t")
		if limit := int64(10000*time.Since(begun).Seconds()) + 20000; future == nil || future.Size == 0 || future.Size > limit || future.OffsetLag == 0 {
			t.Fatalf("after %v the copy is %+v", time.Since(begun), future)
		}
		follower := c.others(leader, c.controller())[0]
		load.during("t", func() { c.crash(loseSome, follower) })
		c.begin(follower)
		c.inSync("t")
		epoch = max(epoch, c.leaderEpoch("t", 0)) // which follows from the power cut
		for _, id := range c.running() {
			load.during("t", func() { c.awaitPlace(id, "t", to[id]) })
		}
		if now := c.leaderEpoch("t", 0); now != epoch || len(c.partition("t").ISR) != 3 {
			t.Errorf("leader epoch %d after %d: %+v", now, epoch, c.partition("t"))
		}
		c.stop(1, 2, 3)
		for id, dir := range to {
			c.member(id).settings = []string{"log.dirs=" + dir}
		}
		c.begin(1, 2, 3)
		c.inSync("t")
		records := c.read("t", 0, 0)
		load.ledger.check(t, 0, records)
		expectOnceInOrder(t, records, load.sent)
	})
}

// A node that is alone moves a tiered partition there and back, cancels a move, and stays at level 0.
func TestASoleReplicaMovesOnASingleNode(t *testing.T) {
	inCluster(t, 1, 1, []string{twoDirectories, moveRate + "5000"}, func(c *cluster) {
		c.beginAt(0, 1)
		c.createTopic("t", 1, tiered(map[string]string{"file.delete.delay.ms": "0", "local.retention.ms": "5000"}))
		sent := c.batches("t", 0, 0, 600)
		home, _ := c.placeOf(1, "t")
		c.moveAway(1, "t")
		must(t, c.moveTo(1, home, "t", 0))
		c.awaitPlace(1, "t", home)
		for _, end := range []loss{loseAllUnsynced, loseNothing} {
			to := c.moveAway(1, "t")
			sent = append(sent, c.batches("t", 0, len(sent), 600)...)
			c.awaitPlace(1, "t", to)
			sent = append(sent, c.batches("t", 0, len(sent), 100)...)
			c.crash(end, 1)
			c.begin(1)
			c.awaitPlace(1, "t", to)
			expectSame(t, c.read("t", 0, 0), sent)
		}
		if level := c.level(1); level != 0 {
			t.Errorf("the node is at level %d", level)
		}
	})
}

// As kafka-reassign-partitions does with log_dirs: the directory is asked for before the broker has the replica.
func TestAReplicaArrivesInThePreferredDirectory(t *testing.T) {
	inCluster(t, 1, 1, []string{twoDirectories, moveRate + "1"}, func(c *cluster) {
		c.begin(1)
		c.begin(2)
		for topic, dir := range map[string]string{"a": firstDirectory, "b": firstDirectory, "c": secondDirectory} {
			c.createOn([]int{1}, topic, nil)
			sent := c.batches(topic, 0, 0, 100)
			if err := c.moveTo(2, dir, topic, 0); !errors.Is(err, kerr.ReplicaNotAvailable) {
				t.Fatal(err)
			}
			c.moveReplicas(topic, 0, 2)
			c.awaitISR(topic, 2)
			c.restart(2)
			c.awaitPlace(2, topic, dir)
			expectSame(t, c.read(topic, 0, 0), sent)
		}
	})
}

// Nobody restarts a broker whose replica is damaged or wiped: it is copied anew, and then has everything alone.
func TestADamagedReplicaIsReplacedWhileItsBrokerRuns(t *testing.T) {
	for name, test := range map[string]struct {
		broker int
		damage func(c *cluster, files *vfs.Mem)
	}{
		"the folder of a follower": {3, func(c *cluster, _ *vfs.Mem) { c.loseFolder(3, "t", 0) }},
		"the folder of the leader": {2, func(c *cluster, _ *vfs.Mem) { c.loseFolder(2, "t", 0) }},
		"a segment of the leader": {2, func(c *cluster, files *vfs.Mem) {
			file := try(files.OpenReadWrite(firstDirectory + "/t-0/00000000000000000000.log")).orFail(c.t)
			try(file.WriteAt(make([]byte, 100), 0)).orFail(c.t)
			must(c.t, file.Close())
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inPair(t, "1", func(c *cluster) {
				c.configure(1, "t", promptly)
				sent := c.batches("t", 0, 0, 100)
				whole := c.logOf(2, "t", 0)
				test.damage(c, c.members[test.broker].disks.Files)
				expectSame(t, c.read("t", 0, 0), sent)
				c.sleep(20 * time.Second)
				c.awaitISR("t", 2, 3)
				c.awaitPlace(test.broker, "t", firstDirectory)
				if !slices.Equal(c.logOf(test.broker, "t", 0), whole) {
					t.Error("the replica is not what it was")
				}
				if offline := c.total("storage_offline_logs"); offline != 0 {
					t.Errorf("%v logs count as offline", offline)
				}
				c.stop(5 - test.broker)
				expectSame(t, c.read("t", 0, 0), sent)
			})
		})
	}
}

// The last replica in sync keeps its log although it is damaged, and serves the rest of it.
func TestTheBestReplicaIsNotGivenUp(t *testing.T) {
	inPair(t, "1", func(c *cluster) {
		c.configure(1, "t", "internal.segment.bytes=5000")
		c.stop(3)
		sent := c.batches("t", 0, 0, 200)
		c.restart(2) // so that it has no file open
		first := firstDirectory + "/t-0/00000000000000000000.log"
		files := c.members[2].disks.Files
		must(t, files.Rename(first, "elsewhere"))
		c.begin(3) // asks for it in vain
		c.sleep(time.Minute)
		expectSame(t, c.readTo("t", 0, 100, 200), sent[100:])
		must(t, files.Rename("elsewhere", first))
		c.awaitISR("t", 2, 3)
		expectSame(t, c.read("t", 0, 0), sent)
	})
}

// A log directory is lost under a running broker, whose replica goes to its other one. When that is lost, too, it goes
// to another broker. A partition that has no other replica stays, for somebody may bring the disk back.
func TestReplicasLeaveDirectoriesThatFail(t *testing.T) {
	inCluster(t, 1, 1, []string{twoDirectories}, func(c *cluster) {
		c.begin(1)
		c.begin(2, 3)
		c.createOn([]int{2, 3}, "t", map[string]string{"remote.storage.enable": "false"})
		c.createOn([]int{2}, "sole", nil)
		sent := c.batches("t", 0, 0, 100)
		lost, _ := c.placeOf(2, "t")
		other := map[string]string{firstDirectory: secondDirectory, secondDirectory: firstDirectory}[lost]
		must(t, c.members[2].disks.Files.RemoveAll(lost))
		c.awaitPlace(2, "t", other)
		c.awaitISR("t", 2, 3)
		must(t, c.members[2].disks.Files.RemoveAll(other))
		c.awaitISR("t", 1, 3)
		c.within(time.Minute, "broker 2 has no replica", func() bool { return slices.Equal(c.partition("t").Replicas, []int32{1, 3}) })
		if sole := c.partition("sole"); !slices.Equal(sole.Replicas, []int32{2}) || sole.Leader != -1 {
			t.Errorf("%+v", sole)
		}
		c.crash(loseNothing, 2)
		c.stop(3)
		expectSame(t, c.read("t", 0, 0), sent)
	})
}

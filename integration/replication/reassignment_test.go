//go:build integration

package replication

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

func expectUnderWay(c *testbed.Cluster, want ...string) {
	c.Helper()
	for _, id := range c.Running() {
		if got := c.Reassignments(id); !slices.Equal(got, want) {
			c.Errorf("node %d lists %q, want %q", id, got, want)
		}
	}
}

// inFive plays a scenario with three voters and two more brokers. What is deleted leaves the disks at once.
func inFive(t *testing.T, settings []string, body func(c *testbed.Cluster)) {
	t.Helper()
	testbed.InCluster(t, 1, 3, append(settings, "log.segment.delete.delay.ms=100"), func(c *testbed.Cluster) {
		c.Begin(1, 2, 3, 4, 5)
		body(c)
	})
}

// slowCopies have a replica that is added to a topic with slowTopic copy 200 kB at once, and 20 kB a second from then on.
func slowCopies() []string {
	return []string{"follower.replication.throttled.rate=20000", "replica.fetch.max.bytes=20000"}
}

// slowTopic makes the topic "t" with some 600 kB, and gives the load that has written them.
func slowTopic(c *testbed.Cluster, ids ...int) *testbed.Load {
	c.Helper()
	c.CreateOn(ids, "t", map[string]string{"remote.storage.enable": "false", "follower.replication.throttled.replicas": "*"})
	l := &testbed.Load{Next: 60}
	l.Stream = c.NewStream(&l.Ledger, kgo.ProducerBatchMaxBytes(11_000), kgo.ProducerBatchCompression(kgo.NoCompression()))
	c.Must(testbed.InitProducerID(l.Client))
	l.Send(testbed.Numbered("t", 0, 0, l.Next, 10_000)...)
	l.Wait()
	return l
}

// expectSameReplicas checks that the logs of all replicas come to be the same.
func expectSameReplicas(c *testbed.Cluster, same func(a, b []byte) bool, topics ...string) {
	c.Helper()
	for name, topic := range testbed.Try(c.Admin().ListTopicsWithInternal(c.Ctx(), topics...)).OrFail(c.T) {
		for number, partition := range topic.Partitions {
			c.Within(time.Minute, fmt.Sprintf("all replicas of %s-%d are the same", name, number), func() bool {
				first := c.LogOf(int(partition.Replicas[0]), name, number)
				for _, other := range partition.Replicas[1:] {
					if !same(first, c.LogOf(int(other), name, number)) {
						return false
					}
				}
				return true
			})
		}
	}
}

// A partition gets other followers, another leader, fewer and more replicas and another order, while a producer and a
// consumer go on.
//
//suite:race
func TestReassignmentUnderLoad(t *testing.T) {
	inFive(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
		load := c.NewLoad()
		stop := c.Follow("t", 0, &load.Ledger)
		for _, target := range [][]int32{{1, 2, 4}, {5, 3, 4}, {4, 5, 3}, {3, 4}, {4}, {2}, {1, 5, 2}} {
			load.During("t", func() { c.MoveReplicas("t", 0, target...) })
			load.During("t", func() { c.AwaitReplicas("t", 0, target...) })
		}
		expectUnderWay(c)
		stop()
		load.ExpectAll()
		expectSameReplicas(c, bytes.Equal, "t")
	})
}

func TestReassignmentIsListedRedirectedAndCancelled(t *testing.T) {
	inFive(t, slowCopies(), func(c *testbed.Cluster) {
		load := slowTopic(c, 1, 2)
		c.MoveReplicas("t", 0, 1, 4)
		c.Sleep(2 * time.Second)
		expectUnderWay(c, "t-0 [1 4 2] +[4] -[2]")
		c.ExpectTotals("in a move", map[string]float64{"reassigningpartitions": 1, "underreplicatedpartitions": 0})
		dirs := testbed.Try(c.Admin().DescribeBrokerLogDirs(c.Ctx(), 4, nil)).OrFail(t)
		copied, _ := dirs.LookupPartition("t", 0)
		if has := copied.Size / 10_000; has < 20 || has > 30 || has+copied.OffsetLag != 60 {
			t.Errorf("the added replica has %d bytes and lacks %d of 60 records", copied.Size, copied.OffsetLag)
		}

		// New partitions have as many replicas as the first one is to have.
		add := kmsg.NewPtrCreatePartitionsRequest()
		for count, want := range map[int]error{1: kerr.InvalidReplicaAssignment, 2: nil, 3: kerr.InvalidReplicaAssignment} {
			add.ValidateOnly, add.Topics = true, []kmsg.CreatePartitionsRequestTopic{{
				Topic: "t", Count: 2, Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: []int32{5, 4, 3}[:count]}},
			}}
			if got := kerr.ErrorForCode(testbed.Try(add.RequestWith(c.Ctx(), c.Client())).OrFail(t).Topics[0].ErrorCode); got != want {
				t.Errorf("a new partition with %d replicas: %v", count, got)
			}
		}

		load.During("t", func() { c.MoveReplicas("t", 0, 5, 2) })
		expectUnderWay(c, "t-0 [5 2 1] +[5] -[1]")
		load.During("t", func() { c.MoveReplicas("t", 0) })
		expectUnderWay(c)
		c.AwaitReplicas("t", 0, 2, 1)
		if err := testbed.TryMoveReplicas(c.Client(), "t", 0); !errors.Is(err, kerr.NoReassignmentInProgress) {
			t.Errorf("cancelled again: %v", err)
		}
		load.ExpectAll()
	})
}

func TestReassignmentSurvivesPowerLoss(t *testing.T) {
	for name, who := range map[string]func(*testbed.Cluster) int{
		"of the source": func(*testbed.Cluster) int { return 4 }, "of the target": func(*testbed.Cluster) int { return 5 },
		"of the controller": (*testbed.Cluster).Controller,
	} {
		t.Run(name, func(t *testing.T) {
			inFive(t, slowCopies(), func(c *testbed.Cluster) {
				load := slowTopic(c, 4)
				load.During("t", func() { c.MoveReplicas("t", 0, 5) })
				c.Sleep(2 * time.Second)
				expectUnderWay(c, "t-0 [5 4] +[5] -[4]")
				load.During("t", func() {
					id := who(c)
					c.Crash(machine.LoseAllUnsynced, id)
					c.Sleep(12 * time.Second)
					c.Begin(id)
				})
				c.AwaitReplicas("t", 0, 5)
				load.ExpectAll()
			})
		})
	}
}

// The others delete their logs when a move ends. The one that is left loses power at that moment, before it knows.
func TestReassignmentLeavesAllRecordsOnRemainingDisks(t *testing.T) {
	for name, from := range map[string][]int{"an added replica": {4}, "a follower": {4, 5}, "the leader": {5, 4}} {
		t.Run(name, func(t *testing.T) {
			inFive(t, nil, func(c *testbed.Cluster) {
				c.CreateOn(from, "t", map[string]string{"remote.storage.enable": "false"})
				sent := c.ProduceBatches("t", 0, 0, 40)
				for id := 1; id <= 3; id++ {
					c.Network.Delay(testbed.HostName(id), testbed.HostName(5), 50*time.Millisecond)
				}
				testbed.Must(t, testbed.TryMoveReplicas(c.ClientOf(4).SeedBrokers()[0], "t", 0, 5))
				c.Await(time.Minute, time.Millisecond, "the source lets go", func() bool {
					_, err := c.Members[4].Disks.Files.Stat(machine.DataDir + "/log/t-0")
					return err != nil
				})
				c.Crash(machine.LoseAllUnsynced, 5)
				c.Begin(5)
				c.AwaitReplicas("t", 0, 5)
				testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
			})
		})
	}
}

// A broker is away while two of its replicas are taken from it. One comes back, after a key has been deleted and its
// tombstone cleaned away.
//
// Reassignment and compaction: a broker that gets a replica back has no key that was deleted meanwhile. The offset up
// to which tombstones may be removed waits for all assigned replicas.
func TestReassignmentRemovesReplicasOfBrokerThatWasDown(t *testing.T) {
	inFive(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 5}, "gone", nil)
		c.CreateOn([]int{1, 5}, "t", testbed.Compacted(map[string]string{"delete.retention.ms": "1000", "remote.storage.enable": "false"}))
		c.ProduceBatches("gone", 0, 0, 20)
		client := c.Client()
		c.Produce(client, &kgo.Record{Topic: "t", Key: []byte("deleted"), Value: []byte("a value that goes")})
		c.Stop(5)
		c.MoveReplicas("gone", 0, 1)
		c.MoveReplicas("t", 0, 1)
		c.Produce(client, &kgo.Record{Topic: "t", Key: []byte("deleted")})
		c.Await(5*time.Minute, 15*time.Second, "the tombstone is gone", func() bool {
			c.Produce(client, &kgo.Record{Topic: "t", Key: []byte("other"), Value: make([]byte, 600)})
			c.Produce(client, &kgo.Record{Topic: "t", Key: []byte("other"), Value: make([]byte, 600)})
			return !bytes.Contains(c.LogOf(1, "t", 0), []byte("deleted"))
		})
		c.MoveReplicas("t", 0, 1, 5)
		c.Begin(5)
		c.AwaitReplicas("gone", 0, 1)
		c.AwaitReplicas("t", 0, 1, 5)
		if bytes.Contains(c.LogOf(5, "t", 0), []byte("deleted")) {
			t.Error("the deleted key is back")
		}
	})
}

// The local tail would take ten seconds within the throttle, the history minutes.
//
// Reassignment and tiered storage: only records that are not in the bucket are copied.
func TestReassignmentCopiesNoRemoteSegments(t *testing.T) {
	inFive(t, []string{"leader.replication.throttled.rate=2000", "replica.fetch.max.bytes=2000"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{4}, "t", testbed.Tiered(map[string]string{
			"internal.segment.bytes": "50000", "local.retention.ms": "-2", "leader.replication.throttled.replicas": "*",
		}))
		load := &testbed.Load{Next: 400}
		load.Stream = c.NewStream(&load.Ledger, kgo.ProducerBatchMaxBytes(1500), kgo.ProducerBatchCompression(kgo.NoCompression()))
		testbed.Must(t, testbed.InitProducerID(load.Client))
		load.Send(testbed.Numbered("t", 0, 0, load.Next, 1000)...)
		load.Wait()
		c.Sleep(30 * time.Second)
		all := len(c.LogOf(4, "t", 0))
		c.TakesSeconds(5, 20, func() {
			c.MoveReplicas("t", 0, 5)
			c.AwaitReplicas("t", 0, 5)
		})
		if copied := len(c.LogOf(5, "t", 0)); copied == 0 || copied > 50_000 || all < 400_000 {
			t.Errorf("%d bytes were copied of %d", copied, all)
		}
		load.During("t", func() {})
		load.ExpectAll()
	})
}

// 40 partitions of 20 kB move at 20 kB a second, of which ten seconds are saved up. An answer has room for two of them.
func TestReassignmentThrottleCoversAllPartitions(t *testing.T) {
	for _, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			settings := []string{role + ".replication.throttled.rate=20000", "replica.fetch.response.max.bytes=45000"}
			testbed.InCluster(t, 1, 1, settings, func(c *testbed.Cluster) {
				const partitions = 40
				c.Begin(1)
				c.CreateTopic("t", partitions, map[string]string{role + ".replication.throttled.replicas": "*", "remote.storage.enable": "false"})
				client := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
				var moves kadm.AlterPartitionAssignmentsReq
				for partition := range int32(partitions) {
					c.Produce(client, testbed.Numbered("t", partition, 0, 1, 20_000)...)
					moves.Assign("t", partition, []int32{2})
				}
				c.Begin(2)
				testbed.Must(t, testbed.Try(c.Admin().AlterPartitionAssignments(c.Ctx(), moves)).OrFail(t).Error())
				c.Sleep(10 * time.Second)
				if left := len(c.Reassignments(1)); left < 17 || left > 23 {
					t.Errorf("after ten seconds %d partitions are under way, want half of them", left)
				}
				c.TakesSeconds(15, 25, func() {
					c.Await(time.Minute, time.Second, "all have moved", func() bool { return len(c.Reassignments(1)) == 0 })
				})
			})
		})
	}
}

// The journals of groups and transactions go to other brokers and come back. They stay at two replicas, although their
// topics have wanted three.
func TestReassignmentMovesCoordinators(t *testing.T) {
	inFive(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", nil)
		groups := testbed.GroupOffsets{"a": 1, "b": 2, "c": 3, "d": 4}
		groups.Commit(c, 1, "t")
		payer := c.Client(kgo.TransactionalID("payer"))
		for round, target := range [][]int32{{4, 5}, {1, 2}, {5, 4}} {
			testbed.Must(t, payer.BeginTransaction())
			c.Produce(payer, testbed.Numbered("t", 0, round, 1, 10)...)
			for _, topic := range []string{"__consumer_offsets", "__transaction_state"} {
				for partition := range int32(2) {
					c.MoveReplicas(topic, partition, target...)
					c.AwaitReplicas(topic, partition, target...)
				}
			}
			testbed.Must(t, payer.EndTransaction(c.Ctx(), kgo.TryCommit))
			groups.Expect(c, 3, "t")
			if offsets, err := c.Admin().FetchOffsets(c.Ctx(), "a"); err != nil || (len(offsets) > 0) != (round < 2) {
				t.Errorf("in round %d the group that is deleted in round 1 has %v, %v", round, offsets, err)
			}
			groups["b"]++
			if round == 1 {
				testbed.Try(c.Admin().DeleteGroup(c.Ctx(), "a")).OrFail(t)
				delete(groups, "a")
			}
			groups.Commit(c, 3, "t")
		}
		expectUnderWay(c)
		if paid := c.CommittedValues("t"); len(paid) != 3 {
			t.Errorf("committed are %q", paid)
		}
	})
}

// Broker 4 is drained and forgotten. Broker 5 is lost with the only replica of a partition, which has to be given up first.
func TestReassignmentAndUnregistrationRemoveBrokers(t *testing.T) {
	inFive(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{4, 1}, "drained", nil)
		c.CreateOn([]int{5}, "t", map[string]string{"remote.storage.enable": "false"})
		sent := c.ProduceBatches("drained", 0, 0, 20)
		c.ProduceBatches("t", 0, 0, 20)
		broker := c.ClientOf(2).SeedBrokers()[0]
		rejected := func(id int, words string) {
			t.Helper()
			if err := testbed.Unregister(broker, id); !errors.Is(err, kerr.InvalidRequest) || !strings.Contains(err.Error(), words) {
				t.Errorf("broker %d: %v", id, err)
			}
		}
		c.MoveReplicas("drained", 0, 2, 1)
		c.AwaitReplicas("drained", 0, 2, 1)
		rejected(4, "stop it first")
		c.Stop(4, 5)
		testbed.Must(t, testbed.Unregister(broker, 4))
		rejected(5, "(1, such as t-0): start it and reassign them")

		c.MoveReplicas("t", 0, 3)
		rejected(5, "unclean election")
		testbed.Must(t, c.Elect(kadm.ElectLiveReplica, "t"))
		c.AwaitReplicas("t", 0, 3)
		testbed.Must(t, testbed.Unregister(broker, 5))
		c.Within(10*time.Second, "only the voters follow the log", func() bool { return len(c.Quorum(1).Observers) == 0 })
		if err := testbed.TryMoveReplicas(broker, "t", 0, 4); !errors.Is(err, kerr.InvalidReplicaAssignment) {
			t.Errorf("a move to a broker that is forgotten: %v", err)
		}
		testbed.ExpectSame(t, c.Read("drained", 0, 0), sent)

		c.Begin(5) // what it alone has is for a person to judge
		left := testbed.Try(c.Members[5].Disks.Files.List(machine.DataDir + "/log")).OrFail(t)
		if !slices.ContainsFunc(left, func(name string) bool { return strings.HasPrefix(name, "t-0.") && strings.HasSuffix(name, "-stray") }) {
			t.Errorf("the broker that was given up has %q", left)
		}
	})
}

// The former controller's image still names it as the controller, and has the replicas that the request asks for.
func TestReassignmentIsNotAcknowledgedByFormerController(t *testing.T) {
	testbed.WithHangingDisks(t, func(c *testbed.Cluster) {
		former := c.Controller()
		others := c.Others(former)
		first, second := int32(others[0]), int32(others[1])
		c.CreateOn(others, "t", nil)
		c.Sleep(time.Second)
		c.Member(former).Hung.Set(true, false)
		c.TryCreate(others[0], "new") // the image stops at the creation of a log
		c.Within(time.Minute, "another node is the controller", func() bool {
			return slices.Contains(others, int(c.Inspect(others[0]).Image().Controller))
		})
		c.Must(testbed.TryMoveReplicas(c.ClientOf(others[0]).SeedBrokers()[0], "t", 0, second, first))

		// The response may time out, because it waits for the image.
		err := testbed.TryMoveReplicas(c.ClientOf(former).SeedBrokers()[0], "t", 0, first, second)
		c.Sleep(time.Second)
		if got := c.Operator(others[0]).Describe("t").Partitions[0].Replicas; !slices.Equal(got, []int32{first, second}) {
			t.Errorf("the reassignment to [%d %d] returned %v, and the replicas are %v", first, second, err, got)
		}
	})
}

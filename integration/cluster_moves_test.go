//go:build integration

package integration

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
)

// tryMoveReplicas asks a broker to give a partition other replicas. Without any it cancels the move.
func tryMoveReplicas(broker kmsg.Requestor, topic string, partition int32, replicas ...int32) error {
	ctx, cancel := patient()
	defer cancel()
	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	request.TimeoutMillis = 2000
	request.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic:      topic,
		Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: partition, Replicas: replicas}},
	}}
	response, err := request.RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	if response.ErrorCode != 0 {
		return explained(response.ErrorCode, response.ErrorMessage)
	}
	answer := response.Topics[0].Partitions[0]
	return explained(answer.ErrorCode, answer.ErrorMessage)
}

// explained is the error of a code, with what the broker has said about it.
func explained(code int16, message *string) error {
	if code == 0 || message == nil {
		return kerr.ErrorForCode(code)
	}
	return fmt.Errorf("%s: %w", *message, kerr.ErrorForCode(code))
}

// moveReplicas begins or cancels a move, by way of the last node that runs: mostly that is not the controller.
func (c *cluster) moveReplicas(topic string, partition int32, replicas ...int32) {
	c.t.Helper()
	client := c.clientOf(slices.Max(c.running()))
	defer client.Close()
	must(c.t, tryMoveReplicas(client.SeedBrokers()[0], topic, partition, replicas...))
}

// underWay are all moves as a node lists them.
func (c *cluster) underWay(id int) (moves []string) {
	c.t.Helper()
	o := c.operator(id)
	defer o.client.Close()
	response := try(ask[*kmsg.ListPartitionReassignmentsResponse](o, kmsg.NewPtrListPartitionReassignmentsRequest())).orFail(c.t)
	must(c.t, kerr.ErrorForCode(response.ErrorCode))
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			moves = append(moves, fmt.Sprintf("%s-%d %v +%v -%v", topic.Topic, p.Partition, p.Replicas, p.AddingReplicas, p.RemovingReplicas))
		}
	}
	return moves
}

func (c *cluster) expectUnderWay(want ...string) {
	c.t.Helper()
	for _, id := range c.running() {
		if got := c.underWay(id); !slices.Equal(got, want) {
			c.t.Errorf("node %d lists %q, want %q", id, got, want)
		}
	}
}

// holders are the nodes that run and have a folder of a partition, one that waits for its deletion too.
func (c *cluster) holders(topic string, partition int32) (ids []int32) {
	folder := fmt.Sprint(topic, "-", partition)
	for _, id := range c.running() {
		if slices.ContainsFunc(try(c.members[id].disks.Files.List(dataDir+"/log")).orFail(c.t), func(name string) bool {
			return name == folder || strings.HasPrefix(name, folder+".")
		}) {
			ids = append(ids, int32(id))
		}
	}
	return ids
}

// awaitReplicas waits until a partition has just these replicas, all in sync, and no other disk has anything of it.
func (c *cluster) awaitReplicas(topic string, partition int32, replicas ...int32) {
	c.t.Helper()
	c.within(2*time.Minute, fmt.Sprintf("%s-%d is on %v", topic, partition, replicas), func() bool {
		if !slices.Equal(c.holders(topic, partition), slices.Sorted(slices.Values(replicas))) {
			return false
		}
		p := c.partitionsBy(int(replicas[0]), topic)[partition]
		return slices.Equal(p.Replicas, replicas) && len(p.ISR) == len(replicas) && p.Leader >= 0
	})
}

// inFive plays a scenario with three voters and two more brokers. What is deleted leaves the disks at once.
func inFive(t *testing.T, settings []string, body func(c *cluster)) {
	t.Helper()
	inCluster(t, 1, 3, append(settings, "log.segment.delete.delay.ms=100"), func(c *cluster) {
		c.begin(1, 2, 3, 4, 5)
		body(c)
	})
}

// slowCopies have a replica that is added to a topic with slowTopic copy 200 kB at once, and 20 kB a second from then on.
func slowCopies() []string {
	return []string{"follower.replication.throttled.rate=20000", "replica.fetch.max.bytes=20000"}
}

// slowTopic makes the topic "t" with some 600 kB, and gives the load that has written them.
func (c *cluster) slowTopic(ids ...int) *load {
	c.t.Helper()
	c.createOn(ids, "t", map[string]string{"remote.storage.enable": "false", "follower.replication.throttled.replicas": "*"})
	l := &load{next: 60}
	l.stream = c.stream(&l.ledger, kgo.ProducerBatchMaxBytes(11_000), kgo.ProducerBatchCompression(kgo.NoCompression()))
	must(c.t, identify(l.client))
	l.send(numbered("t", 0, 0, l.next, 10_000)...)
	l.wait()
	return l
}

// expectAll checks that the topic "t" has all of a load, once and in order.
func (l *load) expectAll() {
	l.b.t.Helper()
	records := l.b.read("t", 0, 0)
	l.ledger.check(l.b.t, 0, records)
	expectOnceInOrder(l.b.t, records, l.sent)
}

// A partition gets other followers, another leader, fewer and more replicas and another order, while a producer and a
// consumer go on.
func TestPartitionsMoveUnderLoad(t *testing.T) {
	inFive(t, nil, func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
		load := c.load("t")
		stop := c.follow("t", 0, &load.ledger)
		for _, target := range [][]int32{{1, 2, 4}, {5, 3, 4}, {4, 5, 3}, {3, 4}, {4}, {2}, {1, 5, 2}} {
			load.during("t", func() { c.moveReplicas("t", 0, target...) })
			load.during("t", func() { c.awaitReplicas("t", 0, target...) })
		}
		c.expectUnderWay()
		stop()
		load.expectAll()
		c.expectSameReplicas(bytes.Equal, "t")
	})
}

func TestAMoveIsWatchedRedirectedAndCancelled(t *testing.T) {
	inFive(t, slowCopies(), func(c *cluster) {
		load := c.slowTopic(1, 2)
		c.moveReplicas("t", 0, 1, 4)
		c.sleep(2 * time.Second)
		c.expectUnderWay("t-0 [1 4 2] +[4] -[2]")
		c.expectTotals("in a move", map[string]float64{"reassigningpartitions": 1, "underreplicatedpartitions": 0})
		dirs := try(c.admin().DescribeBrokerLogDirs(c.context(), 4, nil)).orFail(t)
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
			if got := kerr.ErrorForCode(try(add.RequestWith(c.context(), c.client())).orFail(t).Topics[0].ErrorCode); got != want {
				t.Errorf("a new partition with %d replicas: %v", count, got)
			}
		}

		load.during("t", func() { c.moveReplicas("t", 0, 5, 2) })
		c.expectUnderWay("t-0 [5 2 1] +[5] -[1]")
		load.during("t", func() { c.moveReplicas("t", 0) })
		c.expectUnderWay()
		c.awaitReplicas("t", 0, 2, 1)
		if err := tryMoveReplicas(c.client(), "t", 0); !errors.Is(err, kerr.NoReassignmentInProgress) {
			t.Errorf("cancelled again: %v", err)
		}
		load.expectAll()
	})
}

func TestAMoveOutlastsAPowerCut(t *testing.T) {
	for name, who := range map[string]func(*cluster) int{
		"of the source": func(*cluster) int { return 4 }, "of the target": func(*cluster) int { return 5 },
		"of the controller": (*cluster).controller,
	} {
		t.Run(name, func(t *testing.T) {
			inFive(t, slowCopies(), func(c *cluster) {
				load := c.slowTopic(4)
				load.during("t", func() { c.moveReplicas("t", 0, 5) })
				c.sleep(2 * time.Second)
				c.expectUnderWay("t-0 [5 4] +[5] -[4]")
				load.during("t", func() {
					id := who(c)
					c.crash(loseAllUnsynced, id)
					c.sleep(12 * time.Second)
					c.begin(id)
				})
				c.awaitReplicas("t", 0, 5)
				load.expectAll()
			})
		})
	}
}

// The others delete their logs when a move ends. The one that is left loses power at that moment, before it knows.
func TestWhoIsLeftAfterAMoveHasEverythingOnItsDisk(t *testing.T) {
	for name, from := range map[string][]int{"an added replica": {4}, "a follower": {4, 5}, "the leader": {5, 4}} {
		t.Run(name, func(t *testing.T) {
			inFive(t, nil, func(c *cluster) {
				c.createOn(from, "t", map[string]string{"remote.storage.enable": "false"})
				sent := c.batches("t", 0, 0, 40)
				for id := 1; id <= 3; id++ {
					c.network.Delay(host(id), host(5), 50*time.Millisecond)
				}
				must(t, tryMoveReplicas(c.clientOf(4).SeedBrokers()[0], "t", 0, 5))
				c.poll(time.Minute, time.Millisecond, "the source lets go", func() bool {
					_, err := c.members[4].disks.Files.Stat(dataDir + "/log/t-0")
					return err != nil
				})
				c.crash(loseAllUnsynced, 5)
				c.begin(5)
				c.awaitReplicas("t", 0, 5)
				expectSame(t, c.read("t", 0, 0), sent)
			})
		})
	}
}

// A broker is away while two of its replicas are taken from it. One comes back, after a key has been deleted and its
// tombstone cleaned away.
func TestABrokerThatWasAwayKeepsNothingOfWhatWasTakenFromIt(t *testing.T) {
	inFive(t, nil, func(c *cluster) {
		c.createOn([]int{1, 5}, "gone", nil)
		c.createOn([]int{1, 5}, "t", compacted(map[string]string{"delete.retention.ms": "1000", "remote.storage.enable": "false"}))
		c.batches("gone", 0, 0, 20)
		client := c.client()
		c.produce(client, &kgo.Record{Topic: "t", Key: []byte("deleted"), Value: []byte("a value that goes")})
		c.stop(5)
		c.moveReplicas("gone", 0, 1)
		c.moveReplicas("t", 0, 1)
		c.produce(client, &kgo.Record{Topic: "t", Key: []byte("deleted")})
		c.poll(5*time.Minute, 15*time.Second, "the tombstone is gone", func() bool {
			c.produce(client, &kgo.Record{Topic: "t", Key: []byte("other"), Value: make([]byte, 600)})
			c.produce(client, &kgo.Record{Topic: "t", Key: []byte("other"), Value: make([]byte, 600)})
			return !bytes.Contains(c.logOf(1, "t", 0), []byte("deleted"))
		})
		c.moveReplicas("t", 0, 1, 5)
		c.begin(5)
		c.awaitReplicas("gone", 0, 1)
		c.awaitReplicas("t", 0, 1, 5)
		if bytes.Contains(c.logOf(5, "t", 0), []byte("deleted")) {
			t.Error("the deleted key is back")
		}
	})
}

// The local tail would take ten seconds within the throttle, the history minutes.
func TestATieredPartitionMovesWithoutItsHistory(t *testing.T) {
	inFive(t, []string{"leader.replication.throttled.rate=2000", "replica.fetch.max.bytes=2000"}, func(c *cluster) {
		c.createOn([]int{4}, "t", tiered(map[string]string{
			"internal.segment.bytes": "50000", "local.retention.ms": "-2", "leader.replication.throttled.replicas": "*",
		}))
		load := &load{next: 400}
		load.stream = c.stream(&load.ledger, kgo.ProducerBatchMaxBytes(1500), kgo.ProducerBatchCompression(kgo.NoCompression()))
		must(t, identify(load.client))
		load.send(numbered("t", 0, 0, load.next, 1000)...)
		load.wait()
		c.sleep(30 * time.Second)
		all := len(c.logOf(4, "t", 0))
		c.takesSeconds(5, 20, func() {
			c.moveReplicas("t", 0, 5)
			c.awaitReplicas("t", 0, 5)
		})
		if copied := len(c.logOf(5, "t", 0)); copied == 0 || copied > 50_000 || all < 400_000 {
			t.Errorf("%d bytes were copied of %d", copied, all)
		}
		load.during("t", func() {})
		load.expectAll()
	})
}

// 40 partitions of 20 kB move at 20 kB a second, of which ten seconds are saved up. An answer has room for two of them.
func TestAThrottleHoldsForAllPartitionsOfAMove(t *testing.T) {
	for _, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			settings := []string{role + ".replication.throttled.rate=20000", "replica.fetch.response.max.bytes=45000"}
			inCluster(t, 1, 1, settings, func(c *cluster) {
				const partitions = 40
				c.begin(1)
				c.createTopic("t", partitions, map[string]string{role + ".replication.throttled.replicas": "*", "remote.storage.enable": "false"})
				client := c.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
				var moves kadm.AlterPartitionAssignmentsReq
				for partition := range int32(partitions) {
					c.produce(client, numbered("t", partition, 0, 1, 20_000)...)
					moves.Assign("t", partition, []int32{2})
				}
				c.begin(2)
				must(t, try(c.admin().AlterPartitionAssignments(c.context(), moves)).orFail(t).Error())
				c.sleep(10 * time.Second)
				if left := len(c.underWay(1)); left < 17 || left > 23 {
					t.Errorf("after ten seconds %d partitions are under way, want half of them", left)
				}
				c.takesSeconds(15, 25, func() {
					c.poll(time.Minute, time.Second, "all have moved", func() bool { return len(c.underWay(1)) == 0 })
				})
			})
		})
	}
}

// The journals of groups and transactions go to other brokers and come back. They stay at two replicas, although their
// topics have wanted three.
func TestCoordinatorsMove(t *testing.T) {
	inFive(t, nil, func(c *cluster) {
		c.createOn([]int{1}, "t", nil)
		groups := groupOffsets{"a": 1, "b": 2, "c": 3, "d": 4}
		groups.commit(c, 1, "t")
		payer := c.client(kgo.TransactionalID("payer"))
		for round, target := range [][]int32{{4, 5}, {1, 2}, {5, 4}} {
			must(t, payer.BeginTransaction())
			c.produce(payer, numbered("t", 0, round, 1, 10)...)
			for _, topic := range []string{"__consumer_offsets", "__transaction_state"} {
				for partition := range int32(2) {
					c.moveReplicas(topic, partition, target...)
					c.awaitReplicas(topic, partition, target...)
				}
			}
			must(t, payer.EndTransaction(c.context(), kgo.TryCommit))
			groups.expect(c, 3, "t")
			if offsets, err := c.admin().FetchOffsets(c.context(), "a"); err != nil || (len(offsets) > 0) != (round < 2) {
				t.Errorf("in round %d the group that is deleted in round 1 has %v, %v", round, offsets, err)
			}
			if groups["b"]++; round == 1 {
				try(c.admin().DeleteGroup(c.context(), "a")).orFail(t)
				delete(groups, "a")
			}
			groups.commit(c, 3, "t")
		}
		c.expectUnderWay()
		if paid := c.committed("t"); len(paid) != 3 {
			t.Errorf("committed are %q", paid)
		}
	})
}

func unregister(broker kmsg.Requestor, id int) error {
	ctx, cancel := patient()
	defer cancel()
	response, err := (&kmsg.UnregisterBrokerRequest{BrokerID: int32(id)}).RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	return explained(response.ErrorCode, response.ErrorMessage)
}

// Broker 4 is drained and forgotten. Broker 5 is lost with the only replica of a partition, which has to be given up first.
func TestBrokersAreForgotten(t *testing.T) {
	inFive(t, nil, func(c *cluster) {
		c.createOn([]int{4, 1}, "drained", nil)
		c.createOn([]int{5}, "t", map[string]string{"remote.storage.enable": "false"})
		sent := c.batches("drained", 0, 0, 20)
		c.batches("t", 0, 0, 20)
		broker := c.clientOf(2).SeedBrokers()[0]
		rejected := func(id int, words string) {
			t.Helper()
			if err := unregister(broker, id); !errors.Is(err, kerr.InvalidRequest) || !strings.Contains(err.Error(), words) {
				t.Errorf("broker %d: %v", id, err)
			}
		}
		c.moveReplicas("drained", 0, 2, 1)
		c.awaitReplicas("drained", 0, 2, 1)
		rejected(4, "stop it first")
		c.stop(4, 5)
		must(t, unregister(broker, 4))
		rejected(5, "(1, such as t-0): start it and reassign them")

		c.moveReplicas("t", 0, 3)
		rejected(5, "unclean election")
		must(t, c.elect(kadm.ElectLiveReplica, "t"))
		c.awaitReplicas("t", 0, 3)
		must(t, unregister(broker, 5))
		c.within(10*time.Second, "only the voters follow the log", func() bool { return len(c.quorum(1).Observers) == 0 })
		if err := tryMoveReplicas(broker, "t", 0, 4); !errors.Is(err, kerr.InvalidReplicaAssignment) {
			t.Errorf("a move to a broker that is forgotten: %v", err)
		}
		expectSame(t, c.read("drained", 0, 0), sent)

		c.begin(5) // what it alone has is for a person to judge
		left := try(c.members[5].disks.Files.List(dataDir + "/log")).orFail(t)
		if !slices.ContainsFunc(left, func(name string) bool { return strings.HasPrefix(name, "t-0.") && strings.HasSuffix(name, "-stray") }) {
			t.Errorf("the broker that was given up has %q", left)
		}
	})
}

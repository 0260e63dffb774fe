//go:build integration

package quorum

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
)

func TestVoterIsolatedAsLeaderIsReplacedAndRejoins(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.Create(1, "before")
		old := c.Controller()
		c.Cut(old)
		others := c.Others(old)
		c.Within(10*time.Second, "the others have a controller", func() bool {
			return c.TryCreate(others[0], "during") && c.ControllerOf(others[0]) != old
		})
		if c.TryCreate(old, "alone") {
			t.Error("a controller that is cut off has created a topic")
		}
		c.Heal()
		c.Within(10*time.Second, "the old controller knows what has happened", func() bool {
			return c.HasTopic(old, "before") && c.HasTopic(old, "during")
		})
		c.Create(old, "after")
		c.Agree()
	})
}

func TestVoterThatCannotSendLosesLeadership(t *testing.T) {
	testbed.InCluster(t, 2, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		old := c.Controller()
		c.DropOutgoing(old)
		c.Within(10*time.Second, "the others have a controller", func() bool {
			return c.TryCreate(c.Others(old)[0], "during")
		})
		c.Heal()
		c.Within(10*time.Second, "the old controller knows what has happened", func() bool { return c.HasTopic(old, "during") })
		c.Agree()
	})
}

// The last nodes have nobody to tell that they stop, and do not wait for somebody.
func TestVoterQuorumShutsDownQuickly(t *testing.T) {
	testbed.InCluster(t, 33, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.Create(1, "events")
		for range 5 {
			start := time.Now()
			var stopping sync.WaitGroup
			for i, id := range c.Random.Perm(3) {
				stopping.Go(func() {
					time.Sleep(time.Duration(i) * 50 * time.Millisecond)
					c.Stop(id + 1)
				})
			}
			stopping.Wait()
			if took := time.Since(start); took > time.Second {
				t.Errorf("three nodes take %v to stop", took)
			}
			c.Begin(1, 2, 3)
		}
		if !c.HasTopic(2, "events") {
			t.Error("the topic is gone")
		}
	})
}

func TestVoterMajorityIsLostAndReturns(t *testing.T) {
	testbed.InCluster(t, 3, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.Create(2, "before")
		c.Crash(machine.LoseAllUnsynced, 1, 2)
		if c.TryCreate(3, "alone") {
			t.Error("one node of three has created a topic")
		}
		c.Begin(2)
		c.Create(3, "two")
		c.Begin(1)
		c.Create(1, "three")
		c.Agree()
		for _, topic := range []string{"before", "two", "three"} {
			if !c.HasTopic(1, topic) {
				t.Errorf("%s is gone", topic)
			}
		}
	})
}

// The controller goes on looking for a node, however long that is away.
//
//suite:compat
func TestVoterServesPromptlyAfterLongDowntime(t *testing.T) {
	testbed.InCluster(t, 4, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		away := c.Others(c.Controller())[0]
		for _, pause := range []time.Duration{time.Minute, 30 * time.Minute} {
			c.Crash(machine.LoseNothing, away)
			c.Sleep(pause)
			start := time.Now()
			c.Begin(away)
			if took := time.Since(start); took > 2*time.Second {
				t.Errorf("after %v without it, node %d takes %v to serve", pause, away, took)
			}
		}
		c.Agree()
	})
}

// B lags, C loses its disk while A is down, and B asks C for its vote. C has none until it has caught up: else
// B would lead without what A and C had acknowledged.
func TestVoterWithWipedDiskDoesNotVote(t *testing.T) {
	testbed.InCluster(t, 4, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.Stop(2)
		c.Create(3, "acknowledged")
		c.Crash(machine.LoseAllUnsynced, 1, 3)
		c.Wipe(3)
		c.Start(2, 3)
		c.ExpectWaiting(2, 30*time.Second)
		c.ExpectWaiting(3, time.Second)
		c.Begin(1, 2, 3)
		if !c.HasTopic(2, "acknowledged") {
			t.Error("what was acknowledged is gone")
		}
		c.Agree()
		c.Crash(machine.LoseNothing, 1)
		c.Create(3, "by-the-wiped-one")
	})
}

// The data of a node that has always been alone gets company while it serves. One of the others dies before
// the last has caught up, and the node goes on alone.
//
//suite:race
func TestVoterSetGrowsFromSingleNode(t *testing.T) {
	testbed.InCluster(t, 5, 3, nil, func(c *testbed.Cluster) {
		c.Voters = []int{1}
		c.Begin(1)
		c.CreateTopic("events", 1, nil)
		sent := testbed.Numbered("events", 0, 0, 100, 50)
		c.Produce(c.Client(), sent...)
		c.Stop(1)

		c.Voters = []int{1, 2, 3}
		begun := time.Now()
		c.Begin(1)
		if took := time.Since(begun); took > time.Second {
			t.Errorf("a node that has not got company yet takes %v to start", took)
		}
		c.Begin(2)
		c.Create(2, "two")
		c.AwaitVoters(1)
		c.Crash(machine.LoseAllUnsynced, 2)
		c.Create(1, "still-there")
		c.Begin(3)
		c.Begin(2)
		c.AwaitVoters(1, 2, 3)
		c.Agree()
		testbed.ExpectSame(t, c.Read("events", 0, 0), sent)
		c.Crash(machine.LoseNothing, 1)
		c.Create(3, "without-the-first")
		c.Begin(1)
		testbed.ExpectSame(t, c.Read("events", 0, 0), sent)
	})
}

// removeVoter does what kafka-metadata-quorum remove-controller does.
func removeVoter(c *testbed.Cluster, id, by int) {
	c.Helper()
	o := c.Operator(by)
	defer o.Client.Close()
	request := kmsg.NewPtrRemoveRaftVoterRequest()
	request.VoterID = int32(id)
	for _, voter := range c.Quorum(by).CurrentVoters {
		if int(voter.ReplicaID) == id {
			request.VoterDirectoryID = voter.ReplicaDirectoryID
		}
	}
	response := testbed.Try(testbed.Ask[*kmsg.RemoveRaftVoterResponse](o, request)).OrFail(c.T)
	c.Must(kerr.ErrorForCode(response.ErrorCode))
}

// A removed voter stays out, whatever its settings say and with or without its disks.
func TestVoterStaysOutAfterRemoval(t *testing.T) {
	testbed.InCluster(t, 6, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		removeVoter(c, 3, 2)
		c.AwaitVoters(1, 2)
		c.Restart(3)
		c.Create(3, "by-the-broker") // it is no voter, and still a broker
		time.Sleep(time.Minute)
		c.AwaitVoters(1, 2)
		c.Crash(machine.LoseAllUnsynced, 3)
		c.Wipe(3)
		c.Start(3)
		c.ExpectWaiting(3, 30*time.Second, "[1, 2]", "add-voter")
		c.AwaitVoters(1, 2)
	})
}

// A copy of a node's disks is started elsewhere. One of the two serves, and the cluster goes on.
//
//suite:release
func TestVoterStartedTwiceFromCopiedDisk(t *testing.T) {
	for name, id := range map[string]int{"a voter": 3, "a broker": 4} {
		t.Run(name, func(t *testing.T) {
			testbed.InCluster(t, 7, 3, nil, func(c *testbed.Cluster) {
				c.Begin(1, 2, 3, 4)
				c.Create(id, "before")
				c.CopyOf(id, 13)
				c.Start(13)
				c.ExpectWaiting(13, time.Minute, fmt.Sprint("node.id=", id), "copy of this node's disks")
				if !c.Serves(id) {
					t.Error("the node does not serve any more")
				}
				c.Create(id, "after")
			})
		})
	}
	t.Run("the copy comes first", func(t *testing.T) {
		testbed.InCluster(t, 8, 3, nil, func(c *testbed.Cluster) {
			c.Begin(1, 2, 3, 4)
			c.Create(4, "before")
			c.CopyOf(4, 13)
			c.Crash(machine.LoseNothing, 4)
			c.Begin(13)
			c.Create(13, "by-the-copy")
			c.Start(4)
			time.Sleep(time.Minute)
			// The leader of the quorum reaches one of the two, and which one may change at any time. The other is told by
			// its next heartbeat that it has been replaced. Its process ends then; until it has, it may still get the log.
			c.Within(time.Minute, "at most one of the two serves", func() bool { return !c.Serves(4) || !c.Serves(13) })
			if !c.Serves(13) {
				_ = c.Member(13).StopWithin(time.Minute) // with the failure
				c.Within(time.Minute, "the node serves in the place of its copy", func() bool { return c.Serves(4) })
			}
			c.Create(1, "after")
		})
	})
}

func TestVoterJoinsAutomatically(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		joining := func(id int, roles, listeners, servers string) {
			c.Member(id).Settings = []string{
				"controller.quorum.auto.join.enable=true", "controller.quorum.voters=", "process.roles=" + roles,
				"controller.quorum.bootstrap.servers=n1:9093,n2:9093,n3:9093" + servers,
				fmt.Sprintf("listeners=%sCONTROLLER://n%d:9093", listeners, id),
			}
			c.Begin(id)
		}
		joining(4, "broker,controller", "PLAINTEXT://n4:9092,", "")
		c.AwaitVoters(1, 2, 3, 4)
		joining(5, "controller", "", ",n4:9093,n5:9093") // it finds itself in the list
		c.AwaitVoters(1, 2, 3, 4, 5)
		removeVoter(c, 4, 1)
		time.Sleep(time.Minute)
		c.AwaitVoters(1, 2, 3, 5)
	})
}

// Two of three voters are lost, with replicated topics and moves under way. What is left of each partition goes on, the
// report names the one that may lack records, and new nodes get their replicas.
func TestQuorumRecoveryWithReassignmentsInProgress(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3, 4)
		sent := map[string][]*kgo.Record{}
		for topic, on := range map[string][]int{"whole": {1, 3, 4}, "behind": {1, 4}, "to-lost": {3}, "from-lost": {1, 3}} {
			c.CreateOn(on, topic, map[string]string{"remote.storage.enable": "false"})
			sent[topic] = c.ProduceBatches(topic, 0, 0, 100)
		}
		c.Stop(4)
		c.ProduceBatches("behind", 0, 100, 20)
		sent["whole"] = append(sent["whole"], c.ProduceBatches("whole", 0, 100, 20)...)
		c.MoveReplicas("from-lost", 0, 4, 3)
		c.Crash(machine.LoseSome, 2)
		c.MoveReplicas("to-lost", 0, 2)
		c.Sleep(2 * time.Second) // what followers have is flushed
		c.Crash(machine.LoseSome, 1, 3)
		c.Wipe(1, 2)

		report := testbed.Try(c.Recover(3, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1, 2}})).OrFail(t)
		if got := fmt.Sprint(report.Behind, report.Moved); got != "[{behind 0 [4] false}] []" {
			t.Errorf("behind and moved are %s", got)
		}
		c.Begin(3, 4)
		c.Brokers = []string{testbed.Address(3)}
		c.AwaitISR("to-lost", 3)
		c.AwaitISR("from-lost", 3, 4)
		c.AwaitISR("whole", 3, 4)
		for topic, records := range sent {
			testbed.ExpectSame(t, c.Read(topic, 0, 0), records)
		}
		c.Begin(1, 2)
		c.AwaitVoters(1, 2, 3)
		c.Within(time.Minute, "topics have their replicas again", func() bool {
			return len(c.Partition("whole").ISR) == 3 && len(c.Partition("behind").ISR) == 2
		})
		if moves := c.Reassignments(3); len(moves) > 0 {
			t.Errorf("moves are left: %+v", moves)
		}
	})
}

// removals counts how often nodes say that they take a server out of the metadata quorum.
type removals struct{ atomic.Int32 }

func (r *removals) Write(line []byte) (int, error) {
	r.Add(int32(bytes.Count(line, []byte("change=remove"))))
	return len(line), nil
}

// A voter is back with an empty disk before the leader has missed it.
func TestVoterWithWipedDiskIsReplacedOnce(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		var removed removals
		c.Logs = io.MultiWriter(c.Logs, &removed)
		c.Begin(1, 2, 3)
		c.AwaitVoters(1, 2, 3)
		wiped := c.Others(c.Controller())[0]
		c.Crash(machine.LoseNothing, wiped)
		c.Wipe(wiped)
		c.Begin(wiped)
		c.Sleep(10 * time.Second)
		c.AwaitVoters(1, 2, 3)
		if removed.Load() != 1 {
			t.Errorf("it is taken out %d times", removed.Load())
		}
	})
}

func upTo(random *rand.Rand, most time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(most)))
}

// Three controllers end at once, again and again, while topics change. What was acknowledged stays.
//
//suite:compat
func TestVoterQuorumSurvivesRepeatedKills(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		history, randoms := &topicHistory{}, map[int]*rand.Rand{}
		for _, id := range c.Running() {
			randoms[id] = rand.New(rand.NewPCG(c.Seed, uint64(id)))
		}
		var round atomic.Int64
		stop := atEachNode(c, 500*time.Millisecond, func(o *testbed.Operator) {
			change := randomChange(randoms[o.Number])
			change.Topic = fmt.Sprintf("t-%d-%d", o.Number, round.Load()/2) // short histories, each over a crash
			history.do(o.Number, change, func() testbed.TopicOutcome { return o.Change(change) })
		})
		for i := range 20 {
			c.Create(1+i%3, fmt.Sprint("kept-", i))
			c.Crash([]machine.Loss{machine.LoseNothing, machine.LoseSome}[i%2], 1, 2, 3)
			c.Begin(1, 2, 3)
			c.Sleep(time.Second + upTo(c.Random, time.Second))
			round.Add(1)
		}
		stop()
		c.Agree()
		history.check(t)
		for i := range 20 {
			if !c.HasTopic(1, fmt.Sprint("kept-", i)) {
				t.Errorf("the topic that was created right before crash %d is gone", i)
			}
		}
	})
}

//go:build integration

package replication

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// inPair plays a scenario in which brokers 2 and 3 have the topic "t", and node 1 keeps the metadata. Broker 2 leads.
func inPair(t *testing.T, minimum string, body func(c *testbed.Cluster)) {
	t.Helper()
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.Begin(2, 3)
		c.CreateOn([]int{2, 3}, "t", map[string]string{"min.insync.replicas": minimum, "remote.storage.enable": "false"})
		body(c)
	})
}

// All stop in order, and lose power at the next start while they wait for each other. They still count as
// clean: two of them go on, where witnesses would wait for the third.
func TestPowerLossDuringStartupKeepsCleanShutdown(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateReplicated("t", 1)
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Cut(1) // so that nobody hands anything over
		c.Cut(2)
		c.Stop(1, 2, 3)
		c.Heal()
		for id := 1; id <= 3; id++ {
			c.Start(id)
			c.Sleep(5 * time.Second)
			c.Crash(machine.LoseAllUnsynced, id)
		}
		c.Begin(1, 2)
		c.AwaitISR("t", 1, 2)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// All are killed. They have leaders within seconds, and nobody has left an ISR.
func TestKilledReplicasRecoverWhenAllNodesAreKilled(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateReplicated("t", 1)
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Crash(machine.LoseNothing, 1, 2, 3)
		killed := time.Now()
		c.Begin(1, 2, 3)
		c.AwaitISR("t", 1, 2, 3)
		if took := time.Since(killed); took > 8*time.Second {
			t.Errorf("the partition is whole after %v", took)
		}
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
		if joined := c.Total("isrexpands_total"); joined != 0 {
			t.Errorf("%v replicas had left", joined)
		}
	})
}

// Three racks lose power, and only one disk happens to have the last records. Its broker leads, whichever
// has led before and whichever comes back last.
func TestPowerLossOfAllNodesElectsLongestLog(t *testing.T) {
	for seed := range 9 {
		lucky, last := 1+seed%3, 1+seed/3
		t.Run(fmt.Sprintf("%d has most, %d comes last", lucky, last), func(t *testing.T) {
			testbed.InCluster(t, uint64(seed), 3, nil, func(c *testbed.Cluster) {
				c.SeparateRacks(1, 2, 3)
				c.Begin(1, 2, 3)
				c.CreateReplicated("t", 1)
				sent := c.ProduceBatches("t", 0, 0, 100)
				c.Sleep(2 * time.Second)
				sent = append(sent, c.ProduceBatches("t", 0, 100, 40)...)
				early := c.Others(last)
				c.Crash(machine.LoseAllUnsynced, c.Others(lucky)...)
				c.Crash(machine.LoseNothing, lucky)
				c.Members[lucky].PowerCuts++
				if len(c.LogOf(lucky, "t", 0)) <= len(c.LogOf(lucky%3+1, "t", 0)) {
					t.Fatal("nobody has lost anything")
				}
				c.Start(early...)
				c.Sleep(time.Duration(seed%2) * 15 * time.Second)
				c.Begin(last)
				c.Ready()
				c.AwaitInSync("t")
				testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
			})
		})
	}
}

// The removed replica may have had the last records alone, so only the operator can decide to go on without it.
func TestPowerLossOfAllNodesWaitsForRemovedDirectory(t *testing.T) {
	inThreeRacks(t, func(c *testbed.Cluster) {
		c.CreateReplicated("t", 1)
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Sleep(5 * time.Second)
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		testbed.Must(t, c.Members[3].Disks.Files.RemoveAll(c.FolderOf(3, "t", 0)))
		c.Begin(1, 2, 3)
		c.Sleep(5 * time.Minute)
		if p := c.Partition("t"); p.Leader >= 0 {
			t.Fatalf("the partition is %+v", p)
		}
		c.ExpectHealth(1, "partitions_offline", "logs_offline", "backup_behind")
		testbed.Must(t, c.Elect(kadm.ElectLiveReplica, "t"))
		c.Sleep(2 * time.Minute)
		c.AwaitInSync("t")
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// inThreeRacks plays a scenario on three nodes that do not wait for their disks.
func inThreeRacks(t *testing.T, body func(c *testbed.Cluster)) {
	t.Helper()
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.SeparateRacks(1, 2, 3)
		c.Begin(1, 2, 3)
		body(c)
	})
}

// The records are only in the leader's journal.
func TestPowerLossOfAllNodesLosesNothingByDefault(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateReplicated("t", 1)
		sent := c.ProduceBatches("t", 0, 0, 200)
		leader := int(c.Partition("t").Leader)
		whole := len(c.LogOf(leader, "t", 0))
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		if len(c.LogOf(leader, "t", 0)) == whole {
			t.Error("the leader has synced its segment")
		}
		c.Begin(1, 2, 3)
		c.AwaitInSync("t")
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// Where all lose power and everything that they can, what was acknowledged more than a second before is still there.
func TestPowerLossOfSeveralRacksLosesAtMostOneSecond(t *testing.T) {
	inThreeRacks(t, func(c *testbed.Cluster) {
		c.CreateReplicated("t", 1)
		const perSecond = 10
		client, sent := c.Client(), testbed.Numbered("t", 0, 0, 47, 100)
		for _, record := range sent {
			c.Produce(client, record)
			c.Sleep(time.Second / perSecond)
		}
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.Begin(1, 2, 3)
		c.AwaitInSync("t")
		left := c.Read("t", 0, 0)
		if lost := len(sent) - len(left); lost > perSecond {
			t.Errorf("%d records are lost, of %d a second", lost, perSecond)
		}
		testbed.ExpectSame(t, left, sent[:len(left)])
	})
}

// Transactions: the power cut takes a marker, or all that the coordinator knew. The transaction ends as far
// as that is known, and readers of committed records get past it.
func TestPowerLossOfAllNodesLetsTransactionsEnd(t *testing.T) {
	for _, tc := range []struct {
		name    string
		flushed string // the topic that loses nothing
		end     func(*testbed.Cluster, *kgo.Client)
		want    []string
	}{
		{"a commit marker is lost", "__transaction_state", endLater(kgo.TryCommit), []string{"in", "behind"}},
		{"an abort marker is lost", "__transaction_state", endLater(kgo.TryAbort), []string{"behind"}},
		{"the coordinator forgets", "t", func(*testbed.Cluster, *kgo.Client) {}, []string{"behind"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inThreeRacks(t, func(c *testbed.Cluster) {
				c.CreateReplicated("t", 1)
				producer := c.Client(kgo.TransactionalID("id"), kgo.TransactionTimeout(15*time.Minute))
				testbed.Must(t, producer.BeginTransaction())
				testbed.Must(t, testbed.InitProducerID(producer))
				c.Configure(1, tc.flushed, "flush.messages=1")
				c.Sleep(2 * time.Second)
				c.Produce(producer, &kgo.Record{Topic: "t", Value: []byte("in")})
				tc.end(c, producer)
				c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
				heard := &warnings{all: c.Logs}
				c.Logs = heard
				c.Begin(1, 2, 3)
				c.AwaitInSync("t")
				c.Produce(c.Client(), &kgo.Record{Topic: "t", Value: []byte("behind")})
				c.Sleep(30 * time.Second)
				heard.expect(t, "partition leader is completing a hanging transaction")
				if got := c.CommittedValues("t"); !slices.Equal(got, tc.want) {
					t.Errorf("committed are %q, want %q", got, tc.want)
				}
			})
		})
	}
}

// endLater ends a transaction when its records are on the disks. Its partition's leader has asked about it by then.
func endLater(how kgo.TransactionEndTry) func(*testbed.Cluster, *kgo.Client) {
	return func(c *testbed.Cluster, producer *kgo.Client) {
		c.Sleep(20 * time.Second)
		c.Must(producer.EndTransaction(c.Ctx(), how))
		c.Sleep(100 * time.Millisecond)
	}
}

// The controller loses power and leads again. Brokers without a controller listener have opened connections for it, which
// it has forgotten without a word. They open others, and hear what it decides.
func TestPowerLossOfControllerDoesNotStrandBrokers(t *testing.T) {
	inPair(t, "1", func(c *testbed.Cluster) {
		c.Sleep(time.Second)
		c.Crash(machine.LoseSome, 1)
		c.Begin(1)
		c.Create(1, "later")
		c.Sleep(15 * time.Second)
		if !c.HasTopic(2, "later") {
			t.Error("broker 2 does not know the topic")
		}
	})
}

// After a power loss a partition waits only for the replicas that were in sync last.

// docs/guides/troubleshooting.md: after all nodes lost power, "a partition waits for all its in-sync replicas".
func TestPowerLossDoesNotWaitForLongGoneBroker(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateReplicated("t", 1)
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Crash(machine.LoseSome, 3) // for good
		c.AwaitISR("t", 1, 2)
		sent = append(sent, c.ProduceBatches("t", 0, 100, 100)...)
		c.Sleep(10 * time.Minute)
		c.Crash(machine.LoseSome, 1, 2)
		c.Begin(1, 2)
		c.Sleep(10 * time.Minute)
		if p := c.Partition("t"); p.Leader < 0 {
			t.Fatalf("ten minutes after both replicas that were in sync have come back, nobody leads: %+v", p)
		}
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// docs/reference/guarantees.md: the last leader is enough if it flushed before it acknowledged. One machine loses
// power here.
//
//suite:compat
func TestPowerLossNeedsOnlyLastLeaderEvenIfItWasController(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3, 4)
		leader := c.Controller()
		c.CreateOn([]int{leader, 4}, "t", map[string]string{"min.insync.replicas": "1"})
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Crash(machine.LoseSome, 4) // for good
		c.AwaitISR("t", int32(leader))
		sent = append(sent, c.ProduceBatches("t", 0, 100, 100)...)
		c.Sleep(10 * time.Minute)
		c.Crash(machine.LoseSome, leader)
		c.Sleep(time.Minute)
		c.Begin(leader)
		c.Sleep(10 * time.Minute)
		if p := c.Partition("t"); p.Leader < 0 {
			t.Fatalf("ten minutes after the only replica in sync has come back, nobody leads: %+v", p)
		}
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// One of two replicas is long dead, so the disk of the other is the only copy: what is acknowledged is on it.
// It loses its power, and leads again by itself with all of that.
func TestPowerLossIsCoveredByFlushOfLastReplica(t *testing.T) {
	inPair(t, "1", func(c *testbed.Cluster) {
		sent := c.ProduceBatches("t", 0, 0, 40)
		c.Crash(machine.LoseNothing, 3)
		c.AwaitISR("t", 2)
		sent = append(sent, c.ProduceBatches("t", 0, 40, 40)...)
		c.Crash(machine.LoseAllUnsynced, 2)
		c.Begin(2)
		c.AwaitISR("t", 2)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// One of two replicas stops in order, and the other loses power a moment later.
func TestPowerLossAfterOtherReplicaShutsDownLosesNothing(t *testing.T) {
	for name, stops := range map[string]int{"the leader stops": 2, "the follower stops": 3} {
		t.Run(name, func(t *testing.T) {
			inPair(t, "1", func(c *testbed.Cluster) {
				sent := c.ProduceBatches("t", 0, 0, 40)
				c.Stop(stops)
				other := c.Others(1)[0]
				c.Crash(machine.LoseAllUnsynced, other)
				c.Begin(other)
				c.AwaitISR("t", int32(other))
				testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
			})
		})
	}
}

// A rack is one thing: all replicas are in it, and it loses power.
func TestPowerLossOfOneRackLosesNothing(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"broker.rack=one"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateReplicated("t", 1)
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.Begin(1, 2, 3)
		c.AwaitInSync("t")
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// The followers have not flushed yet, so their directories may lack even partition.metadata.
func TestPowerLossSparesNewTopicInOneRack(t *testing.T) {
	for _, loss := range []machine.Loss{machine.LoseAllUnsynced, machine.LoseSome} {
		for _, order := range [][]int{{2, 3, 1}, {1, 2, 3}} {
			t.Run(fmt.Sprint(loss, order), func(t *testing.T) {
				testbed.BesideController(t, []string{"broker.rack=one"}, func(c *testbed.Cluster) {
					c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
					sent := c.ProduceBatches("t", 0, 0, 20)
					c.Crash(loss, 1, 2, 3)
					for _, id := range order {
						c.Begin(id)
					}
					c.AwaitISR("t", 1, 2, 3)
					testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
				})
			})
		}
	}
}

// After kill -9 of all three nodes any two are enough, also if one of them has lost its unflushed writes.
func TestKilledReplicasResumeWithLongerLog(t *testing.T) {
	for gone := 1; gone <= 3; gone++ {
		for _, rack := range []string{"", "one"} {
			t.Run(fmt.Sprintf("node %d stays down, rack %q", gone, rack), func(t *testing.T) {
				testbed.InCluster(t, uint64(gone), 3, []string{"broker.rack=" + rack}, func(c *testbed.Cluster) {
					c.Begin(1, 2, 3)
					c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2"})
					sent := c.ProduceBatches("t", 0, 0, 100)
					back := c.Others(gone)
					loseVolume(c, back[0])
					c.Crash(machine.LoseNothing, back[1], gone)
					killed := time.Now()
					c.Begin(back...)
					c.AwaitISR("t", int32(back[0]), int32(back[1]))
					if took := time.Since(killed); took > 15*time.Second {
						t.Errorf("the partition takes writes after %v", took)
					}
					testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
					if unclean := c.Total("uncleanleaderelections_total"); unclean != 0 {
						t.Errorf("%v elections count as unclean", unclean)
					}
				})
			})
		}
	}
}

// The metadata remembers which replicas were only killed, so that a restart of the controller does not add a wait.
func TestKilledReplicasResumeAcrossControllerRestart(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.Begin(2, 3, 4)
		c.CreateOn([]int{2, 3, 4}, "t", map[string]string{"min.insync.replicas": "2"})
		c.CreateOn([]int{4}, "single", nil)
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Crash(machine.LoseNothing, 2, 3, 4)
		c.Sleep(time.Minute)
		c.Begin(4)
		c.Sleep(time.Second)
		if single, several := c.Partition("single"), c.Partition("t"); single.Leader != 4 || several.Leader >= 0 {
			t.Errorf("with one broker back the partitions are %+v and %+v", single, several)
		}
		c.Crash(machine.LoseSome, 1)
		c.Begin(1)
		c.Begin(2)
		c.AwaitISR("t", 2, 4)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

//go:build integration

package replication

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// How soon acks=all must work again, in fake time.
const (
	afterDeath   = 700 * time.Millisecond
	afterSilence = 3200 * time.Millisecond
	// withinSession is a time for which no session has expired: the last heartbeat may be two seconds older.
	withinSession = 6500 * time.Millisecond
)

// resumesWithin checks that a node names a leader other than the lost one, and that this acknowledges acks=all.
func resumesWithin(c *testbed.Cluster, limit time.Duration, lost, by int) {
	c.Helper()
	begun, asked := time.Now(), c.DialBroker(by)
	c.Within(time.Minute, "acks=all works again", func() bool {
		leader := asked.Leader()
		return leader != lost && leader > 0 && c.DialBroker(leader).Produce("t") == nil
	})
	if took := time.Since(begun); took > limit {
		c.Errorf("acks=all worked again after %v, want at most %v", took, limit)
	} else {
		c.Logf("acks=all worked again after %v", took)
	}
}

// beginThree starts three voters. It returns the controller and the two other nodes.
func beginThree(c *testbed.Cluster) (controller int, others []int) {
	c.Helper()
	c.Begin(1, 2, 3)
	c.AwaitVoters(1, 2, 3)
	controller = c.Controller()
	return controller, c.Others(controller)
}

func TestEarlyFailoverReplacesLostNodeBeforeSessionExpires(t *testing.T) {
	for _, fault := range []struct {
		cause string
		loses machine.Loss
		limit time.Duration
	}{
		{"dead", machine.LoseNothing, afterDeath},
		{"silent", machine.LoseAllUnsynced, afterSilence},
	} {
		for i, role := range []string{"leader", "follower", "leader and controller", "follower and controller"} {
			t.Run(fault.cause+" "+role, func(t *testing.T) {
				testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
					lost, others := beginThree(c)
					leader := others[1]
					if i < 2 {
						lost = others[0]
					}
					if i%2 == 0 {
						leader = lost
					}
					ledOn(c, leader)
					load := c.NewLoad()
					load.During("t", func() { c.Sleep(time.Second) })
					c.Crash(fault.loses, lost)
					resumesWithin(c, fault.limit, lost, others[1])
					c.Sleep(time.Second)
					if told := testbed.Try(c.Admin().BrokerMetadata(c.Ctx())).OrFail(t).Brokers; len(told) != 2 {
						t.Errorf("clients are told of the brokers %v", told)
					}
					load.During("t", func() { c.Begin(lost) })
					c.AwaitInSync("t")
					c.ExpectTotals("in the end", map[string]float64{
						`early_failovers_total{cause="` + fault.cause + `"}`: 1, "false_alarms_total": 0,
					})
					load.Ledger.Check(t, 0, c.Read("t", 0, 0))
					c.ExpectSameLogs("t", 1)
				})
			})
		}
	}
}

// Early failover and controller: a new controller replaces its predecessor, and other dead brokers, without granting
// them a session.
func TestEarlyFailoverWorksWithDedicatedControllers(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.ControllersOnly([]int{1, 2, 3}, 4, 5, 6)
		c.Begin(1, 2, 3, 4, 5, 6)
		c.CreateOn([]int{4, 5, 6}, "t", map[string]string{"min.insync.replicas": "1"}) // two brokers fail
		c.Sleep(5 * time.Second)
		c.Crash(machine.LoseNothing, c.ControllerOf(6), 4) // the new controller has never had a connection to the broker
		resumesWithin(c, afterDeath, 4, 6)
		c.Sleep(5 * time.Second)
		c.Crash(machine.LoseAllUnsynced, 5)
		resumesWithin(c, afterSilence, 5, 6)
	})
}

// The new leader of topic u has never had a fetch from the lost broker, but the controller needs its report too.
func TestEarlyFailoverSurvivesAnElectionAfterTheLoss(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.ControllersOnly([]int{1, 2, 3}, 4, 5, 6)
		c.Begin(1, 2, 3, 4, 5, 6)
		c.CreateOn([]int{4, 6}, "t", nil)
		c.CreateOn([]int{4, 5}, "u", nil)
		c.Sleep(15 * time.Second)
		c.MoveReplicas("u", 0, 5, 4)
		client := c.ClientOf(6)
		defer client.Close()
		c.Crash(machine.LoseAllUnsynced, 4)
		elect := kmsg.NewPtrElectLeadersRequest()
		elect.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "u", Partitions: []int32{0}}}
		elected := testbed.Try(elect.RequestWith(c.Ctx(), client.SeedBrokers()[0])).OrFail(t)
		testbed.ExpectEqual(t, "the election's error code", elected.Topics[0].Partitions[0].ErrorCode, 0)
		resumesWithin(c, afterSilence, 4, 6)
	})
}

func TestEarlyFailoverMovesGroupCoordinator(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		beginThree(c)
		ledOn(c, 1)
		lost := c.CoordinatorOf("g")
		c.Sleep(time.Second)
		c.Crash(machine.LoseNothing, lost)
		c.Sleep(afterDeath)
		if next := c.CoordinatorOf("g"); next == lost {
			t.Errorf("node %d is still the coordinator", lost)
		}
	})
}

// Early failover and one replica, min.insync.replicas: a partition that no healthy in-sync replica can take over keeps
// its leader and ISR until the session expires.
func TestEarlyFailoverNeedsHealthyReplica(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		controller, others := beginThree(c)
		lost, other := others[0], others[1]
		ledOn(c, lost)
		c.CreateOn([]int{lost}, "alone", nil)
		c.CreateOn([]int{lost, other}, "pair", map[string]string{"min.insync.replicas": "2"})
		c.Sleep(time.Second)
		expect := func(when string, want ...any) {
			t.Helper()
			alone, pair := c.Operator(controller).Describe("alone").Partitions[0], c.Operator(controller).Describe("pair").Partitions[0]
			if got := fmt.Sprint(alone.Leader, pair.Leader, len(pair.ISR)); got != fmt.Sprint(want...) {
				t.Errorf("%s: the two leaders and the size of the pair's ISR are %s, want %v", when, got, want)
			}
		}
		c.Crash(machine.LoseNothing, lost)
		resumesWithin(c, afterDeath, lost, other)
		c.Sleep(withinSession - afterDeath)
		expect("within the session", lost, other, 2)
		c.Sleep(4 * time.Second)
		expect("after the session", -1, other, 1)
	})
}

func TestEarlyFailoverDisabledWaitsForSession(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{testbed.FullSessions}, func(c *testbed.Cluster) {
		lost, others := beginThree(c)
		ledOn(c, lost)
		c.Crash(machine.LoseNothing, lost)
		c.Sleep(withinSession)
		if leader := c.DialBroker(others[0]).Leader(); leader != lost {
			t.Errorf("node %d leads already", leader)
		}
		resumesWithin(c, 3*time.Second, lost, others[0])
		c.ExpectTotals("in the end", map[string]float64{"early_elections_total": 0})
	})
}

// restartProxy closes the connections to some ports of a node, and refuses new ones for a while.
func restartProxy(c *testbed.Cluster, id int, lasts time.Duration, ports ...int) {
	for _, rejected := range []bool{true, false} {
		for _, port := range ports {
			c.Firewall.Refuse(fmt.Sprint(testbed.HostName(id), ":", port), rejected)
		}
		if rejected {
			c.Sleep(lasts)
		}
	}
}

func TestEarlyFailoverSparesLiveNode(t *testing.T) {
	const lasts = 4 * time.Second // longer than any wait of the detector, and shorter than a session
	// Also longer than those waits. After a third of a session, the followers would report their leader as unreachable.
	const briefly = 2900 * time.Millisecond
	for name, strike := range map[string]func(c *testbed.Cluster, controller, leader int){
		"its proxy restarts":              func(c *testbed.Cluster, _, leader int) { restartProxy(c, leader, briefly, 9092, 9093) },
		"the controller's proxy restarts": func(c *testbed.Cluster, controller, _ int) { restartProxy(c, controller, lasts, 9092, 9093) },
		"its connections are reset": func(c *testbed.Cluster, _, leader int) {
			for range 20 {
				for _, other := range c.Others(leader) {
					c.Network.Disconnect(testbed.HostName(leader), testbed.HostName(other))
				}
				c.Sleep(lasts / 5)
			}
		},
		"only the controller cannot hear it": func(c *testbed.Cluster, controller, leader int) {
			c.Network.Partition(testbed.HostName(controller), testbed.HostName(leader))
			c.Sleep(lasts)
		},
		"it is silent for a moment": func(c *testbed.Cluster, _, leader int) {
			c.Isolate(leader)
			c.Sleep(1500 * time.Millisecond)
		},
		"it is slow to respond": func(c *testbed.Cluster, _, leader int) {
			for _, other := range c.Others(leader) {
				c.Network.Delay(testbed.HostName(leader), testbed.HostName(other), 400*time.Millisecond)
			}
			c.Sleep(time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
				controller, others := beginThree(c)
				ledOn(c, others[0])
				c.Sleep(time.Second)
				before, term := c.Partition("t"), c.Quorum(controller).LeaderEpoch
				strike(c, controller, others[0])
				c.Heal()
				c.Sleep(15 * time.Second)
				if after := c.Partition("t"); after.LeaderEpoch != before.LeaderEpoch || !slices.Equal(after.ISR, before.ISR) {
					t.Errorf("the partition went from %+v to %+v", before, after)
				}
				if now := c.Quorum(controller).LeaderEpoch; now != term {
					t.Errorf("the quorum's epoch went from %d to %d", term, now)
				}
				c.ExpectTotals("in the end", map[string]float64{
					`early_failovers_total{cause="dead"}`: 0, `early_failovers_total{cause="silent"}`: 0,
				})
			})
		})
	}
}

// A sole voter commits without the others, so only the detector keeps it from taking their partitions.
func TestEarlyFailoverIsNotStartedByIsolatedController(t *testing.T) {
	expectNoFailoverInIsolation(t, 2900*time.Millisecond) // longer than any wait of the detector
}

// After a third of a session, the followers also consider their leader unreachable. About one run in seventy fails.
func TestEarlyFailoverIsNotStartedByOutdatedReports(t *testing.T) {
	t.Skip("open defect: a follower can report its last failed ping just after the network has healed")
	expectNoFailoverInIsolation(t, 4*time.Second)
}

func expectNoFailoverInIsolation(t *testing.T, lasts time.Duration) {
	t.Helper()
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		ledOn(c, 2, "min.insync.replicas=1")
		c.Sleep(time.Second)
		c.Firewall.Refuse(testbed.Address(2), true)
		c.Firewall.Refuse(testbed.Address(3), true)
		restartProxy(c, 1, lasts, 9092, 9093)
		c.Firewall.Refuse(testbed.Address(2), false)
		c.Firewall.Refuse(testbed.Address(3), false)
		c.Sleep(time.Second)
		if p := c.Partition("t"); p.Leader != 2 || p.LeaderEpoch != 0 || len(p.ISR) != 3 {
			t.Errorf("the partition is %+v", p)
		}
	})
}

// Early failover and network faults: a false alarm loses and duplicates no record, and repeated ones stop.
func TestEarlyFailoverBacksOffAfterFalseAlarms(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		_, others := beginThree(c)
		ledOn(c, others[1]) // the leader is the second node that misses the follower
		load := c.NewLoad()
		blink := func() {
			load.During("t", func() {
				c.Cut(others[0])
				c.Sleep(3500 * time.Millisecond)
				c.Heal()
			})
			c.Sleep(5 * time.Second)
			c.AwaitInSync("t")
		}
		for range 5 {
			blink()
		}
		c.ExpectTotals("after five outages", map[string]float64{
			`early_failovers_total{cause="silent"}`: 2, "false_alarms_total": 2,
		})
		records := c.Read("t", 0, 0)
		load.Ledger.Check(t, 0, records)
		testbed.ExpectOnceInOrder(t, records, load.Sent)
	})
}

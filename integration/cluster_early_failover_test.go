//go:build integration

package integration

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn/metastore/command"
)

// fullSessions is for scenarios in which a lost node must keep its roles until its session expires.
const fullSessions = "firn.early.failover.enable=false"

// How soon acks=all must work again, in fake time.
const (
	afterDeath   = 700 * time.Millisecond
	afterSilence = 3200 * time.Millisecond
	// withinSession is a time for which no session has expired: the last heartbeat may be two seconds older.
	withinSession = 6500 * time.Millisecond
)

// resumesWithin checks that a node names a leader other than the lost one, and that this acknowledges acks=all.
func (c *cluster) resumesWithin(limit time.Duration, lost, by int) {
	c.t.Helper()
	begun, asked := time.Now(), c.dialBroker(by)
	c.within(time.Minute, "acks=all works again", func() bool {
		leader := asked.leader()
		return leader != lost && leader > 0 && c.dialBroker(leader).produce("t") == nil
	})
	if took := time.Since(begun); took > limit {
		c.t.Errorf("acks=all worked again after %v, want at most %v", took, limit)
	} else {
		c.t.Logf("acks=all worked again after %v", took)
	}
}

// beginThree starts three voters. It returns the controller and the two other nodes.
func (c *cluster) beginThree(level int16) (controller int, others []int) {
	c.t.Helper()
	c.beginAt(level, 1, 2, 3)
	c.voting(1, 2, 3)
	controller = c.controller()
	return controller, c.others(controller)
}

func TestALostNodeIsReplacedBeforeItsSessionExpires(t *testing.T) {
	for _, fault := range []struct {
		cause string
		level int16
		loses loss
		limit time.Duration
	}{
		{"dead", command.Level1, loseNothing, afterDeath},
		{"dead", command.Level2, loseNothing, afterDeath},
		{"silent", command.Level2, loseAllUnsynced, afterSilence},
	} {
		for i, role := range []string{"leader", "follower", "leader and controller", "follower and controller"} {
			t.Run(fmt.Sprintf("%s %s at level %d", fault.cause, role, fault.level), func(t *testing.T) {
				inCluster(t, 1, 3, nil, func(c *cluster) {
					lost, others := c.beginThree(fault.level)
					leader := others[1]
					if i < 2 {
						lost = others[0]
					}
					if i%2 == 0 {
						leader = lost
					}
					c.ledOn(leader)
					load := c.load("t")
					load.during("t", func() { c.sleep(time.Second) })
					c.crash(fault.loses, lost)
					c.resumesWithin(fault.limit, lost, others[1])
					c.sleep(time.Second)
					if told := try(c.admin().BrokerMetadata(c.context())).orFail(t).Brokers; len(told) != 2 {
						t.Errorf("clients are told of the brokers %v", told)
					}
					load.during("t", func() { c.begin(lost) })
					c.inSync("t")
					c.expectTotals("in the end", map[string]float64{
						`early_failovers_total{cause="` + fault.cause + `"}`: 1, "false_alarms_total": 0,
					})
					load.ledger.check(t, 0, c.read("t", 0, 0))
					c.expectSameLogs("t", 1)
				})
			})
		}
	}
}

func TestDedicatedControllersDetectLostBrokersAndEachOther(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.controllersOnly([]int{1, 2, 3}, 4, 5, 6)
		c.begin(1, 2, 3, 4, 5, 6)
		c.createOn([]int{4, 5, 6}, "t", nil)
		c.sleep(5 * time.Second)
		c.crash(loseNothing, c.controllerOf(6), 4) // the new controller has never had a connection to the broker
		c.resumesWithin(afterDeath, 4, 6)
		c.sleep(5 * time.Second)
		c.crash(loseAllUnsynced, 5)
		c.resumesWithin(afterSilence, 5, 6)
	})
}

func TestTheGroupCoordinatorMovesEarly(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.beginThree(command.Level2)
		c.ledOn(1)
		lost := c.coordinatorOf("g")
		c.sleep(time.Second)
		c.crash(loseNothing, lost)
		c.sleep(afterDeath)
		if next := c.coordinatorOf("g"); next == lost {
			t.Errorf("node %d is still the coordinator", lost)
		}
	})
}

func TestWhatNoHealthyReplicaCanTakeOverWaitsForTheSession(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		controller, others := c.beginThree(command.Level2)
		lost, other := others[0], others[1]
		c.ledOn(lost)
		c.createOn([]int{lost}, "alone", nil)
		c.createOn([]int{lost, other}, "pair", map[string]string{"min.insync.replicas": "2"})
		c.sleep(time.Second)
		expect := func(when string, want ...any) {
			t.Helper()
			alone, pair := c.operator(controller).describe("alone").Partitions[0], c.operator(controller).describe("pair").Partitions[0]
			if got := fmt.Sprint(alone.Leader, pair.Leader, len(pair.ISR)); got != fmt.Sprint(want...) {
				t.Errorf("%s: the two leaders and the size of the pair's ISR are %s, want %v", when, got, want)
			}
		}
		c.crash(loseNothing, lost)
		c.resumesWithin(afterDeath, lost, other)
		c.sleep(withinSession - afterDeath)
		expect("within the session", lost, other, 2)
		c.sleep(4 * time.Second)
		expect("after the session", -1, other, 1)
	})
}

func TestWithoutEarlyFailOverADeadNodeHasItsSession(t *testing.T) {
	inCluster(t, 1, 3, []string{fullSessions}, func(c *cluster) {
		lost, others := c.beginThree(command.Level2)
		c.ledOn(lost)
		c.crash(loseNothing, lost)
		c.sleep(withinSession)
		if leader := c.dialBroker(others[0]).leader(); leader != lost {
			t.Errorf("node %d leads already", leader)
		}
		c.resumesWithin(3*time.Second, lost, others[0])
		c.expectTotals("in the end", map[string]float64{"early_elections_total": 0})
	})
}

// restartProxy closes the connections to some ports of a node, and refuses new ones for a while.
func (c *cluster) restartProxy(id int, lasts time.Duration, ports ...int) {
	for _, rejected := range []bool{true, false} {
		for _, port := range ports {
			c.firewall.refuse(fmt.Sprint(host(id), ":", port), rejected)
		}
		if rejected {
			c.sleep(lasts)
		}
	}
}

func TestALiveNodeIsNotReplacedEarly(t *testing.T) {
	const lasts = 4 * time.Second // longer than any wait of the detector, and shorter than a session
	// Also longer than those waits. After a third of a session, the followers would report their leader as unreachable.
	const briefly = 2900 * time.Millisecond
	for name, strike := range map[string]func(c *cluster, controller, leader int){
		"its proxy restarts":              func(c *cluster, _, leader int) { c.restartProxy(leader, briefly, 9092, 9093) },
		"the controller's proxy restarts": func(c *cluster, controller, _ int) { c.restartProxy(controller, lasts, 9092, 9093) },
		"its connections are reset": func(c *cluster, _, leader int) {
			for range 20 {
				for _, other := range c.others(leader) {
					c.network.Disconnect(host(leader), host(other))
				}
				c.sleep(lasts / 5)
			}
		},
		"only the controller cannot hear it": func(c *cluster, controller, leader int) {
			c.network.Partition(host(controller), host(leader))
			c.sleep(lasts)
		},
		"it is silent for a moment": func(c *cluster, _, leader int) {
			c.isolate(leader)
			c.sleep(1500 * time.Millisecond)
		},
		"it is slow to respond": func(c *cluster, _, leader int) {
			for _, other := range c.others(leader) {
				c.network.Delay(host(leader), host(other), 400*time.Millisecond)
			}
			c.sleep(time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 1, 3, nil, func(c *cluster) {
				controller, others := c.beginThree(command.Level2)
				c.ledOn(others[0])
				c.sleep(time.Second)
				before, term := c.partition("t"), c.quorum(controller).LeaderEpoch
				strike(c, controller, others[0])
				c.heal()
				c.sleep(15 * time.Second)
				if after := c.partition("t"); after.LeaderEpoch != before.LeaderEpoch || !slices.Equal(after.ISR, before.ISR) {
					t.Errorf("the partition went from %+v to %+v", before, after)
				}
				if now := c.quorum(controller).LeaderEpoch; now != term {
					t.Errorf("the quorum's epoch went from %d to %d", term, now)
				}
				c.expectTotals("in the end", map[string]float64{
					`early_failovers_total{cause="dead"}`: 0, `early_failovers_total{cause="silent"}`: 0,
				})
			})
		})
	}
}

// A sole voter commits without the others, so only the detector keeps it from taking their partitions.
func TestAControllerThatIsCutOffReplacesNobodyEarly(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		c.ledOn(2, "min.insync.replicas=1")
		c.sleep(time.Second)
		c.firewall.refuse(address(2), true)
		c.firewall.refuse(address(3), true)
		c.restartProxy(1, 4*time.Second, 9092, 9093)
		c.firewall.refuse(address(2), false)
		c.firewall.refuse(address(3), false)
		c.sleep(time.Second)
		if p := c.partition("t"); p.Leader != 2 || p.LeaderEpoch != 0 || len(p.ISR) != 3 {
			t.Errorf("the partition is %+v", p)
		}
	})
}

func TestRepeatedFalseAlarmsMakeTheControllerPatient(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		_, others := c.beginThree(command.Level2)
		c.ledOn(others[1]) // the leader is the second node that misses the follower
		load := c.load("t")
		blink := func() {
			load.during("t", func() {
				c.cut(others[0])
				c.sleep(3500 * time.Millisecond)
				c.heal()
			})
			c.sleep(5 * time.Second)
			c.inSync("t")
		}
		for range 5 {
			blink()
		}
		c.expectTotals("after five outages", map[string]float64{
			`early_failovers_total{cause="silent"}`: 2, "false_alarms_total": 2,
		})
		records := c.read("t", 0, 0)
		load.ledger.check(t, 0, records)
		expectOnceInOrder(t, records, load.sent)
	})
}

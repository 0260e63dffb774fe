//go:build integration

package integration

import (
	"fmt"
	"sync"
	"testing"
	"time"
)

func TestACutOffControllerIsReplacedAndComesBack(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		c.create(1, "before")
		old := c.controller()
		c.cut(old)
		others := c.others(old)
		c.within(10*time.Second, "the others have a controller", func() bool {
			return c.tryCreate(others[0], "during") && c.controllerOf(others[0]) != old
		})
		if c.tryCreate(old, "alone") {
			t.Error("a controller that is cut off has created a topic")
		}
		c.heal()
		c.within(10*time.Second, "the old controller knows what has happened", func() bool {
			return c.has(old, "before") && c.has(old, "during")
		})
		c.create(old, "after")
		c.agree()
	})
}

func TestAControllerThatIsNotHeardIsReplaced(t *testing.T) {
	inCluster(t, 2, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		old := c.controller()
		c.silence(old)
		c.within(10*time.Second, "the others have a controller", func() bool {
			return c.tryCreate(c.others(old)[0], "during")
		})
		c.heal()
		c.within(10*time.Second, "the old controller knows what has happened", func() bool { return c.has(old, "during") })
		c.agree()
	})
}

// The last nodes have nobody to tell that they stop, and do not wait for somebody.
func TestAClusterThatStopsAsAWholeIsQuick(t *testing.T) {
	inCluster(t, 33, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		c.create(1, "events")
		for range 5 {
			start := time.Now()
			var stopping sync.WaitGroup
			for i, id := range c.random.Perm(3) {
				stopping.Go(func() {
					time.Sleep(time.Duration(i) * 50 * time.Millisecond)
					c.stop(id + 1)
				})
			}
			stopping.Wait()
			if took := time.Since(start); took > time.Second {
				t.Errorf("three nodes take %v to stop", took)
			}
			c.begin(1, 2, 3)
		}
		if !c.has(2, "events") {
			t.Error("the topic is gone")
		}
	})
}

func TestTwoOfThreeAreLostAndComeBack(t *testing.T) {
	inCluster(t, 3, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		c.create(2, "before")
		c.crash(loseAllUnsynced, 1, 2)
		if c.tryCreate(3, "alone") {
			t.Error("one node of three has created a topic")
		}
		c.begin(2)
		c.create(3, "two")
		c.begin(1)
		c.create(1, "three")
		c.agree()
		for _, topic := range []string{"before", "two", "three"} {
			if !c.has(1, topic) {
				t.Errorf("%s is gone", topic)
			}
		}
	})
}

// The controller goes on looking for a node, however long that is away.
func TestANodeThatWasAwayForLongServesAtOnce(t *testing.T) {
	inCluster(t, 4, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		away := c.others(c.controller())[0]
		for _, pause := range []time.Duration{time.Minute, 30 * time.Minute} {
			c.crash(loseNothing, away)
			c.sleep(pause)
			start := time.Now()
			c.begin(away)
			if took := time.Since(start); took > 2*time.Second {
				t.Errorf("after %v without it, node %d takes %v to serve", pause, away, took)
			}
		}
		c.agree()
	})
}

// History 1: B lags, C loses its disk while A is down, and B asks C for its vote. C has none until it has caught up: else
// B would lead without what A and C had acknowledged.
func TestAWipedVoterDoesNotVote(t *testing.T) {
	inCluster(t, 4, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		c.stop(2)
		c.create(3, "acknowledged")
		c.crash(loseAllUnsynced, 1, 3)
		c.wipe(3)
		c.start(2, 3)
		c.waits(2, 30*time.Second)
		c.waits(3, time.Second)
		c.begin(1, 2, 3)
		if !c.has(2, "acknowledged") {
			t.Error("what was acknowledged is gone")
		}
		c.agree()
		c.crash(loseNothing, 1)
		c.create(3, "by-the-wiped-one")
	})
}

// History 4: the data of a node that has always been alone gets company while it serves. One of the others dies before
// the last has caught up, and the node goes on alone.
func TestASingleNodeGrows(t *testing.T) {
	inCluster(t, 5, 3, nil, func(c *cluster) {
		c.voters = []int{1}
		c.begin(1)
		c.createTopic("events", 1, nil)
		sent := numbered("events", 0, 0, 100, 50)
		c.produce(c.client(), sent...)
		c.stop(1)

		c.voters = []int{1, 2, 3}
		begun := time.Now()
		c.begin(1)
		if took := time.Since(begun); took > time.Second {
			t.Errorf("a node that has not got company yet takes %v to start", took)
		}
		c.begin(2)
		c.create(2, "two")
		c.voting(1)
		c.crash(loseAllUnsynced, 2)
		c.create(1, "still-there")
		c.begin(3)
		c.begin(2)
		c.voting(1, 2, 3)
		c.agree()
		expectSame(t, c.read("events", 0, 0), sent)
		c.crash(loseNothing, 1)
		c.create(3, "without-the-first")
		c.begin(1)
		expectSame(t, c.read("events", 0, 0), sent)
	})
}

// History 5: a removed voter stays out, whatever its settings say and with or without its disks.
func TestARemovedVoterStaysOut(t *testing.T) {
	inCluster(t, 6, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		c.removeVoter(3, 2)
		c.voting(1, 2)
		c.restart(3)
		c.create(3, "by-the-broker") // it is no voter, and still a broker
		time.Sleep(time.Minute)
		c.voting(1, 2)
		c.crash(loseAllUnsynced, 3)
		c.wipe(3)
		c.start(3)
		c.waits(3, 30*time.Second, "[1, 2]", "add-voter")
		c.voting(1, 2)
	})
}

// History 23: a copy of a node's disks is started elsewhere. One of the two serves, and the cluster goes on.
func TestACopyOfANodeIsStarted(t *testing.T) {
	for name, id := range map[string]int{"a voter": 3, "a broker": 4} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 7, 3, nil, func(c *cluster) {
				c.begin(1, 2, 3, 4)
				c.create(id, "before")
				c.copyOf(id, 13)
				c.start(13)
				c.waits(13, time.Minute, fmt.Sprint("node.id=", id), "copy of this node's disks")
				if !c.serves(id) {
					t.Error("the node does not serve any more")
				}
				c.create(id, "after")
			})
		})
	}
	t.Run("the copy comes first", func(t *testing.T) {
		inCluster(t, 8, 3, nil, func(c *cluster) {
			c.begin(1, 2, 3, 4)
			c.create(4, "before")
			c.copyOf(4, 13)
			c.crash(loseNothing, 4)
			c.begin(13)
			c.create(13, "by-the-copy")
			c.start(4)
			time.Sleep(time.Minute)
			// The leader of the quorum reaches one of the two, and which one may change at any time. The other is told by
			// its next heartbeat that it has been replaced. Its process ends then; until it has, it may still get the log.
			c.within(time.Minute, "at most one of the two serves", func() bool { return !c.serves(4) || !c.serves(13) })
			if !c.serves(13) {
				_ = c.endRun(c.member(13), time.Minute) // with the failure
				c.within(time.Minute, "the node serves in the place of its copy", func() bool { return c.serves(4) })
			}
			c.create(1, "after")
		})
	})
}

//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestLeadersAreElectedWhileTheControllersLogDiskHangs(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.logSyncs = time.Millisecond
		c.begin(1, 2, 3, 4, 5)
		controller := c.controller()
		others := c.others(controller, 4, 5)
		c.createOn([]int{5, others[0], others[1]}, "t", map[string]string{"min.insync.replicas": "2"})
		c.batches("t", 0, 0, 20)
		const hangs = 5 * time.Minute
		c.slow(controller, hangs)
		defer c.sleep(hangs)
		defer c.slow(controller, 0)
		ctx, cancel := patient()
		defer cancel()
		_, _ = kadm.NewClient(c.clientOf(5)).CreateTopics(ctx, 5, 3, nil, "new") // the controller's broker has to make a log
		c.crash(loseNothing, 4)                                                  // the registrar proposes one more command, and waits
		c.sleep(20 * time.Second)
		c.crash(loseNothing, 5)
		c.sleep(3 * time.Minute)
		if p := c.operator(others[0]).describe("t").Partitions[0]; p.Leader == 5 {
			t.Errorf("three minutes after broker 5 was killed, broker %d leads and %v are in sync", p.Leader, p.ISR)
		}
	})
}

func TestLeadersAreElectedWhileTheControllerOpensItsLogs(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.logSyncs = time.Millisecond
		c.begin(1, 2, 3)
		const takes = 2 * time.Minute // as the recovery of large logs does
		for range 20 {
			killed := c.controller()
			others := c.others(killed)
			topic := "t" + time.Now().Format("150405")
			c.createOn([]int{killed, others[0], others[1]}, topic, map[string]string{"min.insync.replicas": "2"})
			c.batches(topic, 0, 0, 20)
			c.crash(loseNothing, killed)
			c.slow(killed, takes)
			c.start(killed) // at once, as systemd does
			c.sleep(takes / 2)
			p := c.partitionsBy(others[0], topic)[0]
			c.slow(killed, 0)
			c.sleep(takes)
			c.ready()
			if p.Leader == int32(killed) {
				t.Fatalf("a minute after node %d was killed it still opens its logs, and nobody has taken over: %+v", killed, p)
			}
			c.inSync(topic)
		}
	})
}

// A node that opens its logs votes, and may be elected. It serves no admin requests yet, so it must not stay controller,
// also if it is elected again soon after it has handed over.
func TestTopicsAreCreatedWhileAVoterOpensItsLogs(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createReplicated("t", 1)
		c.batches("t", 0, 0, 20)
		c.crash(loseNothing, 3)
		hung := &hungDisks{}
		hung.set(true, false)
		defer hung.set(false, false)
		c.member(3).hung = hung
		c.start(3)
		c.createTopicsWithoutNode3()
	})
}

// The logs are open, and the registration waits for the log of a new replica.
func TestTopicsAreCreatedWhileAVotersDiskHangsDuringItsRegistration(t *testing.T) {
	inSickCluster(t, 2, func(c *cluster) {
		c.crash(loseNothing, 3)
		c.sleep(time.Minute)
		c.createOn([]int{1, 2, 3}, "t", nil)
		c.member(3).hung.set(true, false)
		c.start(3)
		c.createTopicsWithoutNode3()
	})
}

// createTopicsWithoutNode3 creates a topic after each of ten elections between node 3 and one other.
func (c *cluster) createTopicsWithoutNode3() {
	for round := range 10 {
		c.sleep(10 * time.Second)
		c.create(1, fmt.Sprint("new-", round))
		controller := c.controllerOf(1)
		c.crash(loseNothing, controller)
		c.sleep(10 * time.Second)
		c.begin(controller)
	}
}

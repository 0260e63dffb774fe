package upgrade

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/metastore/command"
)

// A dedicated controller neither registers nor sends heartbeats, so only the metadata log can stop it.
func TestAnOlderVoterThatReturnsAfterTheRaiseNeverLeads(t *testing.T) {
	inCluster(t, older, voters(), func(c *cluster) {
		c.stop(voters()...)
		c.start(this, 1, 2)
		time.Sleep(2 * session)
		c.expectUpgraded(1, 2)

		// The second time, the node is past the upgrade's entries, as after a snapshot.
		for _, how := range []string{"missed the upgrade", "was downgraded"} {
			c.start(older, 3)
			time.Sleep(5 * time.Second)
			if n := c.nodes[3]; !n.ended.Load() || n.sawRaise.Load() {
				c.Fatalf("a voter that %s: stopped %v, applied the raise %v", how, n.ended.Load(), n.sawRaise.Load())
			}
			c.start(this, 3)
			time.Sleep(5 * time.Second)
			c.expectUpgraded(3)
		}
		c.stop(1) // the majority now needs the vote of node 3
		time.Sleep(session)
		c.propose(3, command.SetNextProducerID{AtLeast: 1})
	})
}

func TestALeaderThatWasFrozenListensForAnotherSession(t *testing.T) {
	inCluster(t, older, voters(4), func(c *cluster) {
		c.start(this, 1, 2, 3)
		time.Sleep(2 * session)
		leader := c.leader(1)
		c.nodes[leader].freeze <- struct{}{}
		c.stop(4) // a frozen process hears nothing
		time.Sleep(frozenFor + session - time.Second)
		c.expectWaiting(leader, "without contact")
		time.Sleep(2 * time.Second)
		c.expectUpgraded(1, 2, 3)
	})
}

// A dedicated controller has no registration, so only its greeting shows its release.
func TestTheAdviceDependsOnTheReleaseOfAnUnregisteredLeader(t *testing.T) {
	inCluster(t, older, voters(4), func(c *cluster) {
		c.stop(4)
		for _, id := range voters(4) {
			broker, _ := c.nodes[1].Image().Broker(id)
			c.propose(1, command.ChangeBroker{ID: id, Epoch: broker.Epoch, State: command.BrokerState{Fenced: true}})
			c.propose(1, command.UnregisterBroker{ID: id})
		}
		c.start(this, 4)
		time.Sleep(time.Minute)
		c.expectWaiting(4, fmt.Sprintf("node %d runs a release before 0.8", c.leader(4)))
		c.start(previous, voters()...)
		time.Sleep(time.Minute)
		c.expectWaiting(4, "with release 0.8", command.RaiseCommand(feature.Lowest))
	})
}

// A leader of release 0.8 refuses the raise while any stored registration lacks the level, and a waiting node cannot
// renew its own.
func TestANodeThatIsRegisteredWithAnOlderReleaseDoesNotAdviseTheRaise(t *testing.T) {
	inCluster(t, older, voters(), func(c *cluster) {
		for _, id := range voters()[:2] {
			broker, _ := c.nodes[1].Image().Broker(id)
			c.propose(1, command.AdmitBroker{ID: id, Replaces: broker.Epoch, Features: featuresOf(previous)})
		}
		c.stop(3)
		c.start(previous, 1, 2)
		time.Sleep(session)
		c.start(this, 3)
		time.Sleep(time.Minute)
		c.expectWaiting(3, "node 3 is registered with a release before 0.8", "first run 0.8 on all nodes")
		if reason := c.nodes[3].Waits(); strings.Contains(reason, command.RaiseCommand(feature.Lowest)) {
			c.Errorf("node 3 advises a command that the leader refuses: %s", reason)
		}
	})
}

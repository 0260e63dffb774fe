package upgrade

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
)

func voters(observers ...kafka.BrokerID) []kafka.BrokerID {
	return append([]kafka.BrokerID{1, 2, 3}, observers...)
}

func (c *cluster) createPaused() {
	c.propose(1, command.CreateTopics{Topics: []command.NewTopic{{
		ID: kafka.UUID{9}, Name: "paused", Partitions: []command.NewPartition{{Replicas: []kafka.BrokerID{1}, Directories: []kafka.UUID{{1}}}},
		Configs: map[string]string{"remote.storage.enable": "true", "remote.log.copy.disable": "true"},
	}}})
}

func TestTwoOfThreeVotersUpgradeAfterASessionAndDeadBrokersDoNotBlock(t *testing.T) {
	inCluster(t, 1, voters(4), func(c *cluster) {
		c.createPaused()
		c.stop(voters(4)...)
		c.start(this, 1, 2)
		time.Sleep(session)
		c.expectWaiting(c.leader(1), "after 9s without contact")
		c.expectWaiting(3-c.leader(1), "the leader of the metadata quorum raises it")
		time.Sleep(5 * time.Second)
		c.expectUpgraded(1, 2)

		c.start(this, 3)
		time.Sleep(3 * time.Second)
		c.expectUpgraded(3)
		if topic, _ := c.nodes[3].Image().TopicInfo("paused"); topic.Configs["retention.ms"] != "-1" {
			c.Errorf("the topic has %v", topic.Configs)
		}
	})
}

func TestANodeBesideOlderVotersNamesThemAndTheOlderReleaseCanReturn(t *testing.T) {
	inCluster(t, older, voters(), func(c *cluster) {
		c.start(this, 1)
		time.Sleep(5 * time.Second)
		c.propose(2, command.SetNextProducerID{AtLeast: 1}) // moves the index past the entries of the election
		before := c.nodes[2].Image().Index
		c.propose(2, command.RequestDigests{}) // which only the older nodes respond to
		time.Sleep(time.Minute)
		c.expectWaiting(1, "feature level 11", "nodes 2, 3 run a release before 0.8")
		if entries := c.nodes[2].Image().Index - before; entries != 3 {
			c.Errorf("the log has %d new entries, want the request and two responses", entries)
		}
		c.stop(1)
		if err := <-c.nodes[1].upgraded; err == nil || !strings.Contains(err.Error(), "nodes 2, 3") || !errors.Is(err, context.Canceled) {
			c.Errorf("the wait ends with %v", err)
		}
		c.start(older, 1)
		c.propose(1, command.SetNextProducerID{AtLeast: 1})
	})
}

func TestALeaderYieldsToAnOlderVoter(t *testing.T) {
	inCluster(t, older, voters(), func(c *cluster) {
		c.stop(3, 2, 1)
		c.start(this, 1, 2)
		time.Sleep(session / 2)
		if leader := c.leader(1); leader != 1 && leader != 2 {
			c.Fatalf("node %d leads", leader)
		}
		c.start(older, 3)
		time.Sleep(time.Minute)
		if leader := c.leader(1); leader != 3 {
			c.Errorf("node %d leads", leader)
		}
		c.expectWaiting(1, "release before 0.8")
		c.start(this, 3)
		time.Sleep(2 * session)
		c.expectUpgraded(1, 2, 3)
	})
}

func TestVotersWaitForAnOlderBrokerAndCommitNothingForIt(t *testing.T) {
	inCluster(t, older, voters(4), func(c *cluster) {
		c.start(this, 1, 2, 3)
		time.Sleep(time.Minute)
		leader := c.leader(1)
		c.expectWaiting(leader, "node 4 runs a release before 0.8")
		before := c.nodes[leader].Image().Index
		for _, id := range voters(4) {
			_, err := c.nodes[id].Propose(c.Context(), command.SetNextProducerID{AtLeast: 1})
			if !errors.Is(err, metastore.ErrNotLeader) || c.nodes[leader].Image().Index != before {
				c.Errorf("a proposal of node %d: %v", id, err)
			}
		}
		c.stop(4)
		time.Sleep(session - 2*time.Second)
		c.expectWaiting(leader)
		time.Sleep(3 * time.Second)
		c.expectUpgraded(1, 2, 3)
	})
}

// The leader has no record of a rejected report, here one that lacks the cluster's level.
func TestHeartbeatsWithoutAReportDelayTheUpgrade(t *testing.T) {
	inCluster(t, older, voters(4), func(c *cluster) {
		c.start(this, 1, 2, 3)
		c.start(older-1, 4)
		for range 4 {
			_, _ = c.nodes[4].Ask(c.Context(), rpc.Heartbeat, nil) // retries for 15 s, because no controller runs
		}
		c.expectWaiting(c.leader(1), "node 4 runs")
		time.Sleep(session + time.Second)
		c.expectUpgraded(1, 2, 3)
	})
}

func TestUnderALeaderOfThePreviousReleaseTheOperatorRaisesTheLevel(t *testing.T) {
	inCluster(t, older, voters(), func(c *cluster) {
		for _, id := range voters() {
			broker, _ := c.nodes[1].Image().Broker(id)
			c.propose(1, command.AdmitBroker{ID: id, Replaces: broker.Epoch, Features: featuresOf(previous)})
		}
		c.start(previous, voters()...)
		time.Sleep(5 * time.Second)
		leader := c.leader(1)
		waiting := leader%3 + 1
		c.start(this, waiting)
		time.Sleep(time.Minute)
		c.expectWaiting(waiting, fmt.Sprintf("node %d leads", leader), command.RaiseCommand(feature.Lowest))
		c.propose(leader, command.SetFeatureLevel{Name: feature.Name, Level: feature.Lowest})
		time.Sleep(time.Second)
		c.expectUpgraded(waiting)
	})
}

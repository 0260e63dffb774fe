package metastore

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

// comparing is a node that supports the lowest feature level and takes snapshots often.
func comparing(o *Options) {
	o.tuning = often()
	o.Cluster.Features = []command.FeatureRange{{Name: command.Feature, Max: feature.Lowest}}
}

// startComparing starts three voters and an observer.
func (c *cluster) startComparing() {
	for id := range kafka.BrokerID(4) {
		c.start(id+1, comparing)
	}
	leader := c.ready().store
	c.voting(1, 2, 3)
	level := command.SetFeatureLevel{Name: command.Feature, Level: feature.Lowest}
	if _, err := leader.Propose(c.t.Context(), level); err != nil {
		c.t.Fatal(err)
	}
	c.create(1, "first")
	c.same("first")
}

// expectComparison takes the compared, missing and differing nodes, and the kinds.
func (c *cluster) expectComparison(id kafka.BrokerID, want string) {
	c.t.Helper()
	result, err := c.nodes[id].store.Compare(c.t.Context())
	if err != nil || result == nil {
		c.t.Fatalf("node %d has not compared: %v", id, err)
	}
	if got := fmt.Sprint(result.Compared, result.Missing, result.Differing, result.Kinds); got != want {
		c.t.Errorf("node %d finds %s, want %s", id, got, want)
	}
}

func TestAComparisonFindsANodeWithOtherMetadata(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startComparing()
		c.expectComparison(4, "[1 2 3 4] [] [] []")
		topic, _ := c.nodes[2].store.Image().Topic("first")
		changed := *topic
		changed.Configs = map[string]string{"retention.ms": "1"}
		stored := c.nodes[2].db.Space(state.SpaceMetadata)
		if err := stored.Set(topicKey(keyTopic, topic.ID), encodeTopic(&changed)); err != nil {
			t.Fatal(err)
		}
		c.expectComparison(1, "[1 2 3 4] [] [2] [topics]")
		c.stop(4)
		c.expectComparison(2, "[1 2 3] [4] [2] [topics]")
	})
}

// Metadata comparison and snapshot, quorum recovery, restore: it finds only real differences.
func TestAComparisonFindsNothingAfterSnapshotsAndAmongOtherCommands(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startComparing()
		c.stop(4)
		c.wipe(4)
		for i, first := 0, uint64(1); first <= 1; i++ {
			c.create(1, fmt.Sprint("t", i))
			time.Sleep(time.Second)
			first, _ = c.leader().store.logRange()
		}
		c.start(4, comparing)
		c.crash(3)
		c.start(3, comparing)
		leader := c.ready().store
		c.same("first")
		var requested raft.ApplyFuture
		for i := range 40 {
			topics := []command.NewTopic{newTopic(fmt.Sprint("busy", i), 1)}
			leader.raft.Load().Apply(command.Encode(command.CreateTopics{Topics: topics}), 0)
			if i == 20 {
				requested = leader.raft.Load().Apply(command.Encode(command.RequestDigests{}), 0)
			}
		}
		if err := requested.Error(); err != nil {
			t.Fatal(err)
		}
		c.expectComparison(1, "[1 2 3 4] [] [] []")
		reports := c.nodes[1].store.comparisons.at(requested.Index())
		if result := command.Compare(requested.Index(), nil, reports); len(reports) != 4 || len(result.Differing) > 0 {
			t.Errorf("the comparison among other commands finds %+v", result)
		}
		applied := state.SpaceApplied
		if !slices.ContainsFunc(reports[1], func(d command.Digest) bool { return d.Kind == string(applied) }) {
			t.Error("the digests do not cover the applied index")
		}
	})
}

func TestNothingIsComparedOnASingleNode(t *testing.T) {
	expectNone := func(t *testing.T, s *Store) {
		before := s.Latest().Index
		if result, err := s.Compare(t.Context()); result != nil || err != nil || s.Latest().Index != before {
			t.Errorf("the comparison returns %+v, %v, and has written %d entries", result, err, s.Latest().Index-before)
		}
	}
	inCluster(t, 1, func(t *testing.T, c *cluster) {
		c.start(1, comparing)
		single := c.ready().store
		level := command.SetFeatureLevel{Name: command.Feature, Level: feature.Lowest}
		if _, err := single.Propose(t.Context(), level); err != nil {
			t.Fatal(err)
		}
		expectNone(t, single)
	})
}

func TestDigestsIgnoreThatAnOlderReleaseDroppedTheEndEpochZero(t *testing.T) {
	kind := string(state.SpaceTier) + string(keyTier)
	stored := func(tier image.TierState) []byte { return canonical(kind, encodeTier(&tier)) }
	older := stored(image.TierState{End: 5})
	if !slices.Equal(older, stored(image.TierState{End: 5, EndsInEpochZero: true})) ||
		slices.Equal(older, stored(image.TierState{End: 5, EndEpoch: 1})) {
		t.Error("only the epoch 0 may equal an unknown one")
	}
}

//go:build integration

package integration

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/metastore/command"
)

// beginAt starts the nodes of a new cluster at a feature level, and waits for them.
func (c *cluster) beginAt(level int16, ids ...int) {
	c.t.Helper()
	settings := c.settings
	c.settings = append(slices.Clone(settings), fmt.Sprint("firn.initial.version=", level))
	c.begin(ids...)
	c.settings = settings
}

// raiseLevel raises the feature level of a running cluster, and waits until all brokers use it.
func (c *cluster) raiseLevel(level int16) {
	c.t.Helper()
	c.sleep(2 * time.Second) // every node has reported the levels that it knows
	brokers := slices.DeleteFunc(c.running(), func(id int) bool {
		return slices.Contains(c.members[id].settings, "process.roles=controller")
	})
	c.updateLevel(brokers[0], level, featureUpgrade)
	c.sleep(time.Second)
	for _, id := range brokers {
		if got := c.level(id); got != level {
			c.t.Fatalf("node %d is at feature level %d, want %d", id, got, level)
		}
	}
}

func TestAClusterRunsAtEachLevel(t *testing.T) {
	for _, level := range []int16{command.Level1, command.Level2, command.Level3, command.Level8, newestLevel} {
		inCluster(t, 1, 3, nil, func(c *cluster) {
			c.beginAt(level, 1, 2, 3)
			c.create(1, "events")
			c.restart(1, 2, 3)
			if got := c.level(2); got != level {
				t.Errorf("level %d after a restart, want %d", got, level)
			}
		})
	}
}

// levelOneRelease supports levels of 49a8531e.
func levelOneRelease() []command.FeatureRange {
	return []command.FeatureRange{{Name: featureName, Max: command.Level1}}
}

func (c *cluster) expectLevel(want int16) {
	c.t.Helper()
	for _, id := range c.running() {
		if got := c.level(id); got != want {
			c.t.Errorf("node %d is at feature level %d, want %d", id, got, want)
		}
	}
}

func TestANewClusterStartsAtTheHighestLevelThatItsVotersKnow(t *testing.T) {
	for name, test := range map[string]struct {
		voters  int
		prepare func(c *cluster)
		want    int16
	}{
		"one node":            {1, func(*cluster) {}, newestLevel},
		"three nodes":         {3, func(*cluster) {}, newestLevel},
		"an older voter":      {3, func(c *cluster) { c.member(3).features = levelOneRelease() }, 1},
		"an older founder":    {3, func(c *cluster) { c.member(1).features = levelOneRelease() }, 1},
		"a newer founder":     {3, func(c *cluster) { c.member(1).features = nextRelease() }, newestLevel},
		"set on one voter":    {3, func(c *cluster) { c.member(2).settings = []string{"firn.initial.version=1"} }, 1},
		"one node at level 0": {1, func(c *cluster) { c.settings = []string{"firn.initial.version=0"} }, 0},
		"three at level 0":    {3, func(c *cluster) { c.settings = []string{"firn.initial.version=0"} }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 1, test.voters, nil, func(c *cluster) {
				test.prepare(c)
				c.begin(c.voters...)
				c.create(1, "events")
				c.sleep(time.Second)
				c.expectLevel(test.want)
				c.settings = nil // the setting matters at the first start only
				c.restart(c.voters...)
				c.expectLevel(test.want)
			})
		})
	}
}

func TestAnOlderNodeJoinsOnlyAtItsLevel(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.begin(1)
		c.member(2).features = levelOneRelease()
		c.start(2)
		c.waits(2, 30*time.Second, fmt.Sprintf("uses level %d of firn.version", newestLevel), "supports 0 to 1")
	})
	for _, initial := range []int16{0, 1} {
		inCluster(t, 1, 1, nil, func(c *cluster) {
			c.beginAt(initial, 1)
			c.member(2).features = levelOneRelease()
			c.begin(2)
			c.expectLevel(1)
			c.updateLevel(1, newestLevel, featureUpgrade, "broker 2 supports levels 0 to 1")
			c.members[2].features = nil
			c.restart(2)
			c.expectLevel(1)
			c.raiseLevel(newestLevel)
		})
	}
}

// A single node at the newest level becomes a full member of the cluster that grows from it.
func TestASingleNodeAtTheNewestLevelGrowsWithoutARestart(t *testing.T) {
	inCluster(t, 1, 1, []string{"default.replication.factor=2"}, func(c *cluster) {
		c.begin(1)
		c.expectLevel(newestLevel)
		if _, err := c.admin().CreateTopic(c.context(), 1, -1, nil, "two"); !errors.Is(err, kerr.InvalidReplicationFactor) {
			t.Errorf("two replicas on a single node: %v", err)
		}
		c.createOn([]int{1}, "t", nil)
		sent := c.batches("t", 0, 0, 10)
		c.coordinatorOf("g")
		c.expectHealth(1)

		c.begin(2, 3)
		c.within(time.Minute, "__consumer_offsets has three in-sync replicas", func() bool {
			return len(c.partition("__consumer_offsets").ISR) == 3
		})
		c.moveReplicas("t", 0, 2, 1)
		c.awaitISR("t", 1, 2)
		c.crash(loseNothing, 2)
		c.awaitISR("t", 1)
		expectSame(t, c.read("t", 0, 0), sent)
		c.expectLevel(newestLevel)
	})
}

func TestARestoreKeepsTheLevelOfTheCheckpoint(t *testing.T) {
	for _, test := range []struct {
		voters int
		level  int16
	}{{1, 0}, {1, 2}, {1, 3}, {3, 1}, {3, 2}, {3, 3}} {
		inCluster(t, 1, test.voters, nil, func(c *cluster) {
			c.beginAt(test.level, c.voters...)
			c.createTopic("events", 1, tiered(nil))
			sent := c.batches("events", 0, 0, 300)
			c.sleep(3 * time.Minute)
			c.crash(loseAllUnsynced, c.voters...)
			c.wipe(c.voters...)
			c.settings = []string{fmt.Sprint("firn.initial.version=", 3-test.level)} // which a restore ignores
			restored := c.restore(1, firn.RestoreOptions{}).Topics[0].Partitions[0].End
			c.begin(c.voters...)
			c.expectLevel(test.level)
			expectSame(t, c.readTo("events", 0, 0, restored), sent[:restored])
		})
	}
}

func TestHealthNamesEachSafetyFixThatWaitsForALevel(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		expect := func(words string) {
			t.Helper()
			said := c.expectHealth(1, "feature_level")
			want := []string{words, fmt.Sprint("upgrade --feature firn.version=", newestLevel)}
			for _, fix := range command.SafetyFixes() {
				if fix.Level > c.level(1) {
					want = append(want, fix.Risk)
				} else if strings.Contains(said, fix.Risk) {
					t.Errorf("health names a fix that is on: %s", said)
				}
			}
			for _, text := range want {
				if !strings.Contains(said, text) {
					t.Errorf("health does not say %q: %s", text, said)
				}
			}
		}
		c.member(3).features = levelOneRelease()
		c.begin(1, 2, 3)
		c.sleep(5 * time.Second)
		expect("Upgrade broker 3.")
		c.members[3].features = nil
		c.restart(3)
		c.sleep(5 * time.Second)
		expect(fmt.Sprint("all its brokers support level ", newestLevel))
		c.raiseLevel(command.Level2)
		expect("at feature level 2")
		c.raiseLevel(newestLevel)
		c.expectHealth(1)
	})
}

//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/metastore/command"
)

// featureName is the feature that says in which versions everything is written.
const featureName = "firn.version"

// olderRelease knows nothing but what a single node has always written.
func olderRelease() []command.FeatureRange { return []command.FeatureRange{{Name: featureName}} }

// level is the cluster's level of firn.version, as a node tells it.
func (c *cluster) level(id int) int16 {
	c.t.Helper()
	o := c.operator(id)
	defer o.client.Close()
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = "test", "1"
	for _, feature := range try(ask[*kmsg.ApiVersionsResponse](o, request)).orFail(c.t).FinalizedFeatures {
		if feature.Name == featureName {
			return feature.MaxVersionLevel
		}
	}
	return 0
}

// A node of an older release is told that it is too old before it is sent anything that it cannot read.
func TestAnOlderReleaseCannotJoin(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.beginAt(command.Level1, 1, 2, 3)
		rejection := []string{"uses level 1 of firn.version", "supports 0 to 0", "run another release on that node"}
		c.member(4).features = olderRelease()
		c.start(4)
		c.waits(4, 30*time.Second, rejection...)

		c.crash(loseAllUnsynced, 3) // a voter that has lost its disks joins like any other node
		c.wipe(3)
		c.members[3].features = olderRelease()
		c.start(3)
		c.waits(3, 30*time.Second, rejection...)
		c.voting(1, 2, 3)
		c.members[3].features, c.members[4].features = nil, nil
		c.begin(3, 4)
		c.create(4, "events")
		c.agree()
	})
}

// A single node at level 0 writes what older releases read, until it gets company. That may be of no older release.
func TestTheLevelRisesWhenOthersJoin(t *testing.T) {
	inCluster(t, 2, 3, nil, func(c *cluster) {
		c.voters = []int{1}
		c.beginAt(0, 1)
		c.create(1, "alone")
		c.stop(1)
		c.voters = []int{1, 2, 3}
		c.begin(1)
		c.member(2).features = olderRelease()
		c.start(2)
		c.waits(2, 30*time.Second, "run another release on that node")
		if level := c.level(1); level != 0 {
			t.Errorf("level %d, and nobody has joined", level)
		}
		c.members[2].features = nil
		c.begin(2, 3)
		for _, id := range c.running() {
			if level := c.level(id); level != 1 {
				t.Errorf("node %d writes level %d", id, level)
			}
		}
		c.member(4).features = olderRelease()
		c.start(4)
		c.waits(4, 30*time.Second, "run another release on that node")
		if !c.has(3, "alone") {
			t.Error("the topic of the single node is gone")
		}
	})
}

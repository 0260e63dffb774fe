//go:build integration

package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cluster/registration"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// The highest feature levels of this release and of the next.
const newestLevel, nextLevel = registration.NewestLevel, registration.NewestLevel + 1

// nextRelease knows a level more than this one.
func nextRelease() []command.FeatureRange { return registration.FeaturesUpTo(nextLevel) }

// The types of an update of a feature.
const (
	featureUpgrade   = 1
	featureDowngrade = 3
)

// updateLevel asks a node for another level. The answer must have these words; none say that it is granted.
func (c *cluster) updateLevel(id int, level int16, kind int8, words ...string) {
	c.t.Helper()
	o := c.operator(id)
	defer o.client.Close()
	request := kmsg.NewPtrUpdateFeaturesRequest()
	request.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{
		{Feature: featureName, MaxVersionLevel: level, UpgradeType: kind},
	}
	answer := try(ask[*kmsg.UpdateFeaturesResponse](o, request)).orFail(c.t)
	if (answer.ErrorCode == 0) != (len(words) == 0) {
		c.t.Fatalf("level %d: %v, and the answer should say %q", level, kafka.Errno(answer.ErrorCode), words)
	}
	for _, word := range words {
		if !strings.Contains(*answer.ErrorMessage, word) {
			c.t.Errorf("level %d: %q does not say %q", level, *answer.ErrorMessage, word)
		}
	}
}

// History 21: the next release on each node in turn, and this one again, under load. Everything opens, until the level
// is raised.
func TestReleasesComeAndGoUntilTheLevelIsRaised(t *testing.T) {
	inReplicated(t, 21, func(c *cluster) {
		c.createReplicated("t", 1)
		load := c.load("t")
		stop := c.follow("t", 0, &load.ledger)
		replace := func(release []command.FeatureRange, ids ...int) {
			for _, id := range ids {
				c.members[id].features = release
				load.during("t", func() { c.restart(id) })
				c.inSync("t")
			}
		}
		replace(nextRelease(), 1, 2)
		c.updateLevel(1, nextLevel, featureUpgrade, fmt.Sprint("supports levels 0 to ", newestLevel))
		replace(nextRelease(), 3)
		if level := c.level(1); level != newestLevel {
			t.Fatalf("level %d, and nobody has raised it", level)
		}
		replace(nil, 3, 1, 2)
		replace(nextRelease(), 1, 2, 3)

		c.updateLevel(2, nextLevel, featureUpgrade)
		c.updateLevel(2, 1, featureDowngrade, "would become unreadable")
		load.during("t", func() { c.stop(3) })
		c.members[3].features = nil
		c.start(3)
		c.rejects(3, fmt.Sprintf("uses level %d of firn.version", nextLevel), fmt.Sprint("supports 0 to ", newestLevel))
		c.members[3].features = nextRelease()
		load.during("t", func() { c.begin(3) })
		stop()
		records := c.read("t", 0, 0)
		load.ledger.check(t, 0, records)
		expectOnceInOrder(t, records, load.sent)
		c.expectSameLogs("t", 1)
	})
}

// A node that is a controller only has no registration that would say which levels it knows.
func TestTheLevelWaitsForNodesThatAreControllersOnly(t *testing.T) {
	inCluster(t, 3, 3, nil, func(c *cluster) {
		c.controllersOnly([]int{1, 2, 3}, 4)
		for id := 1; id <= 4; id++ {
			c.member(id).features = nextRelease()
		}
		c.beginAt(newestLevel, 1, 2, 3, 4)
		behind := c.controllerOf(4)%3 + 1
		c.stop(behind)
		c.sleep(10 * time.Second)
		c.updateLevel(4, nextLevel, featureUpgrade, "has not recently reported")
		c.members[behind].features = nil
		c.begin(behind)
		c.sleep(2 * time.Second)
		c.updateLevel(4, nextLevel, featureUpgrade, "does not support it")
		c.members[behind].features = nextRelease()
		c.restart(behind)
		c.sleep(2 * time.Second)
		c.updateLevel(4, nextLevel, featureUpgrade)
		if level := c.level(4); level != nextLevel {
			t.Errorf("level %d", level)
		}
	})
}

package testbed

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cluster/registration"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// FeatureName is the feature whose level selects the stored formats.
const FeatureName = "firn.version"

// The highest feature levels of this release and of the next.
const (
	NewestLevel = registration.NewestLevel
	NextLevel   = NewestLevel + 1
)

// The upgrade types of UpdateFeatures.
const (
	FeatureUpgrade   = 1
	FeatureDowngrade = 3
)

// PreviousRelease returns the features of release 0.8.
func PreviousRelease() []command.FeatureRange { return registration.FeaturesUpTo(feature.Lowest) }

// BeginAt starts the nodes of a new cluster at a feature level, and waits for them.
func (c *Cluster) BeginAt(level int16, ids ...int) {
	c.Helper()
	settings := c.Settings
	c.Settings = append(slices.Clone(settings), fmt.Sprint("firn.initial.version=", level))
	c.Begin(ids...)
	c.Settings = settings
}

// RaiseLevel raises the feature level of a running cluster, and waits until all brokers use it.
func (c *Cluster) RaiseLevel(level int16) {
	c.Helper()
	c.Sleep(2 * time.Second) // every node has reported the levels that it knows
	brokers := slices.DeleteFunc(c.Running(), func(id int) bool {
		return slices.Contains(c.Members[id].Settings, "process.roles=controller")
	})
	c.UpdateLevel(brokers[0], level, FeatureUpgrade)
	c.Sleep(time.Second)
	for _, id := range brokers {
		if got := c.Level(id); got != level {
			c.Fatalf("node %d is at feature level %d, want %d", id, got, level)
		}
	}
}

// UpdateLevel requests a feature level. The error must contain the words; without words, the request must succeed.
func (c *Cluster) UpdateLevel(id int, level int16, kind int8, words ...string) {
	c.Helper()
	o := c.Operator(id)
	defer o.Client.Close()
	request := kmsg.NewPtrUpdateFeaturesRequest()
	request.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{
		{Feature: FeatureName, MaxVersionLevel: level, UpgradeType: kind},
	}
	answer := Try(Ask[*kmsg.UpdateFeaturesResponse](o, request)).OrFail(c.T)
	if (answer.ErrorCode == 0) != (len(words) == 0) {
		c.Fatalf("level %d: %v, and the answer should say %q", level, kafka.Errno(answer.ErrorCode), words)
	}
	for _, word := range words {
		if !strings.Contains(*answer.ErrorMessage, word) {
			c.Errorf("level %d: %q does not say %q", level, *answer.ErrorMessage, word)
		}
	}
}

// Level returns the cluster's feature level according to a node.
func (c *Cluster) Level(id int) int16 {
	c.Helper()
	o := c.Operator(id)
	defer o.Client.Close()
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = "test", "1"
	for _, finalized := range Try(Ask[*kmsg.ApiVersionsResponse](o, request)).OrFail(c.T).FinalizedFeatures {
		if finalized.Name == FeatureName {
			return finalized.MaxVersionLevel
		}
	}
	return 0
}

// ExpectLevel checks the feature level on all running nodes.
func (c *Cluster) ExpectLevel(want int16) {
	c.Helper()
	for _, id := range c.Running() {
		if got := c.Level(id); got != want {
			c.Errorf("node %d is at feature level %d, want %d", id, got, want)
		}
	}
}

//go:build integration

package backup

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
)

const tieredSetting = "remote.storage.enable"

// createPlain creates a topic with one record. Unlike create, it does not ask for tiered storage.
func createPlain(c *testbed.Cluster, topic string, settings ...string) {
	c.Helper()
	configs := map[string]*string{}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		configs[name] = &value
	}
	testbed.Try(c.Admin().CreateTopic(c.Ctx(), 1, -1, configs, topic)).OrFail(c.T)
	c.Sleep(time.Second)
	write(c, c.Client(), topic, 0, "a")
}

func addStore(c *testbed.Cluster, store string, ids ...int) {
	c.Helper()
	for _, id := range ids {
		c.SetStore(store, id)
		c.Restart(id)
		c.Sleep(10 * time.Second)
	}
}

func expectFinding(c *testbed.Cluster, words ...string) {
	c.Helper()
	found := c.Findings(1)
	for _, want := range words {
		if !strings.Contains(found, want) {
			c.Errorf("health lacks %q: %s", want, found)
		}
	}
}

func TestStoreThatIsAddedLaterGetsTheExistingTopics(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			withDefault(t, nodes, func(c *testbed.Cluster) {
				logs := c.KeepLogs()
				c.SetStore("", c.Voters...)
				c.Begin(c.Voters...)
				createPlain(c, "plain")
				createPlain(c, "short", "retention.ms=3600000", "local.retention.ms=7200000")
				createPlain(c, "refused", tieredSetting+"=false")
				createPlain(c, "disabled", "remote.log.delete.on.disable=true")
				addStore(c, testbed.SharedStore, c.Voters[:nodes-1]...)
				c.ExpectSetting("plain", tieredSetting, "false", 1)
				addStore(c, testbed.SharedStore, nodes)
				c.Sleep(aPoint)
				expectFinding(c, "topics_untiered: Tiered storage is off for topics disabled and refused,")
				lines, _ := logs.Take()
				for _, want := range []string{"enabled tiered storage for an existing topic", "s3_dollars_per_month"} {
					testbed.ExpectEqual(t, "the log has "+want, strings.Contains(strings.Join(lines, ""), want), true)
				}

				loseAllDisks(c)
				expectExact(c, restore(c, firn.RestoreOptions{}))
				for topic, want := range map[string]string{"plain": "a", "short": "a", "refused": "", "disabled": ""} {
					testbed.ExpectEqual(t, topic, committed(c, topic, 0), want)
				}
			})
		})
	}
}

func TestStoreTiersTheExistingTopicsOnlyOnce(t *testing.T) {
	withDefault(t, 1, func(c *testbed.Cluster) {
		c.Begin(1)
		createPlain(c, "t", tieredSetting+"=false")
		deletion := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: tieredSetting}}
		c.Must(testbed.Try(c.Admin().AlterTopicConfigs(c.Ctx(), deletion, "t")).OrFail(t)[0].Err)
		c.Restart(1)
		c.ExpectSetting("t", tieredSetting, "false", 1)
	})
}

func TestStoreTiersNoTopicWhileOneNodeSaysSo(t *testing.T) {
	withDefault(t, 3, func(c *testbed.Cluster) {
		c.SetStore("", c.Voters...)
		c.Begin(c.Voters...)
		createPlain(c, "t")
		c.Member(3).Settings = []string{"firn.remote.storage.default=false"}
		addStore(c, testbed.SharedStore, 3, 2, 1)
		c.ExpectSetting("t", tieredSetting, "false", 1)
		c.Member(3).Settings = nil
		addStore(c, testbed.SharedStore, 3)
		c.ExpectSetting("t", tieredSetting, "true", 1)
	})
}

func TestTopicsThatLostSettingsFilesLeftUntieredStaySoAfterARestore(t *testing.T) {
	withDefault(t, 1, func(c *testbed.Cluster) {
		c.Member(1).Settings = []string{"firn.remote.storage.default=false"}
		c.Begin(1)
		createPlain(c, "t")
		c.Sleep(aPoint)
		loseAllDisks(c)
		c.Member(1).Settings = nil
		restore(c, firn.RestoreOptions{})
		c.Sleep(aPoint)
		c.ExpectSetting("t", tieredSetting, "false", 1)
	})
}

func TestStoreDefaultsWaitForABrokerWithAnotherStore(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.SetStore("", 1, 2)
		c.Begin(1, 2)
		createPlain(c, "t")
		addStore(c, "s3://mistyped", 2) // it joins, because the controller has no store yet
		addStore(c, testbed.SharedStore, 1)
		c.ExpectSetting("t", tieredSetting, "false", 1)
		expectNotice(c, "waiting for broker 2")
		addStore(c, testbed.SharedStore, 2)
		c.ExpectSetting("t", tieredSetting, "true", 1)
		expectBackup(c, true)
	})
}

func TestTopicWithLessRetentionThanTheBrokersLocalRetentionIsBackedUp(t *testing.T) {
	withDefault(t, 1, func(c *testbed.Cluster) {
		c.Settings = append(c.Settings, "log.local.retention.ms=86400000")
		c.Begin(1)
		createPlain(c, "t", "retention.ms=43200000")
		c.Sleep(aPoint)
		loseAllDisks(c)
		restore(c, firn.RestoreOptions{})
		testbed.ExpectEqual(t, "records", committed(c, "t", 0), "a")
	})
}

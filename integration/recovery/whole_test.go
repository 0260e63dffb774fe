//go:build integration

package recovery

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
)

// setGroupSetting sets a setting of a group, or deletes it if value is nil.
func setGroupSetting(c *testbed.Cluster, group, name string, value *string) {
	c.Helper()
	change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: value}
	if value == nil {
		change.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	request := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change},
	}}}
	client := c.ClientOf(1)
	defer client.Close()
	response := testbed.Try(request.RequestWith(c.Ctx(), client.SeedBrokers()[0])).OrFail(c.T)
	c.Must(kerr.ErrorForCode(response.Resources[0].ErrorCode))
}

// Quorum recovery with ACLs, users, quotas, group settings, created and deleted topics: a checkpoint that is newer than
// the surviving metadata replaces it.
func TestMissedChangesOfAccessRulesAndGroupSettingsAreKept(t *testing.T) {
	withOneOffsetsPartition(t, func(c *testbed.Cluster) {
		const setting = "consumer.session.timeout.ms"
		granted := grantOneOfEach(c)
		setGroupSetting(c, "old", setting, new("50000"))
		c.Sleep(10 * time.Second)
		c.Stop(4)
		client := c.Client()
		defer client.Close()
		for _, kind := range testbed.GrantKinds() { // revokes the first, and grants the second
			testbed.Must(t, granted.Change(client, testbed.Grant{Kind: kind, User: "first"}))
			testbed.Must(t, granted.Change(client, testbed.Grant{Kind: kind, User: "second"}))
		}
		setGroupSetting(c, "old", setting, nil)
		setGroupSetting(c, "new", setting, new("55000"))
		c.LoseTheVoter()
		c.Restart(4)
		expectGrants(c, granted)
		img := c.Inspect(4).Image()
		testbed.ExpectEqual(t, "groups with settings", fmt.Sprint(img.GroupConfigNames()), "[new]")
		testbed.ExpectEqual(t, setting, img.GroupConfig("new")[setting], "55000")
	}, testbed.StoringACLs()...)
}

func TestMissedDeletionsAndCreationsOfTopicsAreKept(t *testing.T) {
	testbed.WithOneVoter(t, func(c *testbed.Cluster) {
		local := map[string]string{"remote.storage.enable": "false"}
		for _, name := range []string{"kept", "deleted", "recreated"} {
			c.CreateOn([]int{1, 4}, name, local)
			c.ProduceBatches(name, 0, 0, 20)
		}
		c.CreateOn([]int{1, 4}, "t", testbed.Tiered(nil))
		sent := c.ProduceBatches("t", 0, 0, 20)
		c.Stop(4)
		for _, name := range []string{"deleted", "recreated", "t"} {
			c.DeleteTopic(name)
		}
		c.CreateOn([]int{1}, "recreated", local)
		c.CreateOn([]int{1}, "created", local)
		c.Sleep(10 * time.Second)
		describe := func(node int) (topics []string) {
			for topic := range c.Inspect(node).Image().TopicInfos() {
				topics = append(topics, fmt.Sprint(topic.Name, " ", topic.ID, topic.Configs))
			}
			return topics
		}
		want := describe(1)
		c.LoseTheVoter()
		if got := describe(4); !slices.Equal(got, want) {
			t.Fatalf("the topics are %q, want %q", got, want)
		}
		testbed.ExpectEqual(t, "end of the kept topic", c.OffsetAt("kept", 0, testbed.Latest), 20)
		testbed.ExpectEqual(t, "end of the recreated topic", c.OffsetAt("recreated", 0, testbed.Latest), 0)
		c.UndoTopic("t", "")
		c.Sleep(10 * time.Second)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// After a crash, the survivor's own metadata has it in the ISR.
func TestARecoveryReportsThePartitionsOfAnOutdatedSurvivor(t *testing.T) {
	testbed.WithOneVoter(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{4, 1}, "t", map[string]string{"remote.storage.enable": "false", "min.insync.replicas": "1"})
		c.ProduceBatches("t", 0, 0, 100)
		c.Sleep(10 * time.Second)
		c.Crash(machine.LoseNothing, 4)
		c.Sleep(time.Minute)
		c.ProduceBatches("t", 0, 100, 100)
		testbed.ExpectEqual(t, "behind", fmt.Sprint(c.LoseTheVoter().Behind), "[{t 0 [4] false}]")
		testbed.ExpectEqual(t, "log end offset", c.OffsetAt("t", 0, testbed.Latest), 100)
	})
}

// Quorum recovery and schema ids, offsets: neither is given out again; offsets in a tiered topic.
func TestARecoveryAssignsNoSchemaIDAgain(t *testing.T) {
	for name, interval := range map[string]string{"a newer checkpoint": "2000", "an older checkpoint": "3600000"} {
		t.Run(name, func(t *testing.T) {
			testbed.InCluster(t, 1, 3, []string{"firn.tier.checkpoint.interval.ms=" + interval}, func(c *testbed.Cluster) {
				c.ServeRegistry(1, 2, 3)
				c.Begin(1, 2, 3)
				c.RegistersAs(1, "first", 1)
				c.Sleep(time.Minute)
				c.Stop(3)
				c.Sleep(time.Minute)
				c.RegistersAs(1, "refund", 2)
				if interval == "2000" {
					c.Sleep(3 * time.Second)
				}
				c.Crash(machine.LoseAllUnsynced, 1, 2)
				c.Wipe(1, 2)
				testbed.Try(c.Recover(3, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1, 2}})).OrFail(c.T)
				c.Begin(3, 1, 2)
				c.Sleep(time.Minute)
				if id := testbed.Try(c.TryRegister(3, "charge")).OrFail(c.T); id <= 10_000 {
					c.Errorf("the next schema has id %d", id)
				}
			})
		})
	}
}

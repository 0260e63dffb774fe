//go:build integration

package integration

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
)

// setGroupSetting sets a setting of a group, or deletes it if value is nil.
func (c *cluster) setGroupSetting(group, name string, value *string) {
	c.t.Helper()
	change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: value}
	if value == nil {
		change.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	request := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change},
	}}}
	client := c.clientOf(1)
	defer client.Close()
	response := try(request.RequestWith(c.context(), client.SeedBrokers()[0])).orFail(c.t)
	must(c.t, kerr.ErrorForCode(response.Resources[0].ErrorCode))
}

func TestMissedChangesOfAccessRulesAndGroupSettingsAreKept(t *testing.T) {
	withOneOffsetsPartition(t, func(c *cluster) {
		const setting = "consumer.session.timeout.ms"
		granted := c.grantOneOfEach()
		c.setGroupSetting("old", setting, new("50000"))
		c.sleep(10 * time.Second)
		c.stop(4)
		client := c.client()
		defer client.Close()
		for _, kind := range testbed.GrantKinds() { // revokes the first, and grants the second
			must(t, granted.Change(client, testbed.Grant{Kind: kind, User: "first"}))
			must(t, granted.Change(client, testbed.Grant{Kind: kind, User: "second"}))
		}
		c.setGroupSetting("old", setting, nil)
		c.setGroupSetting("new", setting, new("55000"))
		c.loseTheVoter()
		c.restart(4)
		c.expectGrants(granted)
		img := c.inspect(4).Image()
		expectEqual(t, "groups with settings", fmt.Sprint(img.GroupConfigNames()), "[new]")
		expectEqual(t, setting, img.GroupConfig("new")[setting], "55000")
	}, storingACLs()...)
}

func TestMissedDeletionsAndCreationsOfTopicsAreKept(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		local := map[string]string{"remote.storage.enable": "false"}
		for _, name := range []string{"kept", "deleted", "recreated"} {
			c.createOn([]int{1, 4}, name, local)
			c.batches(name, 0, 0, 20)
		}
		c.createOn([]int{1, 4}, "t", tiered(nil))
		sent := c.batches("t", 0, 0, 20)
		c.stop(4)
		for _, name := range []string{"deleted", "recreated", "t"} {
			c.deleteTopic(name)
		}
		c.createOn([]int{1}, "recreated", local)
		c.createOn([]int{1}, "created", local)
		c.sleep(10 * time.Second)
		describe := func(node int) (topics []string) {
			for topic := range c.inspect(node).Image().TopicInfos() {
				topics = append(topics, fmt.Sprint(topic.Name, " ", topic.ID, topic.Configs))
			}
			return topics
		}
		want := describe(1)
		c.loseTheVoter()
		if got := describe(4); !slices.Equal(got, want) {
			t.Fatalf("the topics are %q, want %q", got, want)
		}
		expectEqual(t, "end of the kept topic", c.offsetAt("kept", 0, latest), 20)
		expectEqual(t, "end of the recreated topic", c.offsetAt("recreated", 0, latest), 0)
		c.undoTopic("t", "")
		c.sleep(10 * time.Second)
		expectSame(t, c.read("t", 0, 0), sent)
	})
}

// After a crash, the survivor's own metadata has it in the ISR.
func TestARecoveryReportsThePartitionsOfAnOutdatedSurvivor(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.createOn([]int{4, 1}, "t", map[string]string{"remote.storage.enable": "false", "min.insync.replicas": "1"})
		c.batches("t", 0, 0, 100)
		c.sleep(10 * time.Second)
		c.crash(loseNothing, 4)
		c.sleep(time.Minute)
		c.batches("t", 0, 100, 100)
		expectEqual(t, "behind", fmt.Sprint(c.loseTheVoter().Behind), "[{t 0 [4] false}]")
		expectEqual(t, "log end offset", c.offsetAt("t", 0, latest), 100)
	})
}

func TestARecoveryAssignsNoSchemaIDAgain(t *testing.T) {
	for name, interval := range map[string]string{"a newer checkpoint": "2000", "an older checkpoint": "3600000"} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 1, 3, []string{"firn.tier.checkpoint.interval.ms=" + interval}, func(c *cluster) {
				c.serveRegistry(1, 2, 3)
				c.begin(1, 2, 3)
				c.registersAs(1, "first", 1)
				c.sleep(time.Minute)
				c.stop(3)
				c.sleep(time.Minute)
				c.registersAs(1, "refund", 2)
				if interval == "2000" {
					c.sleep(3 * time.Second)
				}
				c.crash(loseAllUnsynced, 1, 2)
				c.wipe(1, 2)
				try(c.recover(3, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1, 2}})).orFail(c.t)
				c.begin(3, 1, 2)
				c.sleep(time.Minute)
				if id := try(c.tryRegister(3, "charge")).orFail(c.t); id <= 10_000 {
					c.t.Errorf("the next schema has id %d", id)
				}
			})
		})
	}
}

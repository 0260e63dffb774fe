//go:build integration

package quorum

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

func TestSettingsOfOneBrokerDoNotRemoveRecords(t *testing.T) {
	for name, test := range map[string]struct {
		others, third []string
		setting, want string
		health        string
	}{
		"a forgotten line": {
			others: []string{"log.retention.ms=-1"}, setting: "retention.ms", want: "-1", health: "log.retention.ms=-1",
		},
		"a shorter synonym": {
			others: []string{"log.retention.hours=1000"}, third: []string{"log.retention.ms=1000"},
			setting: "retention.ms", want: "3600000000", health: "log.retention.ms=3600000000",
		},
		"a forgotten policy": {
			others: []string{"log.cleanup.policy=compact"}, setting: "cleanup.policy", want: "compact",
			health: "log.cleanup.policy=compact.",
		},
	} {
		t.Run(name, func(t *testing.T) {
			testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
				c.Member(1).Settings, c.Member(2).Settings, c.Member(3).Settings = test.others, test.others, test.others
				c.Begin(1, 2, 3)
				c.CreateOn([]int{3}, "t", nil)
				old := time.Now().Add(-30 * 24 * time.Hour)
				c.Produce(c.Client(), &kgo.Record{Topic: "t", Key: []byte("k"), Value: []byte("v"), Timestamp: old})
				c.Member(3).Settings = test.third
				c.Restart(3)
				c.Sleep(time.Minute)
				testbed.ExpectEqual(t, "the log start offset", c.OffsetAt("t", 0, testbed.Earliest), 0)
				c.ExpectSetting("t", test.setting, test.want, 1, 2, 3)
				if said := disagreements(c, 1); !strings.Contains(said, "The cluster uses "+test.health) {
					t.Errorf("health says %q", said)
				}
			})
		})
	}
}

// oldRecord creates the topic t on a broker, with a record that is older than the built-in retention.
func oldRecord(c *testbed.Cluster, broker int, age time.Duration) {
	c.CreateOn([]int{broker}, "t", nil)
	c.Produce(c.Client(), &kgo.Record{Topic: "t", Key: []byte("k"), Value: []byte("v"), Timestamp: time.Now().Add(-age)})
	c.Sleep(10 * time.Second)
}

func expectRecord(c *testbed.Cluster, kept bool) {
	c.Helper()
	c.Sleep(10 * time.Second)
	testbed.ExpectEqual(c.T, "the record is kept", c.OffsetAt("t", 0, testbed.Earliest) == 0, kept)
}

func alterBroker(c *testbed.Cluster, change kadm.AlterConfig, brokers ...int32) {
	c.Helper()
	c.Must(testbed.Try(c.Admin().AlterBrokerConfigs(c.Ctx(), []kadm.AlterConfig{change}, brokers...)).OrFail(c.T)[0].Err)
}

const year = 365 * 24 * time.Hour

func TestALineThatDisappearsKeepsItsRetention(t *testing.T) {
	for _, voters := range []int{1, 3} {
		t.Run(fmt.Sprint("voters=", voters), func(t *testing.T) {
			testbed.InCluster(t, 1, voters, quickRetention(), func(c *testbed.Cluster) {
				c.Member(1).Settings = []string{"log.retention.hours=-1"}
				c.Begin(c.Voters...)
				oldRecord(c, voters, year)
				c.Member(1).Settings = nil
				c.Restart(1)
				expectRecord(c, true)
				testbed.ExpectWords(t, c.Findings(voters),
					"notice settings_kept: The default log.retention.ms=-1 is kept from an earlier value of broker 1")
				alterBroker(c, kadm.AlterConfig{Name: "log.retention.ms", Op: kadm.DeleteConfig})
				expectRecord(c, false)
				if found := c.Findings(voters); strings.Contains(found, "settings_kept") {
					t.Errorf("health still says %s", found)
				}
			})
		})
	}
}

// A variable or a --set flag overrides the line of a sample file, and is then forgotten.
func TestAnOverrideThatDisappearsKeepsItsRetention(t *testing.T) {
	const sample = "log.retention.hours=168"
	for _, voters := range []int{1, 3} {
		t.Run(fmt.Sprint("voters=", voters), func(t *testing.T) {
			testbed.InCluster(t, 1, voters, append(quickRetention(), sample), func(c *testbed.Cluster) {
				c.Member(1).Settings = []string{"log.retention.hours=-1"}
				c.Begin(c.Voters...)
				oldRecord(c, voters, year)
				c.Member(1).Settings = nil
				c.Restart(1)
				expectRecord(c, true)
				c.Member(1).Settings = []string{sample}
				c.Restart(1)
				expectRecord(c, voters > 1) // only broker 1 has stated it
			})
		})
	}
}

func TestTheLimitOfOneBrokerAppliesToNone(t *testing.T) {
	for _, limit := range []string{"log.retention.bytes=0", "log.retention.minutes=1"} {
		t.Run(limit, func(t *testing.T) {
			testbed.InCluster(t, 1, 1, quickRetention(), func(c *testbed.Cluster) {
				c.Member(2).Settings = []string{limit}
				c.Begin(1, 2)
				oldRecord(c, 2, time.Hour)
				expectRecord(c, true)
				c.Member(1).Settings = []string{limit}
				c.Restart(1)
				expectRecord(c, false)
			})
		})
	}
}

func TestTheDynamicRetentionOfOneBrokerEndsOnlyByName(t *testing.T) {
	testbed.InCluster(t, 1, 1, quickRetention(), func(c *testbed.Cluster) {
		c.Begin(1, 2)
		keep := kadm.AlterConfig{Name: "log.retention.ms", Value: new("-1")}
		remove := kadm.AlterConfig{Name: keep.Name, Op: kadm.DeleteConfig}
		alterBroker(c, keep, 2)
		oldRecord(c, 1, year)
		c.Must(testbed.Try(c.Admin().AlterBrokerConfigsState(c.Ctx(), nil, 2)).OrFail(t)[0].Err)
		alterBroker(c, kadm.AlterConfig{Name: keep.Name, Value: new("1000")}, 1)
		alterBroker(c, remove, 1)
		expectRecord(c, true)
		alterBroker(c, keep, 2)
		alterBroker(c, remove, 2)
		expectRecord(c, false)
	})
}

func TestRetentionOutlastsADisasterUntilItIsChangedDynamically(t *testing.T) {
	for origin, disaster := range map[string]func(c *testbed.Cluster){
		"before the restore": func(c *testbed.Cluster) {
			c.Crash(machine.LoseAllUnsynced, 1, 4)
			c.Wipe(1, 4)
			c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
			c.Restore(4, firn.RestoreOptions{})
			c.Begin(4)
		},
		"before the quorum recovery": func(c *testbed.Cluster) {
			c.Stop(4)
			c.LoseTheVoter()
			removeVoter(c, 1, 4)
		},
	} {
		t.Run(origin, func(t *testing.T) {
			testbed.InCluster(t, 1, 1, quickRetention(), func(c *testbed.Cluster) {
				c.Member(1).Settings, c.Member(4).Settings = []string{"log.retention.ms=-1"}, []string{"log.retention.hours=168"}
				c.Begin(1, 4)
				oldRecord(c, 4, year)
				disaster(c)
				c.Restart(4)
				expectRecord(c, true)
				testbed.ExpectWords(t, c.Findings(4), "log.retention.ms=-1 is kept from "+origin)
				c.SetForAll("log.retention.ms", "604800000")
				expectRecord(c, false)
			})
		})
	}
}

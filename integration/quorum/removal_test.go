//go:build integration

package quorum

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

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
			others: []string{"log.cleanup.policy=compact"}, setting: "cleanup.policy", health: "log.cleanup.policy=.",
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

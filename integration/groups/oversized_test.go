//go:build integration

package groups

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
)

func TestOversizedGroupWorksAfterTheAdviceOfHealthIsFollowed(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateTopic("events", 1, nil)
		c.CommitOffsets("wide", "events", 0)
		client, subscription := c.Client(), []byte(strings.Repeat("topic,", 1_400_000/6))
		join := kmsg.NewPtrJoinGroupRequest()
		join.Group, join.ProtocolType, join.InstanceID = "wide", "consumer", new("only")
		join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = 600_000, 10_000
		join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription}}
		rebalance := func() kafka.Errno {
			joined := testbed.Try(join.RequestWith(c.Ctx(), client)).OrFail(c.T)
			join.MemberID = joined.MemberID
			sync := &kmsg.SyncGroupRequest{
				Group: "wide", Generation: joined.Generation, MemberID: joined.MemberID,
				ProtocolType: joined.ProtocolType, Protocol: joined.Protocol,
			}
			return kafka.Errno(testbed.Try(sync.RequestWith(c.Ctx(), client)).OrFail(c.T).ErrorCode)
		}
		testbed.ExpectEqual(c.T, "with the default limit", rebalance(), kafka.UnknownServerError)
		coordinator := c.CoordinatorOf("wide")
		other := c.Others(coordinator)[0]
		advice := regexp.MustCompile("groups_too_large: Group wide .*`firn topic alter (\\S+) -c (\\S+)`").
			FindStringSubmatch(c.Findings(other))
		if advice == nil {
			c.Fatalf("health finds: %s", c.Findings(other))
		}

		c.Configure(coordinator, advice[1], advice[2])
		testbed.ExpectEqual(c.T, "with "+advice[2], rebalance(), kafka.None)
		if findings := c.Findings(other); strings.Contains(findings, "groups_too_large") {
			c.Errorf("health still finds: %s", findings)
		}

		c.Crash(machine.LoseAllUnsynced, coordinator)
		c.Within(time.Minute, "the next coordinator has the group", func() bool {
			described, err := (&kmsg.DescribeGroupsRequest{Groups: []string{"wide"}}).RequestWith(c.Ctx(), client)
			return err == nil && described.Groups[0].State == "Stable" &&
				len(described.Groups[0].Members[0].ProtocolMetadata) == len(subscription)
		})
		c.Start(coordinator)
	})
}

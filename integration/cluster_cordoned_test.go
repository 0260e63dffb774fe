//go:build integration

package integration

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/testbed"
)

func TestCordonedLogDirectoriesGetNoNewReplicas(t *testing.T) {
	for _, nodes := range [][]int{{1}, {1, 2}} {
		t.Run(fmt.Sprint(len(nodes), " nodes"), func(t *testing.T) {
			testbed.InCluster(t, 1, 1, []string{testbed.TwoDirectories}, func(c *testbed.Cluster) {
				last := len(nodes)
				c.Member(last).Settings = []string{"cordoned.log.dirs=" + testbed.FirstDirectory}
				for _, id := range nodes {
					c.Begin(id)
				}
				place := func(want string, topics ...string) {
					for _, topic := range topics {
						c.CreateOn([]int{last}, topic, nil)
						awaitPlace(c, last, topic, want)
					}
				}
				place(testbed.SecondDirectory, "a", "b")
				dirs := c.ExpectErrors(c.ClientOf(last).SeedBrokers()[0], kmsg.NewPtrDescribeLogDirsRequest())
				for _, dir := range dirs.(*kmsg.DescribeLogDirsResponse).Dirs {
					testbed.ExpectEqual(t, "whether "+dir.Dir+" is cordoned", dir.IsCordoned, strings.HasSuffix(dir.Dir, testbed.FirstDirectory))
				}
				if err := moveTo(c, last, testbed.FirstDirectory, "a", 0); !errors.Is(err, kerr.InvalidReplicaAssignment) {
					t.Errorf("a move to a cordoned directory: %v", err)
				}
				if err := c.Cordon(last, "/elsewhere"); !errors.Is(err, kerr.InvalidRequest) {
					t.Errorf("another directory is cordoned: %v", err)
				}
				if err := c.Cordon(last, "*"); err != nil {
					t.Fatal(err)
				}
				admin := kadm.NewClient(c.ClientOf(1))
				defer admin.Close()
				if _, err := admin.CreateTopic(c.Ctx(), 1, int16(last), nil, "all"); !errors.Is(err, kerr.InvalidReplicationFactor) {
					t.Errorf("a topic that needs the cordoned broker: %v", err)
				}
				if last > 1 {
					testbed.Try(admin.CreateTopic(c.Ctx(), 4, 1, nil, "rest")).OrFail(t)
					if slices.ContainsFunc(c.PartitionsBy(1, "rest"), func(p kadm.PartitionDetail) bool { return p.Replicas[0] != 1 }) {
						t.Errorf("the cordoned broker has replicas: %+v", c.PartitionsBy(1, "rest"))
					}
					moves := testbed.Try(admin.AlterPartitionAssignments(c.Ctx(), kadm.AlterPartitionAssignmentsReq{"rest": {0: {2}}})).OrFail(t)
					if err := moves["rest"][0].Err; !errors.Is(err, kerr.InvalidReplicaAssignment) {
						t.Errorf("a reassignment to the cordoned broker: %v", err)
					}
				}
				if err := c.Cordon(last, ""); err != nil {
					t.Fatal(err)
				}
				place(testbed.FirstDirectory, "c")
			})
		})
	}
}

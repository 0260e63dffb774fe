//go:build integration

package integration

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// cordon sets a broker's cordoned.log.dirs, and lets the controller learn of it.
func (c *cluster) cordon(broker int, dirs string) error {
	admin := kadm.NewClient(c.clientOf(broker))
	defer admin.Close()
	change := []kadm.AlterConfig{{Name: "cordoned.log.dirs", Value: &dirs}}
	responses := try(admin.AlterBrokerConfigs(c.context(), change, int32(broker))).orFail(c.t)
	c.sleep(time.Second)
	return responses[0].Err
}

func TestCordonedLogDirectoriesGetNoNewReplicas(t *testing.T) {
	for _, nodes := range [][]int{{1}, {1, 2}} {
		t.Run(fmt.Sprint(len(nodes), " nodes"), func(t *testing.T) {
			inCluster(t, 1, 1, []string{twoDirectories}, func(c *cluster) {
				last := len(nodes)
				c.member(last).settings = []string{"cordoned.log.dirs=" + firstDirectory}
				for _, id := range nodes {
					c.begin(id)
				}
				place := func(want string, topics ...string) {
					for _, topic := range topics {
						c.createOn([]int{last}, topic, nil)
						c.awaitPlace(last, topic, want)
					}
				}
				place(secondDirectory, "a", "b")
				dirs := c.answers(c.clientOf(last).SeedBrokers()[0], kmsg.NewPtrDescribeLogDirsRequest())
				for _, dir := range dirs.(*kmsg.DescribeLogDirsResponse).Dirs {
					expectEqual(t, "whether "+dir.Dir+" is cordoned", dir.IsCordoned, strings.HasSuffix(dir.Dir, firstDirectory))
				}
				if err := c.moveTo(last, firstDirectory, "a", 0); !errors.Is(err, kerr.InvalidReplicaAssignment) {
					t.Errorf("a move to a cordoned directory: %v", err)
				}
				if err := c.cordon(last, "/elsewhere"); !errors.Is(err, kerr.InvalidRequest) {
					t.Errorf("another directory is cordoned: %v", err)
				}
				if err := c.cordon(last, "*"); err != nil {
					t.Fatal(err)
				}
				admin := kadm.NewClient(c.clientOf(1))
				defer admin.Close()
				if _, err := admin.CreateTopic(c.context(), 1, int16(last), nil, "all"); !errors.Is(err, kerr.InvalidReplicationFactor) {
					t.Errorf("a topic that needs the cordoned broker: %v", err)
				}
				if last > 1 {
					try(admin.CreateTopic(c.context(), 4, 1, nil, "rest")).orFail(t)
					if slices.ContainsFunc(c.partitionsBy(1, "rest"), func(p kadm.PartitionDetail) bool { return p.Replicas[0] != 1 }) {
						t.Errorf("the cordoned broker has replicas: %+v", c.partitionsBy(1, "rest"))
					}
					moves := try(admin.AlterPartitionAssignments(c.context(), kadm.AlterPartitionAssignmentsReq{"rest": {0: {2}}})).orFail(t)
					if err := moves["rest"][0].Err; !errors.Is(err, kerr.InvalidReplicaAssignment) {
						t.Errorf("a reassignment to the cordoned broker: %v", err)
					}
				}
				if err := c.cordon(last, ""); err != nil {
					t.Fatal(err)
				}
				place(firstDirectory, "c")
			})
		})
	}
}

//go:build integration

package link

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
)

// keepTwoReplicas reassigns t-0 to the two nodes that are not the controller. The follower is then the only candidate
// of an election, and a cut between the two fences neither.
func (c *cluster) keepTwoReplicas() (leader, follower *testbed.Host) {
	c.Helper()
	ids := slices.DeleteFunc([]int32{1, 2, 3}, func(id int32) bool { return kafka.BrokerID(id) == c.Image().Controller })
	var assignment kadm.AlterPartitionAssignmentsReq
	assignment.Assign("t", 0, ids)
	altered, err := c.Admin().AlterPartitionAssignments(c.Ctx(), assignment)
	c.Must(err, altered.Error())
	c.Eventually("the replicas and the ISR", func() any {
		p, _ := c.Image().Partition(firstOfT)
		return fmt.Sprint(len(p.Replicas), len(p.ISR))
	}, "2 2")
	if leader, follower = c.nodes[ids[0]-1], c.nodes[ids[1]-1]; c.leader("t", 0) == follower {
		return follower, leader
	}
	return leader, follower
}

// awaitLogs waits until some replicas of t-0 have this epoch history and end.
func (w *world) awaitLogs(want string, hosts ...*testbed.Host) {
	w.Helper()
	for _, h := range hosts {
		w.Eventually("the log of "+h.Name, func() any {
			for _, r := range h.Inspect().Replicas() {
				if r.Topic == "t" {
					return fmt.Sprintf("%d %d", r.Epochs(), r.End)
				}
			}
			return "no replica"
		}, want)
	}
}

func TestFollowerWithANewerSourceEpochIsTruncatedToItsLeadersEnd(t *testing.T) {
	for _, c := range []struct {
		name, common       string // the records that both replicas have
		sourceLoses        bool   // the records that only the former leader has
		ahead, behind, end string // the logs
	}{
		{"the source has the records", "a b", false, "[{0 0} {1 2}] 4", "[{0 0}] 2", "[{0 0} {1 2}] 5"},
		{"the source loses the records", "a b", true, "[{0 0} {1 2}] 4", "[{0 0}] 2", "[{0 0} {2 2}] 3"},
		{"the new leader is empty", "", false, "[{1 0}] 2", "[] 0", "[{1 0}] 3"},
	} {
		t.Run(c.name, func(t *testing.T) {
			runWith(t, layout{targetNodes: 3, target: []string{"replica.lag.time.max.ms=60000"}}, func(w *world) {
				w.copyWords(c.common)
				former, successor := w.target.keepTwoReplicas()
				w.source.NewEpoch()
				lose := w.checkpointSource()
				w.Eventually("the leader epoch of the copy", func() any {
					p, _ := former.Image().Partition(firstOfT)
					return p.Epoch >= 1
				}, true)
				time.Sleep(5 * time.Second) // the link reconnects
				w.Network.Partition(former.Name, successor.Name)
				w.source.Write("t", 0, "c d")
				w.awaitLogs(c.ahead, former)

				heal := w.cut() // or the successor would copy the records before the former leader fetches
				former.Crash(machine.LoseNothing)
				w.Equal("the new leader", w.target.leader("t", 0).Name, successor.Name)
				w.awaitLogs(c.behind, successor)
				former.Start()
				w.awaitLogs(c.ahead, former)
				w.Network.Heal(former.Name, successor.Name)
				w.awaitLogs(c.behind, former)

				if c.sourceLoses {
					lose()
				}
				w.source.Write("t", 0, "x")
				heal()
				w.awaitCopied("t")
				w.awaitLogs(c.end, former, successor)
				successor.Stop()
				w.awaitCopied("t")
			})
		})
	}
}

//go:build integration

package integration

import (
	"fmt"
	"log/slog"
	"net/http"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/state"
)

// expectComparison runs a verification. It takes the compared, missing and differing nodes, and the kinds.
func expectComparison(c *testbed.Cluster, id int, want string) {
	c.Helper()
	if status, body := c.HTTP(id, http.MethodPost, view.PathVerify+"?depth=listing", ""); status/100 != 2 {
		c.Fatalf("the verification does not start: %d %s", status, body)
	}
	c.Sleep(20 * time.Second)
	m := testbed.GetJSON[view.Verification](c, id, view.PathVerify).Metadata
	if m == nil || fmt.Sprint(m.Compared, m.Missing, m.Differing, m.Kinds) != want {
		c.Fatalf("node %d finds %+v, want %s", id, m, want)
	}
}

// giveOtherMetadata stores empty configs of a group on a node that is down.
func giveOtherMetadata(c *testbed.Cluster, id int) {
	db := testbed.Try(state.Open(state.Options{
		FS: c.Members[id].Disks.Pebble, Dir: path.Join(machine.DataDir, "metadata", "state"), Logger: slog.New(slog.DiscardHandler),
	})).OrFail(c.T)
	c.Must(db.Space(state.SpaceMetadata).Set([]byte("ogroup"), command.AppendConfigs([]byte{1}, nil)))
	c.Must(db.Flush())
	c.Must(db.Close())
}

func TestTheWeeklyVerificationFindsANodeWithOtherMetadataUntilItIsReplaced(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"firn.tier.scrub.interval.ms=120000"}, func(c *testbed.Cluster) {
		c.BeginAt(testbed.NewestLevel, 1, 2, 3)
		createReplicated(c, "t", 1)
		c.CreateOn([]int{3}, "single", map[string]string{"remote.storage.enable": "false"})
		sent := c.ProduceBatches("single", 0, 0, 100)
		expectComparison(c, 2, "[1 2 3] [] [] []")
		c.Stop(3)
		giveOtherMetadata(c, 3)
		c.Begin(3)
		c.Sleep(4 * time.Minute)
		if said := c.ExpectHealth(1, "metadata_differs", "single_replicas"); !strings.Contains(said, "node 3 differs") {
			t.Errorf("health does not name the node: %s", said)
		}
		expectComparison(c, 1, "[1 2 3] [] [3] [group configs]")

		c.Stop(3)
		testbed.Must(t, c.Members[3].Disks.Pebble.RemoveAll(path.Join(machine.DataDir, "metadata")))
		testbed.Must(t, c.Members[3].Disks.Files.RemoveAll(path.Join(machine.DataDir, "metadata")))
		c.Begin(3)
		c.AwaitVoters(1, 2, 3)
		c.AwaitInSync("t")
		expectComparison(c, 2, "[1 2 3] [] [] []")
		c.ExpectHealth(1, "single_replicas")
		testbed.ExpectSame(t, c.Read("single", 0, 0), sent)
	})
}

func TestNodesHaveTheSameMetadataAfterAQuorumRecoveryAndARestore(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.BeginAt(testbed.NewestLevel, 1, 2, 3)
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(nil))
		c.ProduceBatches("t", 0, 0, 200)
		c.Sleep(3 * time.Minute)
		c.Stop(1, 2, 3)
		c.Wipe(2, 3)
		testbed.Try(c.Recover(1, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{2, 3}})).OrFail(t)
		c.Begin(1, 2, 3)
		c.AwaitVoters(1, 2, 3)
		expectComparison(c, 1, "[1 2 3] [] [] []")

		c.Sleep(3 * time.Minute)
		c.Stop(1, 2, 3)
		c.Wipe(1, 2, 3)
		c.Restore(1, firn.RestoreOptions{})
		c.Begin(1, 2, 3)
		c.AwaitVoters(1, 2, 3)
		expectComparison(c, 1, "[1 2 3] [] [] []")
	})
}

func TestADifferenceOutlastsComparisonsWithoutItsNode(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.BeginAt(testbed.NewestLevel, 1, 2, 3)
		c.Stop(3)
		giveOtherMetadata(c, 3)
		c.Begin(3)
		expectComparison(c, 1, "[1 2 3] [] [3] [group configs]")
		c.Stop(3)
		for range 2 {
			expectComparison(c, 1, "[1 2] [3] [] []")
		}
		c.Restart(1)
		c.Begin(3)
		c.Sleep(time.Minute)
		if said := c.ExpectHealth(2, "metadata_differs"); !strings.Contains(said, "node 3 differs") {
			t.Errorf("health does not name the node: %s", said)
		}
	})
}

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
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/state"
)

// expectComparison runs a verification. It takes the compared, missing and differing nodes, and the kinds.
func (c *cluster) expectComparison(id int, want string) {
	c.t.Helper()
	if status, body := c.send(id, http.MethodPost, view.PathVerify+"?depth=listing", ""); status/100 != 2 {
		c.t.Fatalf("the verification does not start: %d %s", status, body)
	}
	c.sleep(20 * time.Second)
	m := shown[view.Verification](c, id, view.PathVerify).Metadata
	if m == nil || fmt.Sprint(m.Compared, m.Missing, m.Differing, m.Kinds) != want {
		c.t.Fatalf("node %d finds %+v, want %s", id, m, want)
	}
}

// giveOtherMetadata stores empty configs of a group on a node that is down.
func (c *cluster) giveOtherMetadata(id int) {
	db := try(state.Open(state.Options{
		FS: c.members[id].disks.Pebble, Dir: path.Join(dataDir, "metadata", "state"), Logger: slog.New(slog.DiscardHandler),
	})).orFail(c.t)
	must(c.t, db.Space(state.SpaceMetadata).Set([]byte("ogroup"), command.AppendConfigs([]byte{1}, nil)))
	must(c.t, db.Flush())
	must(c.t, db.Close())
}

func TestTheWeeklyVerificationFindsANodeWithOtherMetadataUntilItIsReplaced(t *testing.T) {
	inCluster(t, 1, 3, []string{"firn.tier.scrub.interval.ms=120000"}, func(c *cluster) {
		c.beginAt(command.Level9, 1, 2, 3)
		c.createReplicated("t", 1)
		c.createOn([]int{3}, "single", map[string]string{"remote.storage.enable": "false"})
		sent := c.batches("single", 0, 0, 100)
		c.expectComparison(2, "[1 2 3] [] [] []")
		c.stop(3)
		c.giveOtherMetadata(3)
		c.begin(3)
		c.sleep(4 * time.Minute)
		if said := c.expectHealth(1, "metadata_differs", "single_replicas"); !strings.Contains(said, "node 3 differs") {
			t.Errorf("health does not name the node: %s", said)
		}
		c.expectComparison(1, "[1 2 3] [] [3] [group configs]")

		c.stop(3)
		must(t, c.members[3].disks.Pebble.RemoveAll(path.Join(dataDir, "metadata")))
		must(t, c.members[3].disks.Files.RemoveAll(path.Join(dataDir, "metadata")))
		c.begin(3)
		c.voting(1, 2, 3)
		c.inSync("t")
		c.expectComparison(2, "[1 2 3] [] [] []")
		c.expectHealth(1, "single_replicas")
		expectSame(t, c.read("single", 0, 0), sent)
	})
}

func TestNodesHaveTheSameMetadataAfterAQuorumRecoveryAndARestore(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.beginAt(command.Level9, 1, 2, 3)
		c.createOn([]int{1, 2, 3}, "t", tiered(nil))
		c.batches("t", 0, 0, 200)
		c.sleep(3 * time.Minute)
		c.stop(1, 2, 3)
		c.wipe(2, 3)
		try(c.recover(1, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{2, 3}})).orFail(t)
		c.begin(1, 2, 3)
		c.voting(1, 2, 3)
		c.expectComparison(1, "[1 2 3] [] [] []")

		c.sleep(3 * time.Minute)
		c.stop(1, 2, 3)
		c.wipe(1, 2, 3)
		c.restore(1, firn.RestoreOptions{})
		c.begin(1, 2, 3)
		c.voting(1, 2, 3)
		c.expectComparison(1, "[1 2 3] [] [] []")
	})
}

func TestADifferenceOutlastsComparisonsWithoutItsNode(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.beginAt(command.Level9, 1, 2, 3)
		c.stop(3)
		c.giveOtherMetadata(3)
		c.begin(3)
		c.expectComparison(1, "[1 2 3] [] [3] [group configs]")
		c.stop(3)
		for range 2 {
			c.expectComparison(1, "[1 2] [3] [] []")
		}
		c.restart(1)
		c.begin(3)
		c.sleep(time.Minute)
		if said := c.expectHealth(2, "metadata_differs"); !strings.Contains(said, "node 3 differs") {
			t.Errorf("health does not name the node: %s", said)
		}
	})
}

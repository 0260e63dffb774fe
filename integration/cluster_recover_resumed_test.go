//go:build integration

package integration

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
)

// Node 4 knows of the deletion, and the only replica is lost before its last upload.
func TestAQuorumRecoveryLeavesALostLastUploadToTheOperator(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.begin(2)
		c.createOn([]int{2}, "t", tiered(nil))
		sent := c.batches("t", 0, 0, 20)
		c.sleep(10 * time.Second)
		c.stop(2)
		c.wipe(2)
		c.deleteTopic("t")
		c.sleep(2 * time.Second)
		c.stop(4)
		c.loseTheVoter(2)
		status, body := c.send(4, http.MethodPost, view.PathUndoTopic+"/t", `{}`)
		expectEqual(c.t, body, status, http.StatusConflict)
		c.undoTopic("t", `{"accept_loss":true}`)
		c.sleep(30 * time.Second)
		expectSame(c.t, c.read("t", 0, 0), sent)
	})
}

// The survivor is only a controller, so the partitions must wait for replacements of the lost brokers.
func TestMissedUndoUnderAnotherNameIsRecoveredWithoutABroker(t *testing.T) {
	for _, name := range []string{"t", "old"} {
		t.Run(name, func(t *testing.T) {
			settings := []string{"firn.tier.checkpoint.interval.ms=2000", "firn.tier.roll.ms=2000"}
			inCluster(t, 1, 3, settings, func(c *cluster) {
				c.controllersOnly([]int{3}, 1, 2)
				c.begin(1, 2, 3)
				c.createOn([]int{1, 2}, "t", tiered(nil))
				sent := c.batches("t", 0, 0, 20)
				c.sleep(10 * time.Second)
				c.stop(3)
				c.sleep(10 * time.Second)
				c.deleteTopic("t")
				c.sleep(5 * time.Second)
				status, body := c.send(1, http.MethodPost, view.PathUndoTopic+"/t", fmt.Sprintf(`{"as":%q}`, name))
				expectEqual(c.t, body, status, http.StatusOK)
				c.sleep(20 * time.Second)
				c.crash(loseAllUnsynced, 1, 2)
				c.wipe(1, 2)
				try(c.recover(3, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1, 2}})).orFail(c.t)
				c.begin(3)
				c.begin(1, 2)
				c.sleep(time.Minute)
				must(c.t, c.elect(kadm.ElectLiveReplica, name))
				c.sleep(time.Minute)
				expectSame(c.t, c.read(name, 0, 0), sent)
			})
		})
	}
}

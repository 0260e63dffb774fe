//go:build integration

package recovery

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
)

// Node 4 knows of the deletion, and the only replica is lost before its last upload.
func TestAQuorumRecoveryLeavesALostLastUploadToTheOperator(t *testing.T) {
	testbed.WithOneVoter(t, func(c *testbed.Cluster) {
		c.Begin(2)
		c.CreateOn([]int{2}, "t", testbed.Tiered(nil))
		sent := c.ProduceBatches("t", 0, 0, 20)
		c.Sleep(10 * time.Second)
		c.Stop(2)
		c.Wipe(2)
		c.DeleteTopic("t")
		c.Sleep(2 * time.Second)
		c.Stop(4)
		c.LoseTheVoter(2)
		status, body := c.HTTP(4, http.MethodPost, view.PathUndoTopic+"/t", `{}`)
		testbed.ExpectEqual(c.T, body, status, http.StatusConflict)
		c.UndoTopic("t", `{"accept_loss":true}`)
		c.Sleep(30 * time.Second)
		testbed.ExpectSame(c.T, c.Read("t", 0, 0), sent)
	})
}

// The survivor is only a controller, so the partitions must wait for replacements of the lost brokers.
func TestMissedUndoUnderAnotherNameIsRecoveredWithoutABroker(t *testing.T) {
	for _, name := range []string{"t", "old"} {
		t.Run(name, func(t *testing.T) {
			settings := []string{"firn.tier.checkpoint.interval.ms=2000", "firn.tier.roll.ms=2000"}
			testbed.InCluster(t, 1, 3, settings, func(c *testbed.Cluster) {
				c.ControllersOnly([]int{3}, 1, 2)
				c.Begin(1, 2, 3)
				c.CreateOn([]int{1, 2}, "t", testbed.Tiered(nil))
				sent := c.ProduceBatches("t", 0, 0, 20)
				c.Sleep(10 * time.Second)
				c.Stop(3)
				c.Sleep(10 * time.Second)
				c.DeleteTopic("t")
				c.Sleep(5 * time.Second)
				status, body := c.HTTP(1, http.MethodPost, view.PathUndoTopic+"/t", fmt.Sprintf(`{"as":%q}`, name))
				testbed.ExpectEqual(c.T, body, status, http.StatusOK)
				c.Sleep(20 * time.Second)
				c.Crash(machine.LoseAllUnsynced, 1, 2)
				c.Wipe(1, 2)
				testbed.Try(c.Recover(3, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1, 2}})).OrFail(c.T)
				c.Begin(3)
				c.Begin(1, 2)
				c.Sleep(time.Minute)
				c.Must(c.Elect(kadm.ElectLiveReplica, name))
				c.Sleep(time.Minute)
				testbed.ExpectSame(c.T, c.Read(name, 0, 0), sent)
			})
		})
	}
}

//go:build integration

package undo

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

func TestADeletedTopicComesBackWhileABrokerIsUnavailable(t *testing.T) {
	for _, how := range []string{"down", "cordoned"} {
		t.Run(how, func(t *testing.T) {
			testbed.BesideUndoController(t, func(c *testbed.Cluster) {
				c.CreateOn([]int{1, 2, 3, 4}, "t", testbed.Tiered(nil))
				sent := c.ProduceBatches("t", 0, 0, 100)
				if how == "down" {
					c.Stop(3)
				} else {
					testbed.Must(t, c.Cordon(3, "*"))
				}
				c.DeleteTopic("t")
				c.UndoTopic("t", "")
				testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
				if how == "down" {
					c.Begin(3)
				} else {
					testbed.Must(t, c.Cordon(3, ""))
				}
				c.Within(time.Minute, "four replicas are in sync", func() bool { return len(c.Partition("t").ISR) == 4 })
			})
		})
	}
}

func TestTheLastBrokerWithTheLastRecordsOfADeletedTopicIsNotUnregistered(t *testing.T) {
	testbed.BesideUndoController(t, func(c *testbed.Cluster) {
		rejection := func(broker int32) string {
			request := kmsg.UnregisterBrokerRequest{BrokerID: broker}
			response := testbed.Try(request.RequestWith(c.Ctx(), c.ClientOf(4))).OrFail(t)
			if response.ErrorCode == 0 {
				return ""
			}
			return *response.ErrorMessage
		}
		c.CreateOn([]int{1, 2}, "t", testbed.Tiered(nil))
		c.ProduceBatches("t", 0, 0, 50)
		c.Crash(machine.LoseNothing, 1, 2)
		c.DeleteTopic("t")
		c.Sleep(30 * time.Second)
		if message := rejection(2); message != "" {
			t.Fatalf("while broker 1 has the records too: %s", message)
		}
		if message := rejection(1); !strings.Contains(message, "firn undo drop") {
			t.Fatalf("the rejection of the last broker is %q", message)
		}
		rejectsUndo(c, view.PathUndoDrop+"/t", "", http.StatusOK, `"t"`)
		if message := rejection(1); message != "" {
			t.Errorf("after the drop: %s", message)
		}
	})
}

//go:build integration

package integration

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
)

func TestADeletedTopicComesBackWhileABrokerIsUnavailable(t *testing.T) {
	for _, how := range []string{"down", "cordoned"} {
		t.Run(how, func(t *testing.T) {
			besideUndoController(t, func(c *cluster) {
				c.createOn([]int{1, 2, 3, 4}, "t", tiered(nil))
				sent := c.batches("t", 0, 0, 100)
				if how == "down" {
					c.stop(3)
				} else {
					must(t, c.cordon(3, "*"))
				}
				c.deleteTopic("t")
				c.undoTopic("t", "")
				expectSame(t, c.everything("t", 0), sent)
				if how == "down" {
					c.begin(3)
				} else {
					must(t, c.cordon(3, ""))
				}
				c.within(time.Minute, "four replicas are in sync", func() bool { return len(c.partition("t").ISR) == 4 })
			})
		})
	}
}

func TestTheLastBrokerWithTheLastRecordsOfADeletedTopicIsNotUnregistered(t *testing.T) {
	besideUndoController(t, func(c *cluster) {
		rejection := func(broker int32) string {
			request := kmsg.UnregisterBrokerRequest{BrokerID: broker}
			response := try(request.RequestWith(c.context(), c.clientOf(4))).orFail(t)
			if response.ErrorCode == 0 {
				return ""
			}
			return *response.ErrorMessage
		}
		c.createOn([]int{1, 2}, "t", tiered(nil))
		c.batches("t", 0, 0, 50)
		c.crash(loseNothing, 1, 2)
		c.deleteTopic("t")
		c.sleep(30 * time.Second)
		if message := rejection(2); message != "" {
			t.Fatalf("while broker 1 has the records too: %s", message)
		}
		if message := rejection(1); !strings.Contains(message, "firn undo drop") {
			t.Fatalf("the rejection of the last broker is %q", message)
		}
		c.rejectsUndo(view.PathUndoDrop+"/t", "", http.StatusOK, `"t"`)
		if message := rejection(1); message != "" {
			t.Errorf("after the drop: %s", message)
		}
	})
}

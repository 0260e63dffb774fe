package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestEarlierResponsesDoNotWaitUntilTheControllerIsConfirmed(t *testing.T) {
	n, sent := newTestNode(t, nil), false
	n.joinCluster()
	n.handlers.options.Forwarder = &toController{away: true}
	n.conn.SendHeld = func() { sent = true }
	n.send(kmsg.NewPtrDeleteTopicsRequest(), 5)
	if !sent {
		t.Error("the held responses were not sent")
	}
}

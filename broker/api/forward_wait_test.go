package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/metastore/command"
)

func TestEarlierResponsesDoNotWaitUntilTheControllerIsConfirmed(t *testing.T) {
	n, sent := newTestNode(t, nil), false
	n.raiseLevel(command.Level1)
	n.handlers.options.Forwarder = &toController{away: true}
	n.conn.SendHeld = func() { sent = true }
	if n.send(kmsg.NewPtrDeleteTopicsRequest(), 5); !sent {
		t.Error("the held responses were not sent")
	}
}

package registration

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/controller"
)

// stoppedStore is the way to the controller of a node whose metadata store has stopped.
type stoppedStore struct{ Controller }

func (stoppedStore) Beat(context.Context, controller.Heartbeat) error { return metastore.ErrStopped }

// A node whose own metadata store has failed reaches no voter, although all of them run.
func TestABrokerThatReachesNoControllerLogsTheCause(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		n := c.start(1)
		c.start(2)
		c.start(3)
		c.brokers(1, "1, 2, 3")
		var logs strings.Builder
		member := NewMember(MemberOptions{
			Logger: slog.New(slog.NewTextHandler(&logs, nil)), NodeID: 1, Image: n.store.Image, Controller: stoppedStore{},
			MayBeLed: func(context.Context) bool { return false },
		})
		err := member.Leave(t.Context())
		if got := logs.String(); err != nil || strings.Contains(got, "voters") || !strings.Contains(got, "store has stopped") {
			t.Errorf("logged %q, error %v", got, err)
		}
	})
}

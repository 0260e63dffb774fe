package metastore

import (
	"bytes"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

func (c *cluster) removeVoter(id kafka.BrokerID) {
	c.t.Helper()
	if err := c.leader().store.RemoveVoter(c.t.Context(), id, c.nodes[id].store.Directory()); err != nil {
		c.t.Fatal(err)
	}
}

func TestAVoterElectsANodeWhosePromotionItHasMissed(t *testing.T) {
	for _, history := range []string{"known as an observer", "unknown"} {
		t.Run(history, func(t *testing.T) {
			inCluster(t, 3, func(t *testing.T, c *cluster) {
				c.listening = voterList(4)
				for id := range kafka.BrokerID(3) {
					c.start(id + 1)
				}
				c.ready()
				c.voting(1, 2, 3)
				if history == "unknown" {
					c.stop(3)
				}
				c.start(4)
				c.ready()
				time.Sleep(time.Second)
				c.stop(3)
				if err := c.leader().store.AddVoter(t.Context(), 4, host(4)+":9093", time.Minute); err != nil {
					t.Fatal(err)
				}
				c.removeVoter(2)
				c.voting(1, 3, 4)
				c.create(4, "before")
				c.stop(2)
				c.crash(1)
				time.Sleep(5 * time.Second)

				c.start(3)
				c.ready()
				c.create(3, "after")
				c.same("after", "before")
			})
		})
	}
}

// onDemotion is a log that calls a function just before the leader acts on the removal of a voter.
type onDemotion func()

func (call onDemotion) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("it is not a configured voter")) {
		call()
	}
	return len(line), nil
}

func TestTheLeaderOfTwoVotersIsRemovedDuringANetworkFault(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, c *cluster) {
		log := onDemotion(sync.OnceFunc(func() { c.cut(1, 2) }))
		for id := range kafka.BrokerID(2) {
			c.start(id+1, func(o *Options) { o.Logger = slog.New(slog.NewTextHandler(log, nil)) })
		}
		removed := c.ready().id
		c.voting(1, 2)
		c.removeVoter(removed)
		time.Sleep(10 * time.Second)
		c.memory.Disconnect(host(1), host(2))
		c.heal(1, 2)

		c.voting(3 - removed)
		c.create(3-removed, "after")
	})
}

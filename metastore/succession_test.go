package metastore

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

func TestACallToAReplacedLeaderEndsUnlessThatRespondsSoon(t *testing.T) {
	for _, name := range []string{"cut off", "handed over", "stuck"} {
		silent, stuck := name == "cut off", name == "stuck"
		t.Run(name, func(t *testing.T) {
			inCluster(t, 3, func(t *testing.T, c *cluster) {
				respond := make(chan struct{})
				for id := kafka.BrokerID(1); id <= 3; id++ {
					c.start(id).store.Serve('t', func(context.Context, kafka.BrokerID, []byte) ([]byte, error) {
						<-respond
						return nil, nil
					})
				}
				c.ready()
				c.voting(1, 2, 3)
				leader := c.leader()
				caller, result := c.nodes[leader.id%3+1], make(chan error, 1)
				go func() {
					_, err := caller.store.Ask(t.Context(), 't', nil)
					result <- err
				}()
				synctest.Wait()
				if silent {
					c.cut(leader.id, caller.id)
					c.cut(leader.id, caller.id%3+1)
				} else if err := leader.store.raft.Load().LeadershipTransfer().Error(); err != nil {
					t.Error(err)
				}
				for now := leader.id; now == leader.id || now == kafka.NoBroker; now = caller.store.Latest().Controller {
					time.Sleep(time.Millisecond)
				}
				time.Sleep(formerLeaderTimeout)
				synctest.Wait()
				if (len(result) == 1) != silent {
					t.Errorf("the call has ended: %t", !silent)
				}
				if stuck {
					time.Sleep(formerLeaderGrace)
				}
				close(respond)
				err := <-result
				if ends := silent || stuck; ends && !errors.Is(err, ErrUnknownOutcome) || !ends && err != nil {
					t.Errorf("the call ended with %v", err)
				}
			})
		})
	}
}

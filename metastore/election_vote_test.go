package metastore

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// A voter that stands right after it has granted its vote deposes the winner, whose log is longer by then. Neither
// leads until raft's own timeout.
func TestAVoterDoesNotStandWhileItVotes(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		p := c.startBehindProxies()
		lost := c.ready()
		term := lost.store.raft.Load().CurrentTerm()
		for _, m := range c.nodes {
			// The filter runs in raft's main loop, and delays a vote as a slow flush does.
			m.store.raft.Load().RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
				if _, votes := o.Data.(raft.RequestVoteRequest); votes {
					time.Sleep(candidacyStagger + 5*pollInterval)
				}
				return false
			}))
		}
		p.restart(3*time.Second, func(over route) bool {
			return over.from == lost.id || over.to == host(lost.id)+":9093"
		})
		if count := c.earlyElections(); count != 1 {
			t.Errorf("%d early elections, want 1", count)
		}
		if leader := c.leader(); leader == nil || leader.store.reign.Load() != term+1 {
			t.Errorf("no voter leads in term %d", term+1)
		}
	})
}

package metastore

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// A node that is cut off takes itself for the leader for a while. Who confirms its reign is not deceived.
func TestALeaderThatIsCutOffCannotConfirmItsReign(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startEach(1, 2, 3)
		c.ready()
		c.voting(1, 2, 3)
		first := c.leader()
		term, err := first.store.Reign()
		again, errAgain := first.store.Reign()
		if err != nil || errAgain != nil || term == 0 || again != term {
			t.Errorf("the leader: terms %d and %d, %v, %v", term, again, err, errAgain)
		}
		var others []kafka.BrokerID
		for _, id := range c.runningIDs() {
			if id != first.id {
				others = append(others, id)
				if _, err := c.nodes[id].store.Reign(); !errors.Is(err, ErrNotLeader) {
					t.Errorf("node %d does not lead: %v", id, err)
				}
				c.cut(first.id, id)
			}
		}
		synctest.Wait() // answers that had arrived before the cut still confirm it
		if !first.store.leads.Load() {
			t.Error("the leader knows already that it is cut off: this test shows nothing")
		}
		if _, err := first.store.Reign(); !errors.Is(err, ErrNotLeader) {
			t.Errorf("the leader that is cut off: %v", err)
		}
		next := c.ready(others...)
		if later, err := next.store.Reign(); err != nil || later <= term {
			t.Errorf("its successor: term %d after %d, %v", later, term, err)
		}
	})
}

func TestAllNodesHearOfACheckpoint(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		written := make(chan uint64, 10)
		for id := kafka.BrokerID(1); id <= 3; id++ {
			c.start(id).store.Watch(func(_ *image.Image, delta image.Delta) {
				if delta.CheckpointWritten {
					written <- delta.Index
				}
			})
		}
		leader := c.ready()
		checkpoint := command.CheckpointID{Index: leader.store.Image().Index, ID: kafka.UUID{1}}
		leader.propose(command.CheckpointWritten{Checkpoint: checkpoint})
		c.ready()
		time.Sleep(time.Second)
		if len(written) != 3 {
			t.Errorf("%d nodes have heard of it", len(written))
		}
		for id := kafka.BrokerID(1); id <= 3; id++ {
			if all, err := c.nodes[id].store.Checkpoints(); err != nil || len(all) != 1 || all[0] != checkpoint {
				t.Errorf("node %d lists %v, %v", id, all, err)
			}
		}
	})
}

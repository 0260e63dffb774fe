package metastore

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

func TestBrokersWithoutAVoteConfirmNoReign(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		for id := kafka.BrokerID(1); id <= 4; id++ {
			c.start(id)
		}
		c.ready()
		c.voting(1, 2, 3)
		time.Sleep(10 * time.Second)
		first := c.leader()
		for id := kafka.BrokerID(1); id <= 3; id++ {
			if id != first.id {
				c.cut(first.id, id)
			}
		}
		synctest.Wait() // answers that had arrived before the cut still confirm it
		if term, err := first.store.Reign(); !errors.Is(err, ErrNotLeader) {
			t.Errorf("a leader that reaches no other voter is confirmed in term %d: %v", term, err)
		}
	})
}

func TestALeaderThatMayHaveBeenReplacedIsNotReady(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startVoters(1, 2, 3)
		first := c.leader()
		for _, id := range c.runningIDs() {
			if id != first.id {
				c.cut(first.id, id)
			}
		}
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if err := first.store.WaitReady(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("WaitReady on a leader that reaches no other voter returns %v", err)
		}
	})
}

// A response to a heartbeat that was sent before the call says nothing about the time of the call.
func TestEarlierHeartbeatsConfirmNoReign(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startVoters(1, 2, 3)
		leader := c.leader()
		const oneWay = 100 * time.Millisecond
		for _, id := range c.runningIDs() {
			if id != leader.id {
				c.memory.Delay(host(leader.id), host(id), oneWay)
			}
		}
		for range 20 {
			time.Sleep(170 * time.Millisecond)
			begun := time.Now()
			if err := leader.store.ConfirmLeader(); err != nil || time.Since(begun) < 2*oneWay {
				t.Fatalf("confirmed after %v with a round trip of %v: %v", time.Since(begun), 2*oneWay, err)
			}
		}
	})
}

// startVoters starts voters, and waits until they vote.
func (c *cluster) startVoters(ids ...kafka.BrokerID) {
	c.t.Helper()
	for _, id := range ids {
		c.start(id)
	}
	c.ready()
	c.voting(ids...)
}

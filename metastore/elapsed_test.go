package metastore

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// A wait that is measured in elapsed time is never shorter than it was meant to be, whichever node began it and leads
// meanwhile, and all nodes go by the leader's clock.
func TestWaitsAreNeverShortenedByAnElection(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startEach(1, 2, 3)
		first := c.ready()
		c.voting(1, 2, 3)
		c.create(1, "a")
		time.Sleep(time.Minute)
		for _, m := range c.nodes {
			if behind := first.store.ElapsedMs() - m.store.ElapsedMs(); behind < -5 || behind > 5 {
				t.Errorf("node %d is %d ms behind the leader", m.id, behind)
			}
		}
		tp := kafka.TopicIDPartition{ID: id("a")}
		c.nodes[2].propose(command.OpenTier{Partition: tp})
		begun := time.Now()
		now := c.nodes[3].store.ElapsedMs()
		c.nodes[3].propose(command.ReserveUploads{
			Partition: tp, UploadIDs: []kafka.UUID{id("u")}, ElapsedMs: now, DeadlineMs: now + 60_000,
		})
		c.crash(first.id)
		for {
			leader := c.ready()
			leader.propose(command.LapseReservations{ElapsedMs: leader.store.ElapsedMs()})
			reserved, err := leader.store.Reserved(tp)
			if err != nil {
				t.Fatal(err)
			}
			if len(reserved) == 0 {
				break
			}
			time.Sleep(100 * time.Millisecond)
		}
		if took := time.Since(begun); took < time.Minute || took > 2*time.Minute {
			t.Errorf("an upload had %v instead of a minute", took)
		}
	})
}

func TestEveryNodeGivesTheExactErrorAndResult(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startEach(1, 2, 3)
		c.ready()
		c.create(1, "a")
		tp := kafka.TopicIDPartition{ID: id("a")}
		c.nodes[1].propose(command.OpenTier{Partition: tp, Start: 7})
		texts := map[string]bool{}
		for _, m := range c.nodes {
			result, err := m.store.Propose(t.Context(), command.CommitSegment{
				Partition: tp, Version: 9, Entry: command.SegmentEntry{BaseOffset: 7, EndOffset: 9, UploadID: id("u")},
			})
			if !errors.Is(err, command.ErrTierMoved) || result.(image.TierState).End != 7 {
				t.Errorf("node %d: %+v, %v", m.id, result, err)
			}
			texts[err.Error()] = true
		}
		if len(texts) != 1 {
			t.Errorf("the nodes say %v", texts)
		}
	})
}

// A leader that stops in order hands over, so that nobody waits for a time-out.
func TestALeaderThatStopsHandsOver(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startEach(1, 2, 3)
		leader := c.ready()
		c.voting(1, 2, 3)
		c.create(1, "a")
		other := c.nodes[leader.id%3+1]
		begun := time.Now()
		c.stop(leader.id)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := other.store.Propose(ctx, command.AllocateProducerIDs{Broker: 1, Count: 1}); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(begun); took > 300*time.Millisecond {
			t.Errorf("the next leader is there after %v", took)
		}
	})
}

// A leader that is removed from the voters makes the change and steps down.
func TestALeaderCanBeRemoved(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startEach(1, 2, 3)
		leader := c.ready()
		c.voting(1, 2, 3)
		leader.propose(command.AlterVoters{Remove: []kafka.BrokerID{leader.id}})
		var rest []kafka.BrokerID
		for id := range kafka.BrokerID(3) {
			if id+1 != leader.id {
				rest = append(rest, id+1)
			}
		}
		c.voting(rest...)
		c.create(leader.id, "by-the-removed")
		c.same("by-the-removed")
	})
}

//go:build integration

package metastore

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/raftlog"
)

// sometimes cuts the log often enough that nodes which were away get snapshots.
func sometimes() tuning {
	return tuning{
		snapshotAfter: 60 * raftlog.EntryWeight, snapshotInterval: time.Second, trailing: 20 * raftlog.EntryWeight,
	}
}

// ledger is what a cluster has acknowledged, by way of whichever node.
type ledger struct {
	mu     sync.Mutex
	topics []string
	blocks []command.ProducerIDBlock
}

// work creates topics and gets producer ids by way of one node until ctx ends. The store may be stopped meanwhile.
func (l *ledger) work(ctx context.Context, t *testing.T, store *Store, name string) {
	for i := 0; ctx.Err() == nil; i++ {
		topic := fmt.Sprintf("%s.%d", name, i)
		call, cancel := context.WithTimeout(ctx, 3*time.Second)
		result, err := store.Propose(call, command.CreateTopics{Topics: []command.NewTopic{newTopic(topic, 1)}})
		if err == nil {
			err = result.([]command.TopicResult)[0].Err
		}
		if err == nil {
			if _, found := store.Image().Topic(topic); !found {
				t.Errorf("%s is acknowledged, and its node does not know it", topic)
			}
			l.mu.Lock()
			l.topics = append(l.topics, topic)
			l.mu.Unlock()
			result, err = store.Propose(call, command.AllocateProducerIDs{Broker: 1, Count: 10})
		}
		cancel()
		if err == nil {
			l.mu.Lock()
			l.blocks = append(l.blocks, result.(command.ProducerIDBlock))
			l.mu.Unlock()
		}
		if errors.Is(err, ErrStopped) {
			return
		}
		if kafka.CodeOf(err) == kafka.UnknownServerError && !errors.Is(err, context.DeadlineExceeded) &&
			!errors.Is(err, context.Canceled) {
			t.Errorf("%s: %v", topic, err)
		}
		time.Sleep(150 * time.Millisecond)
	}
}

// check compares what was acknowledged with what each node has.
func (l *ledger) check(c *cluster) {
	c.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	c.same(l.topics...)
	slices.SortFunc(l.blocks, func(a, b command.ProducerIDBlock) int { return int(a.First - b.First) })
	for i := 1; i < len(l.blocks); i++ {
		if l.blocks[i].First < l.blocks[i-1].End {
			c.t.Errorf("producer ids were given twice: %v and %v", l.blocks[i-1], l.blocks[i])
		}
	}
	if len(l.topics) < 50 {
		c.t.Errorf("only %d topics were created: the test has shown little", len(l.topics))
	}
}

// What any node has acknowledged is on all of them afterwards, whatever happens to one of them at a time: a power cut, a
// restart in order, a lost disk, a cut line.
func TestWhatIsAcknowledgedSurvivesEachNodesFaults(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			inCluster(t, 3, func(t *testing.T, c *cluster) {
				rng := rand.New(rand.NewPCG(seed, 18))
				nodes := []kafka.BrokerID{1, 2, 3, 7}
				for _, id := range nodes {
					c.start(id, func(options *Options) { options.tuning = sometimes() })
				}
				c.ready()
				c.voting(1, 2, 3)
				c.nodes[1].propose(registration(1))
				var written ledger
				ctx, cancel := context.WithCancel(t.Context())
				var working sync.WaitGroup
				employ := func(id kafka.BrokerID, life int) {
					store := c.nodes[id].store
					working.Go(func() { written.work(ctx, t, store, fmt.Sprintf("t%d.%d", id, life)) })
				}
				for _, id := range nodes {
					employ(id, 0)
				}
				for round := 1; round <= 6; round++ {
					id := nodes[rng.IntN(len(nodes))]
					c.strike(rng, id)
					c.ready()
					c.voting(1, 2, 3)
					employ(id, round)
				}
				cancel()
				working.Wait()
				written.check(c)
			})
		})
	}
}

// strike has something happen to a node, after which it runs again.
func (c *cluster) strike(rng *rand.Rand, id kafka.BrokerID) {
	pause := func() { time.Sleep(time.Duration(rng.IntN(4000)) * time.Millisecond) }
	pause()
	restart := func() { c.start(id, func(options *Options) { options.tuning = sometimes() }) }
	switch rng.IntN(4) {
	case 0:
		c.stop(id)
		pause()
		restart()
	case 1:
		c.crash(id)
		pause()
		restart()
	case 2:
		c.crash(id)
		c.wipe(id)
		pause()
		restart()
	case 3:
		for other := range c.nodes {
			if other != id && rng.IntN(3) > 0 {
				c.cut(id, other)
				defer c.heal(id, other)
			}
		}
		pause()
	}
}

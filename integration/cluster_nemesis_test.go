//go:build integration

package integration

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// TestTopicsAreRegisters has operators at all nodes change the same few topics, while a seed decides what happens to the
// nodes and to the network. Whatever they are answered must be explained by one order of all changes. FIRN_SEED=n
// replays one seed; FIRN_SEEDS=n tries so many.
func TestTopicsAreRegisters(t *testing.T) {
	first, count := seeds(t, 3)
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			var history topicHistory
			inCluster(t, seed, 3, nil, func(c *cluster) {
				c.logSyncs = time.Duration(seed%3) * 2 * time.Millisecond
				c.begin(1, 2, 3)
				c.changeTopics(&history)
			})
			history.check(t)
		})
	}
}

// changeTopics has operators work under faults, and reads at the end what has come of it. After each fault they turn to
// other topics, since a long history with many unknown outcomes takes for ever to check.
func (c *cluster) changeTopics(history *topicHistory) {
	c.t.Helper()
	const rounds, topicsEach = 10, 3
	var working sync.WaitGroup
	var round atomic.Int64
	const operators = 6 // two at each node, since one that waits for an answer does nothing else
	for i := range operators {
		o, random := c.operator(1+i%len(c.members)), rand.New(rand.NewPCG(c.seed, uint64(i)))
		o.number = i
		working.Go(func() {
			defer o.client.Close()
			for now := round.Load(); now < rounds; now = round.Load() {
				change := randomChange(random)
				change.topic = fmt.Sprintf("round-%d-%d", now, random.IntN(topicsEach))
				history.do(o.number, change, func() topicOutcome { return o.change(change) })
				time.Sleep(time.Duration(random.IntN(400)) * time.Millisecond)
			}
		})
	}
	for round.Load() < rounds {
		c.strike()
		round.Add(1)
	}
	working.Wait()
	c.agree()
	for _, id := range c.running() {
		o := c.operator(id)
		for i := range rounds * topicsEach {
			read := topicChange{kind: readTopic, topic: fmt.Sprintf("round-%d-%d", i/topicsEach, i%topicsEach)}
			history.do(id, read, func() topicOutcome { return o.change(read) })
		}
		o.client.Close()
	}
}

// fault is something that happens, lasts for a while and is made good again.
type fault struct {
	name string
	do   func()
}

// strike has one thing happen, and lets time pass after it.
func (c *cluster) strike() {
	c.t.Helper()
	pause := func() { time.Sleep(time.Duration(c.random.IntN(4000)) * time.Millisecond) }
	running := c.running()
	id := running[c.random.IntN(len(running))]
	faults := slices.Concat(c.nodeFaults(id, pause), c.nuisances(id, pause))
	c.oneOf(id, faults).do()
	pause()
}

// oneOf chooses what happens to a node. FIRN_FAULTS=pattern allows only faults whose names fit.
func (c *cluster) oneOf(id int, faults []fault) fault {
	c.t.Helper()
	allowed := try(regexp.Compile(os.Getenv("FIRN_FAULTS"))).orFail(c.t)
	faults = slices.DeleteFunc(faults, func(f fault) bool { return !allowed.MatchString(f.name) })
	if len(faults) == 0 {
		c.t.Fatalf("no fault fits FIRN_FAULTS=%s", allowed)
	}
	next := faults[c.random.IntN(len(faults))]
	c.t.Logf("%v node %d %s", time.Now().Format("04:05.000"), id, next.name)
	return next
}

const (
	allLosePower = "and all others lose power"
	badLine      = "has a bad line"
)

// nodeFaults are what may happen to a node and to its lines.
func (c *cluster) nodeFaults(id int, pause func()) []fault {
	running := c.running()
	return []fault{
		{"is stopped and started", func() { c.stop(id); pause(); c.begin(id) }},
		{"is killed", func() { c.crash(loseNothing, id); pause(); c.begin(id) }},
		{"loses power", func() { c.crash(loseSome, id); pause(); c.begin(id) }},
		{"loses power and all it can", func() { c.crash(loseAllUnsynced, id); pause(); c.begin(id) }},
		{"loses its disk", func() {
			c.copied() // the loss of one copy is made good before the next
			c.crash(loseAllUnsynced, id)
			c.wipe(id)
			pause()
			c.begin(id)
			c.voting(c.voters...)
		}},
		{"is cut off", func() { c.cut(id); pause(); c.heal() }},
		{"is not heard", func() { c.silence(id); pause(); c.heal() }},
		{"hears nobody", func() { c.deafen(id); pause(); c.heal() }},
		{allLosePower, func() { c.crash(loseSome, running...); pause(); c.begin(running...) }},
	}
}

// nuisances are what a node goes on with.
func (c *cluster) nuisances(id int, pause func()) []fault {
	return []fault{
		{"has nothing happen to it", pause},
		{badLine, func() { c.loses(id, 0.2); pause(); c.loses(id, 0) }},
		{"has its clock set", func() { c.set(id, time.Duration(c.random.IntN(48)-24)*time.Hour); pause() }},
		{"has slow disks", func() { c.slow(id, 300*time.Millisecond); pause(); c.slow(id, 0) }},
	}
}

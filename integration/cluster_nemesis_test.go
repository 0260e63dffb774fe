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

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// TestTopicsAreRegisters has operators at all nodes change the same few topics, while a seed decides what happens to the
// nodes and to the network. Whatever they are answered must be explained by one order of all changes. FIRN_SEED=n
// replays one seed; FIRN_SEEDS=n tries so many.
func TestTopicsAreRegisters(t *testing.T) {
	first, count := seeds(t, 3)
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			var history topicHistory
			testbed.InCluster(t, seed, 3, nil, func(c *testbed.Cluster) {
				c.LogSyncs = time.Duration(seed%3) * 2 * time.Millisecond
				c.Begin(1, 2, 3)
				changeTopics(c, &history)
			})
			history.check(t)
		})
	}
}

// changeTopics has operators work under faults, and reads at the end what has come of it. After each fault they turn to
// other topics, since a long history with many unknown outcomes takes for ever to check.
func changeTopics(c *testbed.Cluster, history *topicHistory) {
	c.Helper()
	const rounds, topicsEach = 10, 3
	var working sync.WaitGroup
	var round atomic.Int64
	const operators = 6 // two at each node, since one that waits for an answer does nothing else
	for i := range operators {
		o, random := c.Operator(1+i%len(c.Members)), rand.New(rand.NewPCG(c.Seed, uint64(i)))
		o.Number = i
		working.Go(func() {
			defer o.Client.Close()
			for now := round.Load(); now < rounds; now = round.Load() {
				change := randomChange(random)
				change.Topic = fmt.Sprintf("round-%d-%d", now, random.IntN(topicsEach))
				history.do(o.Number, change, func() testbed.TopicOutcome { return o.Change(change) })
				time.Sleep(time.Duration(random.IntN(400)) * time.Millisecond)
			}
		})
	}
	for round.Load() < rounds {
		strike(c)
		round.Add(1)
	}
	working.Wait()
	c.Agree()
	for _, id := range c.Running() {
		o := c.Operator(id)
		for i := range rounds * topicsEach {
			read := testbed.TopicChange{Kind: testbed.ReadTopic, Topic: fmt.Sprintf("round-%d-%d", i/topicsEach, i%topicsEach)}
			history.do(id, read, func() testbed.TopicOutcome { return o.Change(read) })
		}
		o.Client.Close()
	}
}

// fault is something that happens, lasts for a while and is made good again.
type fault struct {
	name string
	do   func()
}

// strike has one thing happen, and lets time pass after it.
func strike(c *testbed.Cluster) {
	c.Helper()
	pause := func() { time.Sleep(time.Duration(c.Random.IntN(4000)) * time.Millisecond) }
	running := c.Running()
	id := running[c.Random.IntN(len(running))]
	faults := slices.Concat(nodeFaults(c, id, pause), nuisances(c, id, pause))
	oneOf(c, id, faults).do()
	pause()
}

// oneOf chooses what happens to a node. FIRN_FAULTS=pattern allows only faults whose names fit.
func oneOf(c *testbed.Cluster, id int, faults []fault) fault {
	c.Helper()
	allowed := testbed.Try(regexp.Compile(os.Getenv("FIRN_FAULTS"))).OrFail(c.T)
	faults = slices.DeleteFunc(faults, func(f fault) bool { return !allowed.MatchString(f.name) })
	if len(faults) == 0 {
		c.Fatalf("no fault fits FIRN_FAULTS=%s", allowed)
	}
	next := faults[c.Random.IntN(len(faults))]
	c.Logf("%v node %d %s", time.Now().Format("04:05.000"), id, next.name)
	return next
}

const (
	allLosePower = "and all others lose power"
	badLine      = "has a bad line"
)

// nodeFaults are what may happen to a node and to its lines.
func nodeFaults(c *testbed.Cluster, id int, pause func()) []fault {
	running := c.Running()
	return []fault{
		{"is stopped and started", func() { c.Stop(id); pause(); c.Begin(id) }},
		{"is killed", func() { c.Crash(machine.LoseNothing, id); pause(); c.Begin(id) }},
		{"loses power", func() { c.Crash(machine.LoseSome, id); pause(); c.Begin(id) }},
		{"loses power and all it can", func() { c.Crash(machine.LoseAllUnsynced, id); pause(); c.Begin(id) }},
		{"loses its disk", func() {
			copied(c) // the loss of one copy is made good before the next
			c.Crash(machine.LoseAllUnsynced, id)
			c.Wipe(id)
			pause()
			c.Begin(id)
			c.AwaitVoters(c.Voters...)
		}},
		{"is cut off", func() { c.Cut(id); pause(); c.Heal() }},
		{"is not heard", func() { silence(c, id); pause(); c.Heal() }},
		{"hears nobody", func() { deafen(c, id); pause(); c.Heal() }},
		{allLosePower, func() { c.Crash(machine.LoseSome, running...); pause(); c.Begin(running...) }},
	}
}

// nuisances are what a node goes on with.
func nuisances(c *testbed.Cluster, id int, pause func()) []fault {
	return []fault{
		{"has nothing happen to it", pause},
		{badLine, func() { loses(c, id, 0.2); pause(); loses(c, id, 0) }},
		{"has its clock set", func() { set(c, id, time.Duration(c.Random.IntN(48)-24)*time.Hour); pause() }},
		{"has slow disks", func() { slow(c, id, 300*time.Millisecond); pause(); slow(c, id, 0) }},
	}
}

//go:build integration

package quorum

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// TestLinearizabilityOfTopicChangesUnderFaults has operators at all nodes change the same few topics, while a seed decides what happens to the
// nodes and to the network. Whatever they are answered must be explained by one order of all changes. FIRN_SEED=n
// replays one seed; FIRN_SEEDS=n tries so many.
//
//suite:release
func TestLinearizabilityOfTopicChangesUnderFaults(t *testing.T) {
	first, count := testbed.Seeds(t, 3)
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
			c.AwaitAllInSync() // the loss of one copy is made good before the next
			c.Crash(machine.LoseAllUnsynced, id)
			c.Wipe(id)
			pause()
			c.Begin(id)
			c.AwaitVoters(c.Voters...)
		}},
		{"is cut off", func() { c.Cut(id); pause(); c.Heal() }},
		{"is not heard", func() { c.DropOutgoing(id); pause(); c.Heal() }},
		{"hears nobody", func() { c.DropIncoming(id); pause(); c.Heal() }},
		{allLosePower, func() { c.Crash(machine.LoseSome, running...); pause(); c.Begin(running...) }},
	}
}

// loses has a share of the packets lost between a node and all others.
func loses(c *testbed.Cluster, id int, share float64) {
	for other := range c.Members {
		if other != id {
			c.Network.Lose(testbed.HostName(id), testbed.HostName(other), share, c.Seed)
		}
	}
}

// nuisances are what a node goes on with.
func nuisances(c *testbed.Cluster, id int, pause func()) []fault {
	return []fault{
		{"has nothing happen to it", pause},
		{badLine, func() { loses(c, id, 0.2); pause(); loses(c, id, 0) }},
		{"has its clock set", func() { set(c, id, time.Duration(c.Random.IntN(48)-24)*time.Hour); pause() }},
		{"has slow disks", func() { c.SlowSyncs(id, 300*time.Millisecond); pause(); c.SlowSyncs(id, 0) }},
	}
}

// next is what a change does to a topic, and what it must be answered.
func next(s testbed.TopicState, change testbed.TopicChange) (testbed.TopicState, error) {
	switch {
	case change.Kind == testbed.CreateTopic && s.Partitions > 0:
		return s, kerr.TopicAlreadyExists
	case change.Kind == testbed.CreateTopic:
		return testbed.TopicState{Partitions: change.Partitions, Value: change.Value}, nil
	case change.Kind == testbed.ReadTopic:
		return s, nil
	case s.Partitions == 0:
		return s, kerr.UnknownTopicOrPartition
	case change.Kind == testbed.DeleteTopic:
		return testbed.TopicState{}, nil
	case change.Kind == testbed.GrowTopic && change.Partitions <= s.Partitions:
		return s, kerr.InvalidPartitions
	case change.Kind == testbed.GrowTopic:
		return testbed.TopicState{Partitions: change.Partitions, Value: s.Value}, nil
	default:
		return testbed.TopicState{Partitions: s.Partitions, Value: change.Value}, nil
	}
}

// topicModel says which histories of a topic are possible.
func topicModel() porcupine.Model {
	return porcupine.Model{
		Init: func() any { return testbed.TopicState{} },
		Step: func(state, input, output any) (bool, any) {
			before, change, outcome := state.(testbed.TopicState), input.(testbed.TopicChange), output.(testbed.TopicOutcome)
			after, rejection := next(before, change)
			switch {
			case outcome.Unknown: // it ends after everything else, where it may as well not have been made
				return true, after
			case change.Kind == testbed.ReadTopic:
				return outcome.State == before, before
			}
			return outcome.Err == rejection, after
		},
		DescribeOperation: func(input, output any) string { return fmt.Sprintf("%v: %v", input, output) },
		DescribeState:     func(state any) string { return state.(testbed.TopicState).String() },
	}
}

// topicHistory is what clients have done to topics, and what came of it.
type topicHistory struct {
	mu         sync.Mutex // guards the field below
	operations map[string][]porcupine.Operation
}

// do makes a change and notes when it was asked for and when it was answered.
func (h *topicHistory) do(client int, change testbed.TopicChange, perform func() testbed.TopicOutcome) testbed.TopicOutcome {
	called := time.Now().UnixNano()
	outcome := perform()
	returned := time.Now().UnixNano()
	if outcome.Unknown {
		returned = math.MaxInt64
	}
	if outcome.Err == testbed.ErrUnchanged {
		return outcome // it tells nothing, and makes the search longer
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.operations == nil {
		h.operations = map[string][]porcupine.Operation{}
	}
	h.operations[change.Topic] = append(h.operations[change.Topic], porcupine.Operation{
		ClientId: client, Input: change, Call: called, Output: outcome, Return: returned,
	})
	return outcome
}

// impossible are the topics for which no order of the changes explains the answers, with their histories. Outside of a
// bubble the search has a limit.
func (h *topicHistory) impossible() map[string]string {
	h.mu.Lock()
	defer h.mu.Unlock()
	const patience = time.Minute
	found := map[string]string{}
	for topic, operations := range h.operations {
		var text strings.Builder
		switch porcupine.CheckOperationsTimeout(topicModel(), operations, patience) {
		case porcupine.Ok:
			continue
		case porcupine.Unknown:
			fmt.Fprintf(&text, "not found out within %v\n", patience)
		}
		for _, one := range operations {
			fmt.Fprintf(&text, "%s to %s, client %d: %v: %v\n", clockTime(one.Call), clockTime(one.Return), one.ClientId,
				one.Input, one.Output)
		}
		found[topic] = text.String()
	}
	return found
}

func clockTime(nanoseconds int64) string {
	if nanoseconds == math.MaxInt64 {
		return "…"
	}
	return time.Unix(0, nanoseconds).UTC().Format("04:05.000000")
}

// check fails the test if the answers contradict each other.
func (h *topicHistory) check(t *testing.T) {
	t.Helper()
	for topic, history := range h.impossible() {
		t.Errorf("no order of these changes of %s explains their answers:\n%s", topic, history)
	}
}

func TestLinearizabilityCheckerFindsContradictions(t *testing.T) {
	create := testbed.TopicChange{Kind: testbed.CreateTopic, Partitions: 1}
	remove := testbed.TopicChange{Kind: testbed.DeleteTopic}
	grow := testbed.TopicChange{Kind: testbed.GrowTopic, Partitions: 2}
	read := testbed.TopicChange{Kind: testbed.ReadTopic}
	at := func(from, to int64, change testbed.TopicChange, outcome testbed.TopicOutcome) porcupine.Operation {
		return porcupine.Operation{Call: from, Input: change, Output: outcome, Return: to}
	}
	done, unknown := testbed.TopicOutcome{}, testbed.TopicOutcome{Unknown: true}
	rejected := func(err error) testbed.TopicOutcome { return testbed.TopicOutcome{Err: err} }
	for name, test := range map[string]struct {
		possible bool
		history  []porcupine.Operation
	}{
		"one of two concurrent creations": {true, []porcupine.Operation{
			at(1, 5, create, rejected(kerr.TopicAlreadyExists)), at(2, 6, create, done),
		}},
		"two creations": {false, []porcupine.Operation{at(1, 5, create, done), at(2, 6, create, done)}},
		"a topic that is there already, though it was deleted": {false, []porcupine.Operation{
			at(1, 2, create, done), at(3, 4, remove, done), at(5, 6, create, rejected(kerr.TopicAlreadyExists)),
		}},
		"an unknown creation that took place": {true, []porcupine.Operation{
			at(1, math.MaxInt64, create, unknown), at(5, 6, remove, rejected(kerr.UnknownTopicOrPartition)), at(7, 8, grow, done),
		}},
		"an unknown creation that did not": {true, []porcupine.Operation{
			at(1, math.MaxInt64, create, unknown), at(5, 6, create, done),
		}},
		"a change without anything to change": {false, []porcupine.Operation{at(3, 4, remove, done)}},
		"fewer partitions than before": {false, []porcupine.Operation{
			at(1, 2, create, done), at(3, 4, grow, done), at(5, 6, read, testbed.TopicOutcome{State: testbed.TopicState{Partitions: 1}}),
		}},
	} {
		t.Run(name, func(t *testing.T) {
			history := topicHistory{operations: map[string][]porcupine.Operation{"": test.history}}
			if possible := len(history.impossible()) == 0; possible != test.possible {
				t.Errorf("possible: %v", possible)
			}
		})
	}
}

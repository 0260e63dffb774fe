//go:build integration

package integration

import (
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/twmb/franz-go/pkg/kerr"
)

// A topic is a register to those who administer it. Each of the operations below is refused in some states, so that its
// outcome tells of what has happened before.
type topicChange struct {
	topic string
	kind  topicChangeKind
	// partitions are how many a topic is created with, or shall have; value is what a setting becomes.
	partitions int
	value      string
}

type topicChangeKind int

const (
	createTopic topicChangeKind = iota
	deleteTopic
	growTopic
	alterTopic
	readTopic // outcome.state has what was read
)

func (c topicChange) String() string {
	switch c.kind {
	case createTopic:
		return fmt.Sprintf("create %s with %d partitions", c.topic, c.partitions)
	case deleteTopic:
		return "delete " + c.topic
	case growTopic:
		return fmt.Sprintf("give %s %d partitions", c.topic, c.partitions)
	case alterTopic:
		return fmt.Sprintf("alter %s to %s", c.topic, c.value)
	default:
		return "read " + c.topic
	}
}

// topicState is a topic as clients see it; the zero value is none.
type topicState struct {
	partitions int
	value      string // of the setting
}

func (s topicState) String() string {
	if s.partitions == 0 {
		return "no topic"
	}
	return fmt.Sprintf("%d partitions, %q", s.partitions, s.value)
}

// topicOutcome is what a change was answered.
type topicOutcome struct {
	err   error // nil, one of those that next gives, or errUnchanged
	state topicState
	// unknown: the change may have been made, may be made later, or never.
	unknown bool
}

// errUnchanged stands for refusals that tell nothing of the topic: the change was not made.
var errUnchanged = fmt.Errorf("the change was not made")

func (o topicOutcome) String() string {
	switch {
	case o.unknown:
		return "nobody knows"
	case o.err != nil:
		return o.err.Error()
	case o.state != topicState{}:
		return o.state.String()
	default:
		return "done"
	}
}

// next is what a change does to a topic, and what it must be answered.
func (s topicState) next(change topicChange) (topicState, error) {
	switch {
	case change.kind == createTopic && s.partitions > 0:
		return s, kerr.TopicAlreadyExists
	case change.kind == createTopic:
		return topicState{partitions: change.partitions, value: change.value}, nil
	case change.kind == readTopic:
		return s, nil
	case s.partitions == 0:
		return s, kerr.UnknownTopicOrPartition
	case change.kind == deleteTopic:
		return topicState{}, nil
	case change.kind == growTopic && change.partitions <= s.partitions:
		return s, kerr.InvalidPartitions
	case change.kind == growTopic:
		return topicState{partitions: change.partitions, value: s.value}, nil
	default:
		return topicState{partitions: s.partitions, value: change.value}, nil
	}
}

// topicModel says which histories of a topic are possible.
func topicModel() porcupine.Model {
	return porcupine.Model{
		Init: func() any { return topicState{} },
		Step: func(state, input, output any) (bool, any) {
			before, change, outcome := state.(topicState), input.(topicChange), output.(topicOutcome)
			after, rejection := before.next(change)
			switch {
			case outcome.unknown: // it ends after everything else, where it may as well not have been made
				return true, after
			case change.kind == readTopic:
				return outcome.state == before, before
			}
			return outcome.err == rejection, after
		},
		DescribeOperation: func(input, output any) string { return fmt.Sprintf("%v: %v", input, output) },
		DescribeState:     func(state any) string { return state.(topicState).String() },
	}
}

// topicHistory is what clients have done to topics, and what came of it.
type topicHistory struct {
	mu         sync.Mutex // guards the field below
	operations map[string][]porcupine.Operation
}

// do makes a change and notes when it was asked for and when it was answered.
func (h *topicHistory) do(client int, change topicChange, perform func() topicOutcome) topicOutcome {
	called := time.Now().UnixNano()
	outcome := perform()
	returned := time.Now().UnixNano()
	if outcome.unknown {
		returned = math.MaxInt64
	}
	if outcome.err == errUnchanged {
		return outcome // it tells nothing, and makes the search longer
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.operations == nil {
		h.operations = map[string][]porcupine.Operation{}
	}
	h.operations[change.topic] = append(h.operations[change.topic], porcupine.Operation{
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

func TestTheCheckerOfTopicsFindsContradictions(t *testing.T) {
	create := topicChange{kind: createTopic, partitions: 1}
	remove := topicChange{kind: deleteTopic}
	grow := topicChange{kind: growTopic, partitions: 2}
	read := topicChange{kind: readTopic}
	at := func(from, to int64, change topicChange, outcome topicOutcome) porcupine.Operation {
		return porcupine.Operation{Call: from, Input: change, Output: outcome, Return: to}
	}
	done, unknown := topicOutcome{}, topicOutcome{unknown: true}
	rejected := func(err error) topicOutcome { return topicOutcome{err: err} }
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
			at(1, 2, create, done), at(3, 4, grow, done), at(5, 6, read, topicOutcome{state: topicState{partitions: 1}}),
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

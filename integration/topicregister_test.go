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

	"github.com/firnlog/firn/integration/testbed"
)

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

func TestTheCheckerOfTopicsFindsContradictions(t *testing.T) {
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

package metastore

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// Whichever node is asked, the controller answers, and what it has changed can be seen where the question came from.
func TestTheControllerAnswersQuestionsOfAllNodes(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		for id := kafka.BrokerID(1); id <= 3; id++ {
			m := c.start(id)
			m.store.Serve('t', func(ctx context.Context, from kafka.BrokerID, question []byte) ([]byte, error) {
				if !m.store.leads.Load() {
					t.Errorf("node %d is asked and does not lead", id)
				}
				if string(question) == "refused" {
					return nil, fmt.Errorf("no: %w", kafka.InvalidRequest)
				}
				_, err := m.store.Propose(ctx, command.CreateTopics{Topics: []command.NewTopic{newTopic(string(question), 1)}})
				return fmt.Appendf(nil, "%s for %d", question, from), err
			})
		}
		c.ready()
		c.nodes[1].propose(registration(1))
		for id := kafka.BrokerID(1); id <= 3; id++ {
			m, name := c.nodes[id], fmt.Sprint("by", id)
			answer, err := m.store.Ask(t.Context(), 't', []byte(name))
			if err != nil || string(answer) != fmt.Sprintf("%s for %d", name, id) {
				t.Errorf("node %d: %q, %v", id, answer, err)
			}
			if _, found := m.store.Image().Topic(name); !found {
				t.Errorf("node %d does not see %s", id, name)
			}
			if _, err := m.store.Ask(t.Context(), 't', []byte("refused")); !errors.Is(err, kafka.InvalidRequest) {
				t.Errorf("node %d: %v", id, err)
			}
			if _, err := m.store.Ask(t.Context(), 'z', nil); !errors.Is(err, kafka.NotController) {
				t.Errorf("node %d, a question that nobody knows: %v", id, err)
			}
		}
	})
}

func TestASecondHandlerOfAKindStopsTheProgram(t *testing.T) {
	var store Store
	handler := func(context.Context, kafka.BrokerID, []byte) ([]byte, error) { return nil, nil }
	store.Serve('t', handler)
	defer func() {
		if recover() == nil {
			t.Error("the second handler was accepted")
		}
	}()
	store.Serve('t', handler)
}

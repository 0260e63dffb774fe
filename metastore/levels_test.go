package metastore

import (
	"errors"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

func TestACommandAboveTheLevelIsRejectedWithTheCommandThatRaisesIt(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		setLevel := func(level int16) {
			t.Helper()
			if _, err := n.store.Propose(t.Context(), command.SetFeatureLevel{Name: command.Feature, Level: level}); err != nil {
				t.Fatal(err)
			}
		}
		setLevel(feature.Lowest)
		before, cmd := n.store.Image().Index, command.RaiseCeiling{Ceiling: 1}
		_, err := n.store.Propose(t.Context(), cmd)
		if !errors.Is(err, kafka.UnsupportedVersion) || !strings.Contains(err.Error(), "--raise 12") ||
			n.store.Image().Index != before {
			t.Errorf("at level 11: %v; the log went from index %d to %d", err, before, n.store.Image().Index)
		}

		setLevel(feature.Newest)
		setLevel(feature.Lowest) // a stale command, which is ignored
		if _, err := n.store.Propose(t.Context(), cmd); !errors.Is(err, kafka.UnknownTopicID) {
			t.Errorf("at level 12 the command does not reach the state machine: %v", err)
		}
	})
}

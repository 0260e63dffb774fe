package metastore

import (
	"testing"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/metastore/command"
)

func TestAStaleCommandDoesNotLowerTheLevel(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		n.propose(command.SetFeatureLevel{Name: command.Feature, Level: feature.Newest})
		n.propose(command.SetFeatureLevel{Name: command.Feature, Level: feature.Lowest})
		if level := n.store.Image().FeatureLevel(command.Feature); level != feature.Newest {
			t.Errorf("the level is %d", level)
		}
	})
}

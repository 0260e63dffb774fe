package api

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
)

func (n *testNode) raiseLevel(level int16) {
	must(n.meta.Propose(n.conn.Context, command.SetFeatureLevel{Name: command.Feature, Level: level}))
}

func TestSettingsOfLevel3AreRejectedBelowIt(t *testing.T) {
	n := newTestNode(t, nil)
	n.createTopic("a", 1)
	for _, level := range []int16{command.Level2, command.Level3} {
		n.raiseLevel(level)
		for name, value := range map[string]string{
			settings.UndoMs: "999999999", settings.Hold: "true", settings.RemotePack: "false", settings.DefaultUndoMs: "5",
		} {
			kind, resource := ofTopic, "a"
			if name == settings.DefaultUndoMs {
				kind, resource = kmsg.ConfigResourceTypeBroker, ""
			}
			code, message := n.alterOne(kind, resource, set, name, value)
			rejected := code == kafka.InvalidConfig && strings.Contains(message, command.RaiseCommand(command.Level3))
			if level == command.Level2 && !rejected || level == command.Level3 && code != 0 {
				t.Errorf("%s at level %d: %v: %s", name, level, code, message)
			}
		}
	}
}

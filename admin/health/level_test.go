package health

import (
	"strings"
	"testing"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

func TestASingleNodeIsToldWhatLevel3Gives(t *testing.T) {
	for own, told := range map[int16]bool{command.Level2: false, command.Level3: true} {
		facts := &Facts{Node: 1, OwnLevel: own, Image: image.Empty().WithBroker(&image.Broker{ID: 1})}
		text := ""
		for _, finding := range judged(facts).Findings {
			if finding.Check == "feature_level" {
				text = finding.What + finding.Advice
			}
		}
		named := strings.Contains(text, "cannot be brought back") && strings.Contains(text, command.RaiseCommand(own))
		if named != told || strings.Contains(text, "Upgrade broker") || strings.Contains(text, "followers") {
			t.Errorf("a node that supports level %d is told: %q", own, text)
		}
	}
}

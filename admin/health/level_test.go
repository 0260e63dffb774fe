package health

import (
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

func TestASingleNodeIsToldToRaiseItsLevel(t *testing.T) {
	for own, told := range map[int16]bool{feature.Lowest: false, feature.Newest: true} {
		img := image.Empty().WithFeatureLevel(command.Feature, feature.Lowest).WithBroker(&image.Broker{ID: 1})
		facts := &Facts{Node: 1, OwnLevel: own, Image: img}
		text := ""
		for _, finding := range judged(facts).Findings {
			if finding.Check == "feature_level" {
				text = finding.What + finding.Advice
			}
		}
		named := strings.Contains(text, command.RaiseCommand(own))
		if named != told || strings.Contains(text, "Upgrade broker") {
			t.Errorf("a node that supports level %d is told: %q", own, text)
		}
	}
}

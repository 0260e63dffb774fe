package image_test

import (
	"testing"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

func TestOnlyNamedRacksSeparateFailureDomains(t *testing.T) {
	// Each letter is a broker's rack, and - is none.
	for racks, want := range map[string]struct{ before, from bool }{
		"-": {true, true}, "a": {true, true}, "aaa": {true, true},
		"---": {false, true}, "aa-": {false, true}, "--a": {false, true},
		"aab": {false, false}, "-ab": {false, false},
	} {
		img := image.Empty()
		var ids []kafka.BrokerID
		for i, rack := range racks {
			broker := &image.Broker{ID: kafka.BrokerID(i)}
			if rack != '-' {
				broker.Rack = new(string(rack))
			}
			img, ids = img.WithBroker(broker), append(ids, broker.ID)
		}
		for level, want := range map[int16]bool{feature.Journal - 1: want.before, feature.Journal: want.from} {
			if got := img.WithFeatureLevel(feature.Name, level).InOneFailureDomain(ids); got != want {
				t.Errorf("racks %s at level %d are one failure domain: %v", racks, level, got)
			}
		}
	}
}

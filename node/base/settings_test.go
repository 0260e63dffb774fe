package base

import (
	"testing"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/config"
)

func TestLayersAreResolvedAgainOnlyIfTheirInputsChange(t *testing.T) {
	const setting = "min.insync.replicas"
	published := func(value string) map[string]string { return map[string]string{"role": "broker", setting: value} }
	broker := func(id kafka.BrokerID) *image.Broker {
		return &image.Broker{ID: id, Features: []image.FeatureRange{{Max: feature.Lowest}}}
	}
	m := &Metadata{Options: Options{Config: config.Defaults()}}
	before := image.Empty().With(func(next *image.Image) { next.Voters = []image.Voter{{ID: 1}} }).
		WithFeatureLevel(command.Feature, feature.Lowest).WithBroker(broker(2)).
		WithBrokerConfig(image.StaticConfigName(2), published("2")).
		WithBrokerConfig(image.StaticConfigName(3), published("3"))
	for name, c := range map[string]struct {
		after *image.Image
		want  string
	}{
		"a broker joins":       {before.WithBroker(broker(3)), "3"},
		"a broker leaves":      {before.WithoutBroker(2), "1"},
		"a file changes":       {before.WithBrokerConfig(image.StaticConfigName(2), published("4")), "4"},
		"a default is altered": {before.WithBrokerConfig("", map[string]string{setting: "5"}), "5"},
		"a voter is replaced":  {before.With(func(next *image.Image) { next.Voters = []image.Voter{{ID: 3}} }), "3"},
	} {
		old, _ := m.Layers(before).Lookup(setting)
		if got, _ := m.Layers(c.after).Lookup(setting); old != "2" || got != c.want {
			t.Errorf("%s: %s changes from %s to %s, want from 2 to %s", name, setting, old, got, c.want)
		}
	}
	after := before.WithTopic(&image.Topic{Name: "orders"})
	if allocations := testing.AllocsPerRun(10, func() { m.Layers(before); m.Layers(after) }); allocations > 2 {
		t.Errorf("a new topic resolves the settings again: %v allocations", allocations)
	}
}

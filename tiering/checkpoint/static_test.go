package checkpoint

import (
	"maps"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// lookup returns the settings of a file with some names and values.
func lookup(pairs ...string) settings.BrokerLookup {
	set := map[string]string{}
	for i := 0; i < len(pairs); i += 2 {
		set[pairs[i]] = pairs[i+1]
	}
	return func(name string) (string, bool) {
		value, explicit := set[name]
		return value, explicit
	}
}

func TestTheStaticValueThatKeepsMostWins(t *testing.T) {
	defaults := map[string]string{
		"log.retention.ms": "604800000", "log.retention.bytes": "-1", "log.cleanup.policy": "delete",
		"log.cleaner.delete.retention.ms": "86400000", "log.cleaner.min.compaction.lag.ms": "0",
		"firn.tier.undo.ms": "259200000", "log.cleaner.max.compaction.lag.ms": "9223372036854775807",
	}
	for _, test := range []struct{ name, a, b, canonical, want string }{
		{"log.retention.hours", "1", "2", "log.retention.ms", "7200000"},
		{"log.retention.minutes", "-5", "2", "log.retention.ms", "-1"},
		{"log.retention.bytes", "9", "10", "", "10"},
		{"log.retention.bytes", "9", "-1", "", "-1"},
		{"log.cleanup.policy", "delete, compact", "compact", "", "compact"},
		{"log.cleanup.policy", "delete", "compact", "", ""},
		{"log.cleaner.delete.retention.ms", "1", "2", "", "2"},
		{"log.cleaner.min.compaction.lag.ms", "1", "2", "", "2"},
		{"firn.tier.undo.ms", "0", "2", "", "2"},
	} {
		want, a, b := maps.Clone(defaults), lookup(test.name, test.a), lookup(test.name, test.b)
		if test.canonical == "" {
			test.canonical = test.name
		}
		want[test.canonical] = test.want
		for _, brokers := range [][]settings.RemovingBroker{{{Settings: a}, {Settings: b}}, {{Settings: b}, {Settings: a}}} {
			if got := (settings.Removal{Brokers: brokers}).Values(); !maps.Equal(got, want) {
				t.Errorf("%+v: %v", test, got)
			}
		}
	}
}

func TestStaticSettingsAreThoseOfTheBrokers(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) { // node 1 is a dedicated controller
		expect := func(want string) {
			t.Helper()
			f.pass(soon)
			if got := f.read().Root.StaticConfigs["log.retention.ms"]; got != want {
				t.Errorf("log.retention.ms is %q, want %q", got, want)
			}
		}
		publish := func(node kafka.BrokerID, file settings.BrokerLookup) {
			f.change(image.Delta{}, func(img *image.Image) *image.Image {
				return img.WithBrokerConfig(image.StaticConfigName(node), settings.Publish(file, node != 1))
			})
		}
		f.change(image.Delta{}, func(img *image.Image) *image.Image {
			return img.With(func(next *image.Image) {
				features := []image.FeatureRange{{Max: 9}}
				next.Voters = []image.Voter{{ID: 1}}
				next.Brokers = []*image.Broker{{ID: 2, Features: features}, {ID: 3, Features: features, Fenced: true}}
			})
		})
		publish(1, lookup())
		expect("")
		publish(2, lookup("log.retention.hours", "1"))
		publish(3, lookup("log.retention.ms", "5"))
		expect("3600000")
		publish(3, lookup("log.retention.ms", "-1"))
		expect("-1")
		f.change(image.Delta{}, func(img *image.Image) *image.Image {
			return img.With(func(next *image.Image) { next.Brokers, next.NextProducerID = nil, 7 })
		})
		expect("-1")
		f.stop(1)
		f.static[1] = lookup("log.retention.minutes", "1")
		f.start(1)
		expect("60000")
	})
}

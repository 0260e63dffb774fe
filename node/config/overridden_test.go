package config

import (
	"testing"

	"github.com/firnlog/firn/internal/settings"
)

// The cluster recognizes a line that a lost override has uncovered by comparing the two texts.
func TestOverriddenLineHasTheValueThatItWouldGive(t *testing.T) {
	const name, provider = "log.retention.ms", "config.providers=env\n" +
		"config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n"
	for _, value := range []string{"3600000", "1h", "${env:AGE}"} {
		lookup := func(name string, set ...string) string {
			cfg, err := Load(Sources{
				FileName: "f", File: []byte(provider + "log.retention.ms=" + value), Environ: []string{"AGE=1h"}, Set: set,
			})
			if err != nil {
				t.Fatal(err)
			}
			text, _ := cfg.Settings.Lookup(name)
			return text
		}
		if hidden, alone := lookup(settings.Overridden(name), name+"=-1"), lookup(name); hidden != alone {
			t.Errorf("%s is %q under an override, and %q without it", value, hidden, alone)
		}
	}
}

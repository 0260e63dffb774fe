package config

import (
	"strings"
	"testing"
)

func TestUnitsAreConvertedOnLoadingFromEverySource(t *testing.T) {
	sources := fromText("log.retention.hours=2w", "log.cleaner.io.max.bytes.per.second=1.0E7", "log.roll.ms=6M",
		"config.providers=env", "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider",
		"firn.tier.cache.bytes=${env:CACHE}", "broker.rack=1d")
	sources.Environ = []string{"FIRN_LOG_SEGMENT_BYTES=256MiB", "KAFKA_LOG_ROLL_MS=1h30m", "CACHE=2g"}
	sources.Set = []string{"log.retention.ms=7d"}
	loaded := load(t, sources).Settings
	for name, want := range map[string]string{
		"log.retention.ms": "604800000", "log.segment.bytes": "268435456", "log.roll.ms": "5400000",
		"log.retention.hours": "336", "firn.tier.cache.bytes": "2147483648",
		"log.cleaner.io.max.bytes.per.second": "1.0E7", "broker.rack": "1d",
	} {
		if got, _ := loaded.Lookup(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}

func TestUnitsThatDoNotFitStopTheStart(t *testing.T) {
	for setting, want := range map[string]string{
		"log.retention.ms=6M":     "f line 1: log.retention.ms: 6M is not a valid time",
		"log.retention.bytes=7d":  "not a valid size",
		"log.retention.hours=90m": "multiple of 1h",
		"log.segment.bytes=4GiB":  "type INT",
		"num.partitions=1k":       "whole number",
	} {
		if _, err := Load(fromText(setting)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", setting, err, want)
		}
	}
}

func TestLocalRetentionWithoutDefaultTieringIsNoted(t *testing.T) {
	for other, noted := range map[string]bool{"num.partitions=1": true, "firn.remote.storage.default=true": false} {
		said := noticesOf(load(t, fromText("log.local.retention.ms=1d", other)))
		if strings.Contains(said, "log.local.retention.ms has no effect") != noted {
			t.Errorf("with %s: %q", other, said)
		}
	}
}

package config

import "testing"

func TestRemoteReadsAreLimitedOnlyBySettingsThatAreSet(t *testing.T) {
	if tier := Defaults().Tier; tier.FetchConcurrency != 0 || tier.ReadAheadBytes >= 0 {
		t.Errorf("by default: %d requests, %d bytes", tier.FetchConcurrency, tier.ReadAheadBytes)
	}
	tier := set(t, "remote.log.reader.threads=10", "firn.tier.read.ahead.bytes=33554432").Tier
	if tier.FetchConcurrency != 10 || tier.ReadAheadBytes != 32<<20 {
		t.Errorf("set to the defaults: %d requests, %d bytes", tier.FetchConcurrency, tier.ReadAheadBytes)
	}
	altered, _ := Altered(Defaults(), map[string]string{"remote.log.reader.threads": "10"})
	if altered.Tier.FetchConcurrency != 10 {
		t.Errorf("altered to the default: %d requests", altered.Tier.FetchConcurrency)
	}
}

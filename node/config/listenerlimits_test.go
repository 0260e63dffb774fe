package config

import (
	"maps"
	"testing"
)

func TestTheLimitsOfAListenerAreReadAndAltered(t *testing.T) {
	const connections = "listener.name.plaintext.max.connections"
	start := set(t, connections+"=5", "listener.name.plaintext.max.connection.creation.rate=7")
	altered, notes := Altered(start, map[string]string{connections: "1"})
	if !maps.Equal(start.Server.MaxConnectionsPerListener, map[string]int{Plaintext: 5}) ||
		!maps.Equal(altered.Server.MaxConnectionsPerListener, map[string]int{Plaintext: 2}) || len(notes) != 1 ||
		!maps.Equal(altered.Server.MaxConnectionCreationRatePerListener, map[string]int{Plaintext: 7}) {
		t.Errorf("at the start %+v, altered %+v, %q", start.Server.ConnectionLimits, altered.Server.ConnectionLimits, notes)
	}
}

func TestOnlyASeparateInterBrokerListenerOfAClusterIsExempt(t *testing.T) {
	const two = "listeners=PLAINTEXT://:9092,CLIENTS://:9094"
	const protocols = "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CLIENTS:PLAINTEXT,CONTROLLER:PLAINTEXT"
	broker := func(listeners string) Config {
		return set(t, listeners, protocols, "process.roles=broker", "controller.listener.names=CONTROLLER",
			"controller.quorum.voters=2@127.0.0.1:9093")
	}
	separate, shared, alone := broker(two), broker("listeners=PLAINTEXT://:9092"), set(t, two, protocols)
	if separate.ExemptListener() != Plaintext || shared.ExemptListener() != "" || alone.ExemptListener() != "" {
		t.Errorf("exempt: %q, %q, %q", separate.ExemptListener(), shared.ExemptListener(), alone.ExemptListener())
	}
}

// Package firntest starts a Kafka-compatible broker for Go tests in one line:
//
//	broker := firntest.Start(t)
//	client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr()))
//
// The broker is a complete firn node in the test process. It listens on a free loopback port and works with any Kafka
// client.
package firntest

import (
	"context"
	"log/slog"
	"slices"
	"testing"

	"github.com/firnlog/firn"
)

// settings are the test broker's defaults. They select free ports, speed up startup and group joins, and let the broker
// write to a nearly full disk.
var settings = []string{
	"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0", "firn.log.dirs.reserve.bytes=0",
	"group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
	"group.streams.initial.rebalance.delay.ms=0",
	"firn.backup.interval.ms=0", // uploads would wait for the next restore point
	// Tests may share a store, and each leaves its records there.
	"firn.tier.refuse.occupied.prefix=false",
}

// Start starts a broker, and stops it and deletes its data when the test ends. Each setting is NAME=VALUE with Kafka's
// names, such as "num.partitions=3". The broker's warnings and errors go to the test's output.
func Start(t testing.TB, with ...string) *firn.Node {
	t.Helper()
	cfg, err := firn.LoadConfig(firn.Sources{DataDir: t.TempDir(), Set: slices.Concat(settings, with)})
	if err != nil {
		t.Fatal(err)
	}
	logger := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	broker, err := firn.Start(t.Context(), cfg, firn.Dependencies{Logger: logger})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := broker.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return broker
}

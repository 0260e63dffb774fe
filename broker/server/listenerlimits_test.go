package server

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/network"
)

// withBrokerListener runs a server that also has the exempt listener BROKERS, and returns a function that dials it.
func withBrokerListener(t *testing.T, log *strings.Builder, configure func(*Config)) (*running, func() *client) {
	server := listening(t, network.NewMemory(), "127.0.0.1:0", echo, configure)
	server.logger = slog.New(slog.NewTextHandler(log, nil))
	address, err := server.Listen(t.Context(), "BROKERS", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server.Exempt("BROKERS")
	server.begin()
	brokers := &running{t: t, network: server.network, address: address.String()}
	return server, brokers.dial
}

func TestAConnectionThatWaitsForALimitIsLoggedWithTheSetting(t *testing.T) {
	for setting, configure := range map[string]func(*Config){
		"max.connections":                         func(c *Config) { c.MaxConnections = 1 },
		"listener.name.plaintext.max.connections": func(c *Config) { c.MaxConnectionsPerListener = map[string]int{"PLAINTEXT": 1} },
	} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			server, dialAsBroker := withBrokerListener(t, &log, configure)
			first, second, third := server.dial(), server.dial(), server.dial()
			for _, c := range []*client{first, dialAsBroker(), dialAsBroker()} {
				c.send(request(1))
				c.expect(1)
			}
			synctest.Wait()
			if server.open() != 1 {
				t.Errorf("%s: %v clients are connected", setting, server.open())
			}
			_, _ = first.Close(), second.Close()
			third.send(request(1))
			third.expect(1)
			if strings.Count(log.String(), "listener=PLAINTEXT setting="+setting+" ") != 1 {
				t.Errorf("%s: %s", setting, &log)
			}
		})
	}
}

func TestTheExemptListenerHasOnlyItsOwnCreationRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, dialAsBroker := withBrokerListener(t, new(strings.Builder), func(c *Config) {
			c.MaxConnectionCreationRate, c.MaxConnectionCreationRatePerListener = 1, map[string]int{"BROKERS": 5}
		})
		began := time.Now()
		for range 10 {
			c := dialAsBroker()
			c.send(request(1))
			c.expect(1)
		}
		if took := time.Since(began); took != time.Second {
			t.Errorf("ten connections took %v", took)
		}
	})
}

package config

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestWhatClientsAreTold: the broker of a single node leaves the host out where nothing is advertised, since it tells
// each client the one that it has reached. One of several goes by Kafka's rule.
func TestWhatClientsAreTold(t *testing.T) {
	words := "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,A:PLAINTEXT,B:PLAINTEXT,C:PLAINTEXT,CONTROLLER:PLAINTEXT " +
		"listeners=PLAINTEXT://:0,A://0.0.0.0:0,B://h:0,C://:0 advertised.listeners=C://c:1"
	listening := []net.Addr{
		&net.TCPAddr{Port: 5}, &net.TCPAddr{Port: 6}, &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 7},
		&net.TCPAddr{Port: 8},
	}
	machine := func() (string, error) { return "m", nil }
	single, cluster := []HostPort{{"", 5}, {"", 6}, {"", 7}, {"c", 1}}, []HostPort{{"m", 5}, {"m", 6}, {"h", 7}, {"c", 1}}
	others := " process.roles=broker controller.quorum.voters=2@b:9093"
	for _, test := range []struct {
		name       string
		cfg        Config
		several    bool
		told       []HostPort
		unnamed    bool // the machine has no name
		rejections string
	}{
		{name: "a single node", cfg: set(t, strings.Fields(words)...), told: single},
		{name: "a single node without a name", cfg: set(t, strings.Fields(words)...), told: single, unnamed: true},
		{name: "a broker of a cluster", cfg: set(t, strings.Fields(words+others)...), told: cluster},
		{name: "a single node that others have joined", cfg: set(t, strings.Fields(words)...), several: true, told: cluster},
		{name: "a broker of a cluster without a name", cfg: set(t, strings.Fields(words+others)...), unnamed: true,
			rejections: "add PLAINTEXT://HOST:5 to advertised.listeners"},
	} {
		named := machine
		if test.unnamed {
			named = func() (string, error) { return "", errors.New("no name") }
		}
		told, err := test.cfg.Endpoints(listening, test.several, named)
		if diff := cmp.Diff(test.told, told); diff != "" || (err != nil) != (test.rejections != "") ||
			err != nil && !strings.Contains(err.Error(), test.rejections) {
			t.Errorf("%s: %v: %s", test.name, err, diff)
		}
	}
}

func TestAnAdvertisedListenerIsCompletedAsInKafka(t *testing.T) {
	for advertised, want := range map[string]HostPort{
		"PLAINTEXT://:9092": {"m", 9092}, "PLAINTEXT://h:0": {"h", 5}, "PLAINTEXT://h:1,CONTROLLER://h:2": {"h", 1},
	} {
		cfg := set(t, "controller.listener.names=CONTROLLER", "advertised.listeners="+advertised)
		told, err := cfg.Endpoints([]net.Addr{&net.TCPAddr{Port: 5}}, false, func() (string, error) { return "m", nil })
		if err != nil || told[0] != want {
			t.Errorf("%s: %v, %v; want %v", advertised, told, err, want)
		}
	}
}

// names is a table of names and addresses, either way.
type names map[string][]string

func (n names) LookupHost(_ context.Context, host string) ([]string, error) { return n.find(host) }

func (n names) LookupAddr(_ context.Context, address string) ([]string, error) {
	return n.find(address)
}

func (n names) find(key string) ([]string, error) {
	if found, ok := n[key]; ok {
		return found, nil
	}
	return nil, &net.DNSError{Err: "no such host", Name: key, IsNotFound: true}
}

func TestMachineName(t *testing.T) {
	for _, test := range []struct {
		name  string
		names names
		want  string
	}{
		{"the full name of a pod", names{
			"kafka-0": {"fd00::5", "10.0.0.5"}, "10.0.0.5": {"kafka-0.kafka.svc.", "kafka-0"},
			"kafka-0.kafka.svc": {"10.0.0.5"},
		}, "kafka-0.kafka.svc"},
		{"only IPv6", names{"kafka-0": {"fd00::5"}, "fd00::5": {"kafka-0"}}, "kafka-0"},
		{"an address without a name", names{"kafka-0": {"10.0.0.5"}}, "10.0.0.5"},
		{"a name that leads elsewhere", names{"kafka-0": {"10.0.0.5"}, "10.0.0.5": {"gateway"}, "gateway": {"10.0.0.1"}},
			"10.0.0.5"},
		{"no address", names{"kafka-0": nil}, ""},
		{"an unknown machine", names{}, ""},
	} {
		if got, err := MachineName(t.Context(), "kafka-0", test.names); got != test.want || (err == nil) != (test.want != "") {
			t.Errorf("%s: %q, %v", test.name, got, err)
		}
	}
}

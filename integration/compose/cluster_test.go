//go:build integration

package compose

import (
	"fmt"
	"net"
	"slices"
	"testing"
)

// brokers are the nodes of the profile cluster.
var brokers = []string{"firn-1", "firn-2", "firn-3"}

func TestTheBrokersAreOneClusterInOneRack(t *testing.T) {
	read, single, first := readProject(t), nodeConfig(t), configOf(t, brokers[0])
	if first.Rack == "" || first.ObjectStore == single.ObjectStore {
		t.Errorf("the rack is %q, and the store %s where the single node has %s", first.Rack, first.ObjectStore, single.ObjectStore)
	}
	for _, name := range brokers {
		cfg, service := configOf(t, name), read.service(t, name)
		if err := cfg.CheckQuorum(); err != nil || len(cfg.Quorum.Voters) != len(brokers) {
			t.Errorf("%s knows the voters %v: %v", name, cfg.Quorum.Voters, err)
		}
		if cfg.Rack != first.Rack || cfg.ObjectStore != first.ObjectStore {
			t.Errorf("%s has the rack %q and the store %s", name, cfg.Rack, cfg.ObjectStore)
		}
		volumes := []string{name + "-data:" + cfg.DataDir}
		if name == brokers[0] { // only one broker seeds
			volumes = append(volumes, "./packaging/compose/seed:"+service.Command[2]+":ro")
		}
		if !slices.Equal(service.Volumes, volumes) {
			t.Errorf("%s keeps its data in %s, and has the volumes %v", name, cfg.DataDir, service.Volumes)
		}
		for _, key := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"} {
			if service.Environment[key] != read.service(t, "firn").Environment[key] {
				t.Errorf("%s has an %s that the store does not know", name, key)
			}
		}
	}
}

// TestHTTPOfABrokerHasOnePortForAll: it is the same in the network, on the machine and for the health check.
func TestHTTPOfABrokerHasOnePortForAll(t *testing.T) {
	for _, name := range brokers {
		service := readProject(t).service(t, name)
		_, port, _ := net.SplitHostPort(configOf(t, name).HTTPListener)
		if !slices.Contains(service.Ports, fmt.Sprintf("127.0.0.1:%s:%s", port, port)) ||
			!slices.Contains(service.Healthcheck.Test, "127.0.0.1:"+port) {
			t.Errorf("%s listens on %s, publishes %v and is checked by %v", name, port, service.Ports, service.Healthcheck.Test)
		}
	}
}

func TestPrometheusAsksAllBrokers(t *testing.T) {
	const name = "prometheus-cluster"
	prometheusAsks(t, name, "cluster.yml", brokers...)
	if names := readProject(t).service(t, name).Networks["firn"]; !slices.Contains(names, "prometheus") {
		t.Errorf("Grafana does not find it under the names %v", names)
	}
}

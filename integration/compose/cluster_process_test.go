//go:build integration

package compose

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/integration/packaging"
	"github.com/firnlog/firn/integration/process"
)

// TestTheBrokersOfTheComposeFileServeBothKindsOfClients starts three processes with the environments of the profile
// cluster, and a store without their bucket. What a client on the machine has produced, one in a container reads, also
// without one of the brokers.
func TestTheBrokersOfTheComposeFileServeBothKindsOfClients(t *testing.T) {
	store := process.ServeS3(t, "another")
	network := packaging.NewNetwork(t)
	network.Lead("store:9000", strings.TrimPrefix(store.Endpoint, "http://"))
	for _, name := range brokers {
		network.Join(name, "9092", "9093")
		for _, port := range readProject(t).service(t, name).Ports {
			last := strings.LastIndex(port, ":")
			network.Join(name, port[last+1:])
			network.Lead(port[:last], network.At(name+port[last:]))
		}
	}
	var nodes []*process.Session
	for _, name := range brokers {
		env := slices.Concat(environment(t, name), store.OwnerEnvironment(), []string{"FIRN_DATA_DIR=" + t.TempDir()})
		nodes = append(nodes, network.Serve(name, []string{"serve"}, env))
	}
	web := network.All("firn-1:9644", "firn-2:9645", "firn-3:9646")
	packaging.AwaitReady(t, web...)
	for _, name := range brokers {
		check := network.Command(name, readProject(t).service(t, name).Healthcheck.Test[2:], nil)
		check.Output(t)
	}
	for _, address := range web {
		if status, _ := packaging.Get(t, address, "/metrics"); status != http.StatusOK {
			t.Errorf("Prometheus gets %d from %s", status, address)
		}
	}
	host := network.All("127.0.0.1:9092", "127.0.0.1:9093", "127.0.0.1:9094")
	inside := network.All("firn-1:9092", "firn-2:9092", "firn-3:9092")
	oneRack := slices.Repeat([]string{configOf(t, brokers[0]).Rack}, len(brokers))
	packaging.AwaitBrokers(t, host, oneRack)
	packaging.AwaitBrokers(t, inside, oneRack)

	job := packaging.Job{Firn: []string{process.Firn(t)}, Kafka: host[0], HTTP: web, Replicas: 3}
	job.Write(t)
	packaging.AwaitBackup(t, kadm.NewClient(process.Other(t, host[0]).Client()))
	nodes[0].Interrupt()
	job.Kafka = inside[1]
	job.Read(t)
}

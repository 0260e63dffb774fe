//go:build integration

package process

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/launch"
)

// Cluster is several nodes, each a process of its own, at addresses that stay the same. Their ids are 1, 2, ….
type Cluster struct {
	Nodes []*Node

	t        testing.TB
	settings [][]string // of each node
	dirs     []string
	env      []string
	login    []kgo.Opt                 // see Options.Login
	proxy    *nodeProxy                // nil if the nodes reach each other directly
	prefix   func(dir string) []string // see Options.Prefix; may be nil
}

// ServeCluster starts a cluster with the settings that Kafka's documents give for a quorum, and waits until it serves.
// All nodes get the further settings KEY=VALUE.
func ServeCluster(t testing.TB, count int, set ...string) *Cluster {
	t.Helper()
	return serveClusterWith(t, count, nil, set)
}

// serveClusterWith is ServeCluster with further environment variables.
func serveClusterWith(t testing.TB, count int, env, set []string) *Cluster {
	t.Helper()
	c, quorum := newCluster(t, count, env, set)
	c.serve(quorum)
	return c
}

// newCluster prepares such a cluster, and returns it with the voters for serve.
func newCluster(t testing.TB, count int, env, set []string) (*Cluster, []string) {
	t.Helper()
	c := &Cluster{t: t, env: env}
	ports, quorum := freePorts(t, 3*count), []string{}
	for i := range count {
		quorum = append(quorum, fmt.Sprintf("%d@127.0.0.1:%d", i+1, ports[3*i]))
		c.settings = append(c.settings, append(nodeOfCluster(i+1, ports[3*i:]), set...))
	}
	return c, quorum
}

// serveProxiedCluster starts a cluster whose nodes reach each other through a proxy. Clients reach them directly.
func serveProxiedCluster(t testing.TB, count int, set ...string) *Cluster {
	t.Helper()
	c, quorum := newProxiedCluster(t, count, set)
	c.serve(quorum)
	return c
}

// newProxiedCluster prepares such a cluster, and returns it with the voters for serve.
func newProxiedCluster(t testing.TB, count int, set []string) (*Cluster, []string) {
	t.Helper()
	c := &Cluster{t: t, proxy: newNodeProxy(t)}
	var fronts []net.Listener
	for range 2 * count { // first, or they could get the ports that are meant for the nodes
		fronts = append(fronts, c.proxy.listen(loopback(0)))
	}
	all, quorum := freePorts(t, 4*count), []string{}
	for i := range count {
		const listeners = "listeners=PLAINTEXT://%s,CONTROLLER://%s,BROKERS://%s"
		ports, toController, toBroker := all[4*i:], fronts[2*i], fronts[2*i+1]
		controller, clients, broker := loopback(ports[0]), loopback(ports[1]), loopback(ports[3])
		c.proxy.forward(toController, i, controller)
		c.proxy.forward(toBroker, i, broker)
		quorum = append(quorum, fmt.Sprintf("%d@%s", i+1, toController.Addr()))
		c.settings = append(c.settings, slices.Concat(nodeOfCluster(i+1, ports), []string{
			fmt.Sprintf(listeners, clients, controller, broker),
			fmt.Sprintf("advertised."+listeners, clients, toController.Addr(), toBroker.Addr()),
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,BROKERS:PLAINTEXT",
			"inter.broker.listener.name=BROKERS",
		}, set))
	}
	return c, quorum
}

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

// serve starts all nodes on empty directories.
func (c *Cluster) serve(quorum []string) {
	c.t.Helper()
	c.Nodes = make([]*Node, len(c.settings))
	for i := range c.Nodes {
		c.dirs = append(c.dirs, c.t.TempDir())
		c.settings[i] = append(c.settings[i], "controller.quorum.voters="+strings.Join(quorum, ","))
		c.begin(i)
	}
	for _, node := range c.Nodes { // none of them is ready before all have met
		node.AwaitReady()
	}
}

// nodeOfCluster are the settings of a node that listens on three ports: for other nodes, clients and HTTP.
func nodeOfCluster(id int, ports []int) []string {
	return []string{
		fmt.Sprintf("node.id=%d", id), "process.roles=broker,controller", "controller.listener.names=CONTROLLER",
		fmt.Sprintf("listeners=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d", ports[1], ports[0]),
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
		"inter.broker.listener.name=PLAINTEXT", fmt.Sprintf("firn.http.listener=127.0.0.1:%d", ports[2]),
	}
}

// Start starts a node, by its place in Nodes, and waits until it serves.
func (c *Cluster) Start(i int) {
	c.begin(i)
	c.Nodes[i].AwaitReady()
}

func (c *Cluster) begin(i int) {
	options := Options{Dir: c.dirs[i], Set: c.settings[i], Env: c.env, Login: c.login}
	if c.prefix != nil {
		options.Prefix = c.prefix(c.dirs[i])
	}
	c.Nodes[i] = Begin(c.t, options)
	if c.proxy != nil {
		c.proxy.admit(i, c.Nodes[i].running.cmd.Process.Pid)
	}
}

// Follower gives the settings of one more node. It finds the cluster by the addresses of its controllers, and does not
// vote on the metadata.
func (c *Cluster) Follower() []string {
	c.t.Helper()
	var servers []string
	for _, settings := range c.settings {
		_, server, _ := strings.Cut(settings[3], "CONTROLLER://")
		servers = append(servers, server)
	}
	return append(nodeOfCluster(len(c.Nodes)+1, freePorts(c.t, 3)),
		"controller.quorum.bootstrap.servers="+strings.Join(servers, ","))
}

// Addresses are where clients find the nodes.
func (c *Cluster) Addresses() []string {
	var all []string
	for _, node := range c.Nodes {
		all = append(all, node.Kafka)
	}
	return all
}

// freePorts are different ports that nobody listens on.
func freePorts(t testing.TB, count int) []int {
	t.Helper()
	ports, err := launch.FreePorts(t.Context(), count)
	if err != nil {
		t.Fatal(err)
	}
	return ports
}

// KillAndRestart kills all nodes, and starts them again.
func (c *Cluster) KillAndRestart() {
	c.t.Helper()
	for _, node := range c.Nodes {
		node.Kill()
	}
	for i := range c.Nodes {
		c.begin(i)
	}
	for _, node := range c.Nodes {
		node.AwaitReady()
	}
}

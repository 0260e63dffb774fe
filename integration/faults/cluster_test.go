//go:build integration && linux

package faults

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/process"
)

const (
	nodeCount      = 3
	brokerPort     = 9092
	controllerPort = 9093
	httpPort       = 9644
)

// cluster is three nodes with default settings. Each is a broker and a controller, is known by a host name, and has a
// small disk of its own.
type cluster struct {
	*network
	nodes  []*node
	bucket string
}

type node struct {
	*process.Node
	id   int
	host int
	disk string
}

func (n *node) name() string { return fmt.Sprint("firn-", n.id) }

func startCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{network: newNetwork(t, 1, 2, 3, clientHost), bucket: t.TempDir()}
	for id := 1; id <= nodeCount; id++ {
		n := &node{id: id, host: id, disk: t.TempDir()}
		mount(t, "tmpfs", n.disk, "tmpfs", 0, "size=768m")
		c.nodes = append(c.nodes, n)
	}
	c.updateDNS()
	for _, n := range c.nodes {
		c.begin(n)
	}
	for _, n := range c.nodes {
		c.awaitReady(n)
	}
	return c
}

func (c *cluster) updateDNS() {
	hosts := map[string]int{}
	for _, n := range c.nodes {
		hosts[n.name()] = n.host
	}
	c.resolve(hosts)
}

func (c *cluster) begin(n *node) {
	var voters []string
	for _, voter := range c.nodes {
		voters = append(voters, fmt.Sprintf("%d@%s:%d", voter.id, voter.name(), controllerPort))
	}
	n.Node = process.Begin(c.t, process.Options{Dir: n.disk, Prefix: on(n.host), Fixed: true, Set: []string{
		fmt.Sprint("node.id=", n.id), "process.roles=broker,controller", "controller.listener.names=CONTROLLER",
		"controller.quorum.voters=" + strings.Join(voters, ","),
		fmt.Sprintf("listeners=PLAINTEXT://0.0.0.0:%d,CONTROLLER://0.0.0.0:%d", brokerPort, controllerPort),
		fmt.Sprintf("advertised.listeners=PLAINTEXT://%s:%d", n.name(), brokerPort),
		fmt.Sprintf("firn.http.listener=%s:%d", addressOf(n.host), httpPort),
		"firn.http.pprof=true", "firn.object.store=file://" + c.bucket,
	}})
}

func (c *cluster) awaitReady(n *node) {
	n.AwaitReady()
	n.Kafka = fmt.Sprintf("%s:%d", addressOf(n.host), brokerPort)
}

func (c *cluster) brokers() string {
	var all []string
	for _, n := range c.nodes {
		all = append(all, fmt.Sprintf("%s:%d", n.name(), brokerPort))
	}
	return strings.Join(all, ",")
}

// others returns all nodes but one.
func (c *cluster) others(but *node) []*node {
	var others []*node
	for _, n := range c.nodes {
		if n != but {
			others = append(others, n)
		}
	}
	return others
}

// eventually retries a check with a new client each time, so that no idle connection counts as a leak of a node.
func (n *node) eventually(t *testing.T, what string, holds func(context.Context, *kgo.Client) bool) {
	t.Helper()
	process.Eventually(t, what, func(ctx context.Context) bool {
		client, err := kgo.NewClient(kgo.SeedBrokers(n.Kafka))
		must(t, err)
		defer client.Close()
		return holds(ctx, client)
	})
}

func (c *cluster) createTopic(name string, settings map[string]*string) {
	settings["min.insync.replicas"] = new("2")
	c.nodes[0].eventually(c.t, "topic "+name+" is created", func(ctx context.Context, client *kgo.Client) bool {
		_, err := kadm.NewClient(client).CreateTopic(ctx, nodeCount, nodeCount, settings, name)
		return err == nil
	})
}

// settle waits until all nodes are ready and in sync, and each leads one partition of each topic. It asks every node,
// because one that was cut off still shows the state before its fault.
func (c *cluster) settle(t *testing.T, victim *node) {
	t.Helper()
	for _, n := range append(c.others(victim), victim) {
		n.eventually(t, "all replicas are in sync and preferred replicas lead", isBalanced)
		process.Eventually(t, n.name()+" is ready", func(context.Context) bool {
			status, _ := n.Get("/readyz?replicas=in-sync")
			return status == http.StatusOK
		})
	}
}

func isBalanced(ctx context.Context, client *kgo.Client) bool {
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return false
	}
	inSync, preferred := true, true
	for _, topic := range metadata.Topics {
		for _, p := range topic.Partitions {
			inSync, preferred = inSync && len(p.ISR) == nodeCount, preferred && p.Leader == p.Replicas[0]
		}
	}
	if inSync && !preferred {
		kadm.NewClient(client).ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
	}
	return inSync && preferred
}

func (c *cluster) controller(t *testing.T) *node {
	t.Helper()
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)},
	}
	var id int32
	c.nodes[0].eventually(t, "there is a controller", func(ctx context.Context, client *kgo.Client) bool {
		if quorum, err := request.RequestWith(ctx, client); err == nil && len(quorum.Topics) == 1 {
			id = quorum.Topics[0].Partitions[0].LeaderID
		}
		return id > 0
	})
	return c.nodes[id-1]
}

// usage is what all nodes hold together. The sum does not depend on which node is the controller.
type usage struct{ goroutines, descriptors, residentMB, heapMB int }

func (c *cluster) usage(t *testing.T) (sum usage) {
	t.Helper()
	for _, n := range c.nodes {
		n.Get("/debug/pprof/heap?gc=1") // collects the garbage
		_, metrics := n.Get("/metrics")
		value := func(name string) int {
			_, rest, _ := strings.Cut(metrics, "\n"+name+" ")
			text, _, _ := strings.Cut(rest, "\n")
			number, err := strconv.ParseFloat(text, 64)
			if err != nil {
				t.Fatalf("metric %s: %v", name, err)
			}
			return int(number)
		}
		sum.goroutines += value("go_goroutines")
		sum.descriptors += n.descriptors(t)
		sum.residentMB += value("process_resident_memory_bytes") >> 20
		sum.heapMB += value("go_memstats_heap_alloc_bytes") >> 20
	}
	return sum
}

// descriptors counts a node's open file descriptors, except for the segments that it retains, whose number varies.
func (n *node) descriptors(t *testing.T) (count int) {
	t.Helper()
	links, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", n.PID()))
	must(t, err)
	segment := regexp.MustCompile(`/\d{20}\.log$`) // the link to a deleted one ends with "(deleted)"
	for _, link := range links {
		if target, err := os.Readlink(link); err == nil && !segment.MatchString(target) {
			count++
		}
	}
	return count
}

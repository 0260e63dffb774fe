//go:build integration

package process

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// stockFile is config/server.properties of Apache Kafka 4.4 without its comments, with the places that somebody fills in
// who has three machines.
const stockFile = `process.roles=broker,controller
node.id=ID
QUORUM
listeners=PLAINTEXT://:CLIENTS,CONTROLLER://:VOTING
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:CLIENTS,CONTROLLER://localhost:VOTING
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
log.dirs=DIR/kraft-combined-logs
num.partitions=1
num.recovery.threads.per.data.dir=1
offsets.topic.replication.factor=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.retention.hours=168
log.segment.bytes=1073741824
log.retention.check.interval.ms=300000
`

// stock is three nodes that were started with such files only.
type stock struct {
	t     *testing.T
	ports []int // of the controllers, then of the clients
	dirs  map[int]string
	nodes map[int]*Node
}

func newStock(t *testing.T) *stock {
	t.Helper()
	return &stock{t: t, ports: freePorts(t, 6), dirs: map[int]string{}, nodes: map[int]*Node{}}
}

// voters is the setting controller.quorum.voters with some nodes.
func (s *stock) voters(ids ...int) string {
	var all []string
	for _, id := range ids {
		all = append(all, fmt.Sprintf("%d@localhost:%d", id, s.ports[id-1]))
	}
	return "controller.quorum.voters=" + strings.Join(all, ",")
}

// servers is the setting controller.quorum.bootstrap.servers with all nodes.
func (s *stock) servers() string {
	return fmt.Sprintf("controller.quorum.bootstrap.servers=localhost:%d,localhost:%d,localhost:%d", s.ports[0], s.ports[1],
		s.ports[2])
}

// start starts a node, again on its directory, and does not wait for it.
func (s *stock) start(id int, quorum string) *Node {
	s.t.Helper()
	if s.dirs[id] == "" {
		s.dirs[id] = s.t.TempDir()
	}
	file := filepath.Join(s.dirs[id], "server.properties")
	text := strings.NewReplacer("ID", fmt.Sprint(id), "QUORUM", quorum, "DIR", s.dirs[id],
		"CLIENTS", fmt.Sprint(s.ports[id+2]), "VOTING", fmt.Sprint(s.ports[id-1])).Replace(stockFile)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	s.nodes[id] = Begin(s.t, Options{
		Dir: s.dirs[id], Config: file, Fixed: true, Set: []string{"firn.http.listener=127.0.0.1:0"},
	})
	return s.nodes[id]
}

// areOne checks that the nodes serve as one cluster, of which any takes what it is asked. It may have topics already.
func (s *stock) areOne(topics ...string) {
	s.t.Helper()
	ids := slices.Sorted(maps.Keys(s.nodes))
	for _, id := range ids {
		s.nodes[id].AwaitReady()
	}
	for _, id := range ids {
		topics = append(topics, fmt.Sprint("by-", id))
		s.nodes[id].CreateTopic(topics[len(topics)-1], 3)
	}
	for _, id := range ids {
		admin := kadm.NewClient(s.nodes[id].Client())
		Eventually(s.t, fmt.Sprintf("node %d knows all topics and brokers", id), func(ctx context.Context) bool {
			metadata, err := admin.Metadata(ctx)
			return err == nil && slices.Equal(metadata.Topics.Names(), topics) && len(metadata.Brokers) == len(ids)
		})
		for _, topic := range topics {
			produceOne(s.t, s.nodes[id], topic)
		}
	}
}

func produceOne(t *testing.T, node *Node, topic string) {
	t.Helper()
	record := &kgo.Record{Topic: topic, Value: []byte("v")}
	if err := node.Client().ProduceSync(t.Context(), record).FirstErr(); err != nil {
		t.Error(err)
	}
}

// TestKafkasStockFilesStartACluster starts three nodes in different orders, with nothing else than the files.
func TestKafkasStockFilesStartACluster(t *testing.T) {
	for name, c := range map[string]struct {
		order  []int
		quorum func(*stock) string
	}{
		"controller.quorum.voters":            {[]int{3, 1, 2}, func(s *stock) string { return s.voters(1, 2, 3) }},
		"controller.quorum.bootstrap.servers": {[]int{2, 3, 1}, (*stock).servers},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStock(t)
			for i, id := range c.order {
				node := s.start(id, c.quorum(s))
				if i < 2 {
					node.AwaitLog(fmt.Sprintf("localhost:%d", s.ports[c.order[2]-1])) // for whom it waits
				}
			}
			s.areOne()
			for _, node := range s.nodes {
				node.Stop()
			}
			for _, id := range slices.Backward(c.order) {
				s.start(id, c.quorum(s))
			}
			for _, node := range s.nodes {
				node.AwaitReady()
			}
		})
	}
}

// TestVotersWhoseListsDifferFormNothing has both lists in the log, and begins once they are the same.
func TestVotersWhoseListsDifferFormNothing(t *testing.T) {
	s := newStock(t)
	s.start(1, s.voters(1, 2, 3))
	s.start(3, s.voters(1, 2, 3))
	second := s.start(2, s.voters(1, 2))
	for _, words := range []string{"[1, 2, 3]", "[1, 2]: give all nodes the same list"} {
		s.nodes[1].AwaitLog(words)
	}
	second.Kill()
	s.start(2, s.voters(1, 2, 3))
	s.areOne()
}

// TestASingleNodeGrowsIntoACluster gives a node that has data the settings of three. It serves alone until the others
// come, and does not start without these settings afterwards.
func TestASingleNodeGrowsIntoACluster(t *testing.T) {
	s := newStock(t)
	s.start(1, s.voters(1)).AwaitReady()
	s.nodes[1].CreateTopic("by-0", 1)
	s.nodes[1].Stop()
	s.start(1, s.voters(1, 2, 3)).AwaitReady()
	produceOne(t, s.nodes[1], "by-0")
	s.start(2, s.voters(1, 2, 3))
	s.start(3, s.voters(1, 2, 3))
	s.areOne("by-0")
	Eventually(t, "all three vote", func(context.Context) bool {
		_, status, _ := strings.Cut(s.nodes[1].CLI("cluster", "status").Output(t), "DIRECTORY")
		return strings.Count(status, "voter") == 2 && strings.Count(status, "leader") == 1
	})
	s.nodes[1].Kill()
	alone := ServeCommand(t, s.dirs[1], Options{Set: []string{"log.dirs=" + filepath.Join(s.dirs[1], "kraft-combined-logs")}})
	result := Command{Path: alone.Path, Args: alone.Args[1:]}.Run(t)
	if last := lastLine(result.Stderr); result.Status != 1 || !strings.Contains(last, "restore controller.quorum.voters") {
		t.Errorf("without the others it ends with status %d and %q", result.Status, last)
	}
	s.start(1, s.voters(1, 2, 3)).AwaitReady()
}

// TestNodesThatBeganAloneStayApart: each of three nodes has a cluster of its own, and then the settings of all three. None
// joins another, none loses what it has, and the log says what is wrong.
func TestNodesThatBeganAloneStayApart(t *testing.T) {
	s := newStock(t)
	for id := 1; id <= 3; id++ {
		s.start(id, s.voters(id)).AwaitReady()
		s.nodes[id].CreateTopic(fmt.Sprint("of-", id), 1)
		s.nodes[id].Stop()
	}
	for id := 1; id <= 3; id++ {
		s.start(id, s.voters(1, 2, 3)).AwaitReady()
	}
	s.nodes[1].AwaitLog("it belongs to cluster")
	for id, node := range s.nodes {
		produceOne(t, node, fmt.Sprint("of-", id))
		if topics, err := kadm.NewClient(node.Client()).ListTopics(t.Context()); err != nil || len(topics) != 1 {
			t.Errorf("node %d has the topics %v, %v", id, topics.Names(), err)
		}
	}
}

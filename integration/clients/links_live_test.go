//go:build integration && long

package clients

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/integration/launch"
	"github.com/firnlog/firn/integration/process"
)

var linkRounds = flag.Int("link-rounds", 1, "how often each side of a link is killed while it copies")

const orderPartitions = 3

func TestLongLinkMovesALiveKafkaWhileBothSidesAreKilled(t *testing.T) {
	m := startRestartableMigration(t)
	cluster := process.ServeCluster(t, 3, append(linkSettings(), "default.replication.factor=3", "min.insync.replicas=2")...)
	m.nodes, m.target = cluster.Nodes, m.side(strings.Join(cluster.Addresses(), ","))
	topics := []string{"orders", "java", "librdkafka"}
	for _, topic := range topics {
		m.source.CreateTopic(topic, orderPartitions)
	}
	producers, processors := m.applications("produce"), m.applications("process")
	all := slices.Concat(producers, processors)
	for _, a := range all {
		a.start(m.source.Kafka)
	}
	groups := m.joinGroups(m.source)
	killNode := func(i int) {
		cluster.Nodes[i%3].Kill()
		m.awaitProgress(all)
		groups.awaitEnd()
		cluster.Start(i % 3)
	}
	m.awaitProgress(all)
	m.link("create", "--from", m.source.Kafka).Output(t)
	for round := range *linkRounds {
		m.link("status", "--wait").Output(t)
		killNode(round)
		m.restartKafkaUnder(processors)
		m.awaitProgress(all)
		cluster.KillAndRestart()
	}

	groups.awaitEnd()
	groups.moveTo(m.target)
	groups.awaitEnd()
	killNode(1)

	for _, a := range producers {
		a.session.End()
	}
	for _, a := range processors {
		a.session.Kill()
	}
	before := m.source.read("orders")
	m.expectOrders(before, producers)
	for _, a := range all {
		a.start(m.target.Kafka)
	}
	m.await("the processors have joined here", func() error {
		described, _ := m.target.admin.DescribeConsumerGroups(t.Context(), "java")
		return differs(len(described["java"].Members), 1)
	})
	m.awaitLogs(bytes.Equal, topics...)
	m.expectOrders(before, producers) // they wait
	m.link("promote").Output(t)
	m.awaitProgress(all)
	m.awaitLogs(bytes.HasPrefix, topics...)
	m.broker.Kill()
	killNode(2)

	orders := m.finish(producers, groups)
	for _, a := range processors {
		m.awaitCommittedEnd(a.client)
		a.session.End()
		m.await(a.client+" has processed each order once", func() error { return differs(m.target.read(a.client), orders) })
	}
	t.Logf("%d orders at Kafka, %d in all", len(slices.Concat(before...)), len(slices.Concat(orders...)))
}

// One proxy stands for a DNS name, and the other for a firewall that closes Kafka to all but the link.
// franz-go's clients do need a restart, as the migration guide says: they never adopt a new topic id.
func TestLongLinkMovesClientsWithoutARestart(t *testing.T) {
	name, firewall := startKafkaProxy(t, nil), startKafkaProxy(t, nil)
	m, listener := startProxiedMigration(t, firewall)
	name.route(listener)
	m.serveTarget()
	m.source.CreateTopic("orders", orderPartitions)
	producers := m.applications("produce")
	for _, a := range producers {
		a.start(name.address)
	}
	groups := m.joinGroups(linkSide{process.Other(t, name.address), m, m.source.admin},
		"java.classic", "java.consumer", "librdkafka.classic", "librdkafka.consumer")
	m.link("create", "--from", m.source.Kafka).Output(t)
	m.awaitProgress(producers)
	groups.awaitEnd()

	name.route("")
	firewall.route("")
	m.link("promote").Output(t)
	m.broker.Kill()
	name.route(m.target.Kafka)
	groups.side = m.target
	m.awaitProgress(producers)
	m.finish(producers, groups)
}

func startRestartableMigration(t *testing.T) *migration {
	members, err := launch.Members(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	return startMigration(t, members[0])
}

func (m *migration) restartKafka() {
	m.broker.Kill()
	m.startKafka()
}

// restartKafkaUnder kills the processors first, usually with open transactions. If Kafka 4.4 is killed while they run,
// it sometimes keeps responding to their groups with UNSTABLE_OFFSET_COMMIT.
func (m *migration) restartKafkaUnder(processors []*application) {
	for _, a := range processors {
		a.session.Kill()
	}
	m.await("Kafka has written all markers", func() error {
		ending, err := m.source.admin.ListTransactions(m.Context(), nil, []string{"PrepareCommit", "PrepareAbort"})
		return errors.Join(err, differs(len(ending), 0))
	})
	m.restartKafka()
	for _, a := range processors {
		a.start(m.source.Kafka)
	}
}

// application is a program that runs until its input ends:
//
//	PROGRAM produce BROKERS CLIENT FIRST   writes CLIENT-N to partition N%3 of orders with idempotence, and prints a
//	                                       line for each acknowledgement. Any error ends it.
//	PROGRAM process BROKERS CLIENT         copies orders to the topic CLIENT exactly once, each batch after an aborted
//	                                       attempt, and prints a line for each commit. After an error it starts again.
type application struct {
	t            *testing.T
	client, verb string
	command      process.Command
	session      *process.Session
	lines        atomic.Int64
}

func (m *migration) applications(verb string) []*application {
	python := process.Program(m, "FIRN_PYTHON", filepath.Join("..", "..", ".cache", "python", "bin", "python"))
	return []*application{
		{t: m.T, client: "java", verb: verb, command: java(m.T, "256m", "Migrating")},
		{t: m.T, client: "librdkafka", verb: verb, command: process.Command{Path: python, Args: []string{"migrating.py"}}},
	}
}

func (a *application) start(brokers string) {
	command := a.command
	command.Args = append(slices.Clone(command.Args), a.verb, brokers, a.client)
	if a.verb == "produce" {
		command.Args = append(command.Args, fmt.Sprint(a.lines.Load()))
	}
	a.session = command.Start(a.t, func(context.Context, []byte) { a.lines.Add(1) })
}

func (m *migration) awaitProgress(applications []*application) {
	m.Helper()
	for _, a := range applications {
		goal := a.lines.Load() + orderPartitions
		process.Eventually(m, a.client+" continues to "+a.verb, func(context.Context) bool { return a.lines.Load() >= goal })
	}
}

// expectOrders checks that the partitions have exactly the acknowledged records, in each producer's order.
func (m *migration) expectOrders(orders [][]string, producers []*application) {
	m.Helper()
	counts := map[string]int{}
	for partition, values := range orders {
		seen := map[string]int{}
		for offset, value := range values {
			client, number, _ := strings.Cut(value, "-")
			if want := strconv.Itoa(seen[client]*orderPartitions + partition); number != want {
				m.Fatalf("orders-%d has %s at offset %d, want number %s", partition, value, offset, want)
			}
			seen[client]++
			counts[client]++
		}
	}
	for _, a := range producers {
		m.await("the records of "+a.client+" are those acknowledged", func() error { return differs(counts[a.client], a.lines.Load()) })
	}
}

// finish stops the producers and the groups, checks their work, and returns the orders.
func (m *migration) finish(producers []*application, groups *movingGroups) [][]string {
	for _, a := range producers {
		a.session.End()
	}
	orders := m.target.read("orders")
	m.expectOrders(orders, producers)
	groups.awaitEnd()
	for name, group := range groups.groups {
		for partition, values := range group.values {
			m.must(differs(values, orders[partition]))
		}
		m.awaitCommittedEnd(name)
	}
	return orders
}

func (m *migration) awaitCommittedEnd(group string) {
	m.await(group+" has committed all orders", func() error {
		return differs(m.target.committed(group), m.target.offsets((*kadm.Client).ListEndOffsets, "orders"))
	})
}

// movingGroups read orders: a group of one member for each client and protocol.
type movingGroups struct {
	m       *migration
	side    linkSide
	records chan heard
	groups  map[string]*movingGroup
}

type movingGroup struct {
	client   string
	protocol protocol
	crew     crew
	values   [orderPartitions][]string
	floor    [orderPartitions]int64 // its last commit at the source
}

// joinGroups starts the named groups, or all.
func (m *migration) joinGroups(side linkSide, names ...string) *movingGroups {
	g := &movingGroups{m: m, side: side, records: make(chan heard, 1<<18), groups: map[string]*movingGroup{}}
	for client, crew := range g.startCrews(side) {
		for _, p := range []protocol{classic, next} {
			name := client + "." + string(p)
			if len(names) > 0 && !slices.Contains(names, name) {
				continue
			}
			g.groups[name] = &movingGroup{client: client, protocol: p, crew: crew}
			crew.join(name, name, "orders", p)
		}
	}
	return g
}

func (g *movingGroups) startCrews(side linkSide) map[string]crew {
	t := g.m.T
	return map[string]crew{
		"franz":      franz{side.Node}.crew(t, g.records),
		"librdkafka": openPython("exchange_confluent.py")(t, side.Node).(grouping).crew(t, g.records),
		"java":       openJava("clients")(t, side.Node).(grouping).crew(t, g.records),
	}
}

// moveTo restarts each group on the other side right after its last commit, where it must continue.
func (g *movingGroups) moveTo(side linkSide) {
	crews := g.startCrews(side)
	for name, group := range g.groups {
		g.m.await(name+" has committed", func() error { return differs(len(g.side.committed(name)), orderPartitions) })
		group.crew.leave(name)
		g.drain()
		for partition, offset := range g.side.committed(name) {
			group.floor[partition], group.values[partition] = offset, group.values[partition][:offset]
		}
		group.crew = crews[group.client]
		group.crew.join(name, name, "orders", group.protocol)
	}
	g.side = side
}

// drain checks the records that members have read. After a kill they may repeat uncommitted ones.
func (g *movingGroups) drain() {
	for len(g.records) > 0 {
		h := <-g.records
		group := g.groups[h.Member]
		values, floor := group.values[h.Partition], group.floor[h.Partition]
		switch end := int64(len(values)); {
		case h.Offset == end:
			group.values[h.Partition] = append(values, h.Value)
		case h.Offset > end || h.Offset < floor || values[h.Offset] != h.Value:
			g.m.Fatalf("read %+v after %d records, with the source's commit at %d", h, end, floor)
		}
	}
}

// awaitEnd waits until every group has read the orders that exist now.
func (g *movingGroups) awaitEnd() {
	g.m.Helper()
	for partition, end := range g.side.offsets((*kadm.Client).ListEndOffsets, "orders") {
		for name, group := range g.groups {
			g.m.await(fmt.Sprint(name, " has read orders-", partition), func() error {
				g.drain()
				return differs(min(int64(len(group.values[partition])), end), end)
			})
		}
	}
}

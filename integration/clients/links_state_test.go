//go:build integration && long

package clients

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/launch"
	"github.com/firnlog/firn/integration/process"
)

// The applications follow the migration guide right after a burst, while the link still copies their changelogs.
func TestLongLinkMovesStreamsAndAShareGroupWithTheirState(t *testing.T) {
	const customers = 60
	m, moved := startMigrationOfThree(t), []string{"classic", "streams"}
	m.serveTarget()
	created, err := m.source.admin.CreateTopics(t.Context(), orderPartitions, 3, nil, "orders", "classic", "streams", "unmoved")
	m.must(err, created.Error())
	java(t, "128m", "org.apache.kafka.tools.ConfigCommand", "--bootstrap-server", m.source.Kafka, "--alter", "--group", "workers",
		"--add-config", "share.auto.offset.reset=earliest").Output(t)

	var mu sync.Mutex
	var accepted []string
	start := func(side linkSide, applications ...string) *process.Session {
		command := java(t, "384m", "MovingState", append([]string{side.Kafka, t.TempDir()}, applications...)...)
		return command.Start(t, func(_ context.Context, line []byte) {
			mu.Lock()
			defer mu.Unlock()
			accepted = append(accepted, strings.TrimSpace(string(line)))
		})
	}
	order := func(side linkSide, round int, outputs ...string) {
		var orders []*kgo.Record
		for i := range int32(customers) {
			orders = append(orders, &kgo.Record{
				Topic: "orders", Partition: i % orderPartitions, Key: fmt.Append(nil, i), Value: fmt.Append(nil, i, "/", round),
			})
		}
		m.must(side.producer(kgo.RecordPartitioner(kgo.ManualPartitioner())).ProduceSync(t.Context(), orders...).FirstErr())
		for _, output := range outputs {
			m.await(output+" has processed the orders", func() error { return differs(len(side.sorted(output)), round*customers) })
		}
		all := side.sorted("orders")
		m.await("the share group has accepted each order once", func() error {
			mu.Lock()
			defer mu.Unlock()
			return differs(slices.Sorted(slices.Values(accepted)), all)
		})
	}

	applications := []string{"classic=classic", "streams=streams", "workers=share"}
	running := start(m.source, applications...)
	order(m.source, 1, moved...)
	m.link("create", "--from", m.source.Kafka, "--rate", "64KB").Output(t) // the wait exceeds default.api.timeout.ms
	m.link("status", "--wait").Output(t)
	for round := 2; round <= 4; round++ {
		order(m.source, round, moved...)
	}
	running.End()
	running = start(m.target, applications...)
	m.awaitStatus("the applications have started, and wait for their changelogs", func(status view.Link) bool {
		return len(slices.DeleteFunc(status.Groups, func(g view.LinkGroup) bool {
			return g.Group == "classic" && g.Active == view.LinkGroupAtSource || !slices.Contains(g.WaitsFor, g.Group+"-orders-changelog")
		})) == len(moved)
	})
	t.Log(m.link("status").Output(t), m.link("check").Output(t))
	m.link("promote", "--timeout", "5m").Output(t)
	order(m.target, 5, moved...)
	running.End()

	running = start(m.source, "unmoved=classic")
	order(m.source, 5, "unmoved")
	running.End()
	for _, name := range moved {
		m.must(differs(m.target.sorted(name), m.source.sorted("unmoved")),
			differs(m.target.sorted(name+"-orders-changelog"), m.source.sorted("unmoved-orders-changelog")))
	}
}

// sorted returns the committed values of a topic, without their padding.
func (s linkSide) sorted(topic string) []string {
	values := slices.Concat(s.read(topic)...)
	for i := range values {
		values[i] = strings.TrimSpace(values[i])
	}
	slices.Sort(values)
	return values
}

func startMigrationOfThree(t *testing.T) *migration {
	m := &migration{T: t}
	members, err := launch.Members(t.Context(), 3)
	m.must(err)
	var starting errgroup.Group
	addresses := make([]string, len(members))
	for i, member := range members {
		kafka := launch.Kafka{
			Lib: process.Program(t, "FIRN_KAFKA_LIB", filepath.Join("..", "..", ".cache", "kafka")),
			Dir: t.TempDir(), CPU: launch.AnyCPU, Member: member,
			Java: []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx384m"},
			Settings: append(linkSettings(), "default.replication.factor=3", "share.coordinator.state.topic.num.partitions=3",
				"log.cleaner.dedupe.buffer.size=4000000", "broker.session.timeout.ms=30000", "group.streams.session.timeout.ms=45000"),
		}
		starting.Go(func() error {
			broker, err := kafka.Start(t.Context())
			if broker != nil {
				t.Cleanup(broker.Kill)
				addresses[i] = broker.Address
			}
			return err
		})
	}
	m.must(starting.Wait())
	m.source = m.side(strings.Join(addresses, ","))
	return m
}

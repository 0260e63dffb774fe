//go:build integration

package clients

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/process"
)

// TestKafkasToolsElectLeaders has a topic on three nodes and one on two. The second loses its last replica in sync, and
// an unclean election gives up the record that only this one had. Then both go back to their preferred leader.
//
//suite:release
func TestKafkasToolsElectLeaders(t *testing.T) {
	t.Parallel()
	const topics, election, underReplicated = "kafka-topics", "kafka-leader-election", "--describe --under-replicated-partitions"
	cluster := process.ServeCluster(t, 3, "auto.leader.rebalance.enable=false")
	stays := cluster.Nodes[2]
	run := func(commands ...toolCommand) { expectTools(t, strings.NewReplacer("BROKERS", stays.Kafka), commands) }
	await := func(topic string, leader int32, inSync int, running ...int) { // a tool asks any of those that run
		t.Helper()
		for _, id := range running {
			cluster.Nodes[id-1].AwaitPartitions(fmt.Sprintf("%s has the leader %d and %d in sync", topic, leader, inSync),
				func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == leader && len(p.ISR) == inSync }, topic)
		}
	}
	write := func(value string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := stays.Client().ProduceSync(ctx, &kgo.Record{Topic: "two", Value: []byte(value)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	described := func(topic, leader, replicas, inSync, eligible string) string {
		return fmt.Sprintf(`\tTopic: %s\tPartition: 0\tLeader: %s\tReplicas: %s\tIsr: %s\tElr: %s\tLastKnownElr: \n`,
			topic, leader, replicas, inSync, eligible)
	}
	run(
		toolCommand{tool: topics, command: "--create --replica-assignment 1:3:2", more: "--topic three --config min.insync.replicas=3",
			wants: `^Created`},
		toolCommand{tool: topics, command: "--create --replica-assignment 1:2", more: "--topic two", wants: `^Created`},
	)
	await("two", 1, 2, 1, 2, 3)
	write("copied")

	cluster.Nodes[1].Stop()
	await("two", 1, 1, 1, 3)
	write("given up")
	cluster.Nodes[0].Kill()
	cluster.Start(1)
	await("two", -1, 1, 2, 3) // the last one stays in the ISR
	await("three", 3, 2, 2, 3)
	run(
		toolCommand{tool: topics, command: underReplicated, more: "--topic three",
			wants: `^` + described("three", "3", "1,3,2", "(2,3|3,2)", "1") + `$`},
		toolCommand{tool: topics, command: "--describe --unavailable-partitions",
			wants: `^` + described("two", "none", "1,2", "1", "") + `$`},
		toolCommand{tool: election, command: "--election-type preferred", more: "--topic three --partition 0",
			wants: `PreferredLeaderNotAvailableException`, lacks: "(it does not run)"},
		toolCommand{tool: election, command: "--election-type unclean --all-topic-partitions",
			wants: `^Successfully completed leader election \(UNCLEAN\) for partitions two-0\n$`},
	)
	await("two", 2, 1, 2, 3)
	write("later")

	cluster.Start(0)
	await("two", 2, 2, 1, 2, 3)
	await("three", 3, 3, 1, 2, 3)
	run(
		toolCommand{tool: topics, command: underReplicated, wants: `^$`},
		toolCommand{tool: election, command: "--election-type preferred", more: "--topic three --partition 0",
			wants: `^Successfully completed leader election \(PREFERRED\) for partitions three-0\n$`},
		toolCommand{tool: election, command: "--election-type preferred --all-topic-partitions",
			wants: `^Successfully completed leader election \(PREFERRED\) for partitions two-0\n$`},
	)
	await("two", 1, 2, 1, 2, 3)
	await("three", 1, 3, 1, 2, 3)
	run(toolCommand{tool: "kafka-console-consumer", command: "--partition 0 --offset earliest",
		more: "--topic two --max-messages 2", wants: `^copied\nlater\n`})
}

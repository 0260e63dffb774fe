//go:build integration

package clients

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/process"
)

// TestKafkasToolsMovePartitions takes a partition off the first of three nodes by the plan that the tool proposes. Under a
// throttle that would take minutes: the move is cancelled, begun again and let go. Then the broker is forgotten.
//
//suite:release
func TestKafkasToolsMovePartitions(t *testing.T) {
	t.Parallel()
	const reassign, configs, planned = "kafka-reassign-partitions", "kafka-configs", "--reassignment-json-file FILES/plan.json"
	cluster := process.ServeCluster(t, 3, "replica.fetch.max.bytes=1000", "replica.fetch.response.max.bytes=1000")
	stays, files := cluster.Nodes[2], toolFiles(t)
	run := func(commands ...toolCommand) []toolResult {
		return expectTools(t, strings.NewReplacer("BROKERS", stays.Kafka, "FILES", files), commands)
	}
	proposed := run(
		toolCommand{tool: "kafka-topics", command: "--create --replica-assignment 1", more: "--topic flights", wants: `^Created`},
		toolCommand{tool: reassign, command: "--generate", more: "--topics-to-move-json-file FILES/topics.json --broker-list 2",
			wants: `(?s)^Current .*"replicas":\[1\].*\nProposed .*"replicas":\[2\]`},
	)[1].Stdout
	_, plan, _ := strings.Cut(proposed, "Proposed partition reassignment configuration\n")
	if err := os.WriteFile(filepath.Join(files, "plan.json"), []byte(plan), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	client := stays.Client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
	for i := range 20 {
		record := &kgo.Record{Topic: "flights", Key: []byte{'a' + byte(i)}, Value: make([]byte, 1000)}
		if err := client.ProduceSync(ctx, record).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}

	const started = `\nSuccessfully started partition reassignment for flights-0\n$`
	run(
		toolCommand{tool: reassign, command: "--execute --throttle 50", more: planned, wants: `set to 50 B/s` + started},
		toolCommand{tool: configs, command: "--describe --topic flights",
			wants: `follower\.replication\.throttled\.replicas=0:2 (?s:.*)leader\.replication\.throttled\.replicas=0:1 `},
		toolCommand{tool: reassign, command: "--list",
			wants: `^Current partition reassignments:\nflights-0: replicas: 2,1\. adding: 2\. removing: 1\.\n$`},
		toolCommand{tool: reassign, command: "--verify", more: planned, wants: `flights-0 is still in progress\.\n`},
		toolCommand{tool: reassign, command: "--cancel --preserve-throttles", more: planned,
			wants: `^Successfully cancelled partition reassignment for: flights-0\n`},
		toolCommand{tool: reassign, command: "--list", wants: `^No partition reassignments found\.\n$`},
		toolCommand{tool: reassign, command: "--execute --disallow-replication-factor-change", more: planned, wants: started},
		toolCommand{tool: reassign, command: "--execute --additional --throttle 100000000", more: planned, wants: started},
	)
	for _, node := range cluster.Nodes {
		node.AwaitPartitions("the partition has moved", func(p kmsg.MetadataResponseTopicPartition) bool {
			return slices.Equal(p.Replicas, []int32{2})
		}, "flights")
	}
	run(toolCommand{tool: reassign, command: "--verify", more: planned,
		wants: `flights-0 is completed\.\n\nClearing broker-level throttles on brokers .*\nClearing topic-level throttles on topic flights\n$`})
	cluster.Nodes[0].Stop()
	run(
		toolCommand{tool: "kafka-cluster", command: "unregister --id 1", more: toOneBroker, wants: `^Broker 1 is no longer registered\.\n$`},
		toolCommand{tool: "kafka-get-offsets", command: "--topic flights", wants: `^flights:0:20\n$`},
	)
}

//go:build integration

package clients

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/process"
)

// Three Java consumers share one partition. One of them, then the leader, then all nodes are killed.
func TestJavaShareConsumersSurviveKills(t *testing.T) {
	t.Parallel()
	const round = 300
	cluster := process.ServeCluster(t, 3, "offsets.topic.num.partitions=1")
	cluster.Nodes[0].CLI("topic", "create", "jobs", "--replica-assignment", "3:1:2").Output(t)
	cluster.Nodes[0].CLI("group", "seek", "workers", "jobs", "--share", "--to", "start", "--execute").Output(t)

	var mu sync.Mutex // guards both maps
	deliveries, confirmed := map[int]int{}, map[int]bool{}
	start := func(members, mode string) *process.Session {
		brokers := cluster.Nodes[0].Kafka + "," + cluster.Nodes[1].Kafka
		return java(t, "256m", "ShareWorkers", brokers, members, mode).Start(t, func(_ context.Context, line []byte) {
			var event string
			var offset, count int
			mu.Lock()
			defer mu.Unlock()
			if _, err := fmt.Sscan(string(line), &event, &offset, &count); err != nil || confirmed[offset] {
				t.Errorf("%q is malformed (%v), or follows the record's confirmation", line, err)
			}
			deliveries[offset], confirmed[offset] = max(deliveries[offset], count), event == "confirmed"
		})
	}
	received := func(want int) {
		t.Helper()
		process.Eventually(t, fmt.Sprintf("%d records are received", want), func(context.Context) bool {
			mu.Lock()
			defer mu.Unlock()
			return len(deliveries) >= want
		})
	}
	finished := func(want int) {
		t.Helper()
		received(want)
		admin := kadm.NewClient(cluster.Nodes[0].Client())
		process.Eventually(t, fmt.Sprintf("%d records are finished", want), func(ctx context.Context) bool {
			groups, _ := admin.DescribeShareGroupOffsets(ctx, "workers")
			return groups["workers"].Offsets["jobs"][0].StartOffset == int64(want)
		})
	}
	produce := func() {
		command := cluster.Nodes[0].CLI("produce", "jobs")
		command.Stdin = strings.Repeat("job\n", round)
		command.Output(t)
	}

	produce()
	holder := start("1", "hold")
	received(1)
	workers := start("2", "accept")
	received(round)
	holder.Kill()
	finished(round)

	produce()
	received(round + 50)
	cluster.Nodes[2].Kill()
	finished(2 * round)
	cluster.Start(2)
	cluster.Nodes[0].AwaitPartitions("all replicas are in sync",
		func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) == 3 }, "jobs", "__consumer_offsets")

	produce()
	received(2*round + 50)
	cluster.KillAndRestart()
	finished(3 * round)
	workers.Kill()
	mu.Lock()
	defer mu.Unlock()
	if deliveries[0] != 2 || !confirmed[0] {
		t.Errorf("the killed consumer's record had %d deliveries, confirmed: %v", deliveries[0], confirmed[0])
	}
}

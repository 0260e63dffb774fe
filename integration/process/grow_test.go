//go:build integration

package process

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// growing is a cluster of three with a topic "stock" of four partitions and so many bytes, and a topic "beside".
func growing(t testing.TB, bytes int, set ...string) *Cluster {
	t.Helper()
	c := ServeCluster(t, 3, append(set, "min.insync.replicas=2", "replication.quota.window.num=2")...)
	node := c.Nodes[0]
	node.createReplicated("stock", 4, 3)
	node.createReplicated("beside", 4, 3)
	client := node.Client(kgo.DefaultProduceTopic("stock"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(64<<10))
	value := make([]byte, 16<<10)
	for range bytes >> 20 {
		var records []*kgo.Record
		for i := range int32(64) {
			records = append(records, &kgo.Record{Partition: i % 4, Value: value})
		}
		if err := client.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// moved is what the JSON of firn reassign says.
type moved struct {
	Bytes   int64
	Seconds float64
}

func reassign(t testing.TB, node *Node, args ...string) (report moved) {
	t.Helper()
	out := node.CLI(append([]string{"reassign", "-f", "json"}, args...)...).Output(t)
	if err := json.Unmarshal([]byte(out), &report); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return report
}

func TestABrokerJoinsUnderLoadAndIsDrainedAndRemoved(t *testing.T) {
	t.Parallel()
	const stock, rate = 16 << 20, 2 << 20
	set := []string{"replica.fetch.max.bytes=65536"}
	c := growing(t, stock, set...)
	node := c.Nodes[0]
	node.createReplicated("live", 1, 3)
	load := newLoader(t, node, "live")
	load.start(func(i int) int { return i }, 20*time.Millisecond)
	disks := []string{t.TempDir(), t.TempDir()}
	set = append(set, "replication.quota.window.num=2", "log.dirs="+strings.Join(disks, ","))
	fourth := Serve(t, Options{Dir: t.TempDir(), Set: append(c.Follower(), set...)})
	load.waitFor(load.acked.Load() + 50)

	share := reassign(t, node, "execute", "stock", "--throttle", fmt.Sprint(rate))
	// The throttle allows a burst of a second or two, and a last fetch.
	if least := float64(share.Bytes)/rate - 2.5; share.Bytes < stock*3/4 || share.Seconds < least {
		t.Errorf("%d bytes were moved in %.1f s, and the throttle allows that in %.1f s", share.Bytes, share.Seconds, least)
	}
	for _, disk := range disks { // the partition under load goes there, and from disk to disk
		execute := node.CLI("reassign", "execute", "--file", "-")
		execute.Stdin = fmt.Sprintf(`{"partitions":[{"topic":"live","partition":0,"replicas":[4,1,2],`+
			`"log_dirs":[%q,"any","any"]}]}`, disk)
		execute.Output(t)
		if _, err := os.Stat(filepath.Join(disk, "live-0")); err != nil {
			t.Fatal(err)
		}
	}
	node.AwaitPartitions("the new broker leads", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == 4 }, "live")
	load.waitFor(load.acked.Load() + 50)

	// A drain is killed, and leaves its throttle to whoever comes next.
	killed := node.CLI("broker", "drain", "4", "--throttle", "64k").Start(t, func(context.Context, []byte) {})
	Eventually(t, "the drain has begun", func(context.Context) bool {
		return strings.Contains(node.CLI("reassign", "status").Output(t), " copied")
	})
	killed.Kill()
	if out := node.CLI("broker", "drain", "4").Output(t); !strings.Contains(out, "Broker 4 is empty") {
		t.Fatal(out)
	}
	expectNoThrottle(t, node)
	fourth.Stop()
	node.CLI("broker", "unregister", "4").Output(t)
	if out := node.CLI("broker", "list").Output(t); strings.Count(out, "serving") != 3 || strings.Contains(out, "down") {
		t.Error(out)
	}

	load.waitFor(load.acked.Load() + 50)
	load.finish()
	expectAll(t, node, load)
	node.AwaitPartitions("all is on the first three", func(p kmsg.MetadataResponseTopicPartition) bool {
		return len(p.ISR) == 3 && len(p.Replicas) == 3 && !slices.Contains(p.Replicas, 4)
	}, "stock", "live")
	w := &work{t: t, cluster: c}
	for partition := range 4 {
		w.expectSameReplicas("stock", partition, func(a, b []byte) bool { return len(a) > stock/4 && slices.Equal(a, b) })
	}
}

func expectNoThrottle(t *testing.T, node *Node) {
	t.Helper()
	admin := kadm.NewClient(node.Client())
	Eventually(t, "the throttle is taken away", func(ctx context.Context) bool {
		cluster, clusterErr := admin.DescribeBrokerConfigs(ctx)
		topics, topicsErr := admin.DescribeTopicConfigs(ctx, "stock", "live")
		return clusterErr == nil && topicsErr == nil && !slices.ContainsFunc(append(cluster, topics...), func(r kadm.ResourceConfig) bool {
			return slices.ContainsFunc(r.Configs, func(c kadm.Config) bool {
				return c.MaybeValue() != "" && (strings.Contains(c.Key, "throttled") || c.Key == "firn.reassign.note")
			})
		})
	})
}

// BenchmarkProducersWhileABrokerJoinsAndLeaves measures the 99th percentile of a steady producer's latency while a fourth
// broker gets its share of 1 GiB and is drained again, at the default throttle, as a multiple of that before.
func BenchmarkProducersWhileABrokerJoinsAndLeaves(b *testing.B) {
	stock, before := 1<<30, 20*time.Second
	if testing.Short() {
		stock, before = 8<<20, time.Second
	}
	c := growing(b, stock)
	node := c.Nodes[0]
	Serve(b, Options{Dir: b.TempDir(), Set: append(c.Follower(), "replication.quota.window.num=2")})
	p99 := func(body func()) float64 {
		latencies := node.steady(2*time.Millisecond, body)
		slices.Sort(latencies)
		return latencies[len(latencies)*99/100].Seconds() * 1000
	}
	wait := func() { <-time.After(before) }
	p99(wait) // the disks write the stock meanwhile
	for b.Loop() {
		calm := p99(wait)
		moving := p99(func() {
			reassign(b, node, "execute")
			node.CLI("broker", "drain", "4").Output(b)
		})
		node.CLI("broker", "drain", "4", "--undo").Output(b)
		b.ReportMetric(calm, "p99-ms-before")
		b.ReportMetric(moving, "p99-ms-meanwhile")
		b.ReportMetric(moving/calm, "ratio")
	}
}

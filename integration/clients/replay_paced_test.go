//go:build integration && long

package clients

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/process"
)

// windowJob is the Kafka Streams job WindowCount on one topic.
type windowJob struct {
	t       *testing.T
	cluster *process.Cluster
	admin   *kadm.Client
	topic   string
	folder  string
	running *process.Session
}

func (j *windowJob) brokers() string { return strings.Join(j.cluster.Addresses(), ",") }

func newWindowJob(t *testing.T, cluster *process.Cluster, topic string, partitions int32) *windowJob {
	j := &windowJob{t: t, cluster: cluster, topic: topic, folder: t.TempDir()}
	j.admin = kadm.NewClient(cluster.Nodes[0].Client())
	for _, name := range []string{topic, topic + "-counts"} {
		j.firn("topic", "create", name, "-p", fmt.Sprint(partitions), "-r", "3", "-c", "retention.ms=-1").Output(t)
	}
	return j
}

func (j *windowJob) firn(args ...string) process.Command {
	return process.Command{Path: process.Firn(j.t), Args: append(args, "-b", j.brokers())}
}

func (j *windowJob) start() {
	j.running = java(j.t, "512m", "WindowCount", j.brokers(), j.topic, j.folder).Start(j.t, func(context.Context, []byte) {})
}

// await allows for a failover, and for the restart of the job.
func (j *windowJob) await(what string, holds func() bool) {
	j.t.Helper()
	for deadline := time.Now().Add(3 * time.Minute); !holds(); <-time.After(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			j.t.Fatalf("%s: timed out waiting for %s", j.topic, what)
		}
	}
}

// offsets returns the sum of the job's committed offsets in a topic, and the sum of the topic's end offsets.
func (j *windowJob) offsets(topic string) (committed, ends int64) {
	fetched, err := j.admin.FetchOffsets(j.t.Context(), j.topic+"-job")
	listed, listErr := j.admin.ListEndOffsets(j.t.Context(), topic)
	if err != nil || listErr != nil || listed.Error() != nil {
		return 0, -1
	}
	listed.Each(func(end kadm.ListedOffset) {
		committed, ends = committed+max(fetched[topic][end.Partition].At, 0), ends+end.Offset
	})
	return committed, ends
}

// counts returns the final count of each value and window. It first writes one more event to each partition, after
// which the job commits beyond all transaction markers, and waits until the job has counted those.
func (j *windowJob) counts(afterMs int64) map[string]int {
	ends, err := j.admin.ListEndOffsets(j.t.Context(), j.topic)
	if err != nil {
		j.t.Fatal(err)
	}
	producer := j.cluster.Nodes[0].Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	var last []*kgo.Record
	for partition := range ends[j.topic] {
		for n := range 50 { // enough values to reach every partition after the re-keying
			last = append(last, &kgo.Record{
				Topic: j.topic, Partition: partition, Value: fmt.Append(nil, "end", n), Timestamp: time.UnixMilli(afterMs),
			})
		}
	}
	if err := producer.ProduceSync(j.t.Context(), last...).FirstErr(); err != nil {
		j.t.Fatal(err)
	}
	var counts map[string]int
	j.await("the last counts", func() bool {
		counts = map[string]int{}
		read := j.firn("consume", j.topic+"-counts", "--isolation", "read_committed", "-f", `%k %v\n`).Output(j.t)
		for line := range strings.Lines(read) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
			counts[key], _ = strconv.Atoi(value)
		}
		all := total(counts)
		maps.DeleteFunc(counts, func(key string, _ int) bool { return strings.HasPrefix(key, "end") })
		return all-total(counts) == len(last)
	})
	j.running.End()
	return counts
}

func total(counts map[string]int) (sum int) {
	for _, count := range counts {
		sum += count
	}
	return sum
}

func TestLongReplayGivesAWindowedJobTheCountsOfTheLiveEvents(t *testing.T) {
	const partitions, count, stepMs, firstMs = 12, 60_000, 360, 1_700_000_000_000 // six hours
	const afterMs = firstMs + count*stepMs
	cluster := process.ServeCluster(t, 3, "default.replication.factor=3")
	random := rand.New(rand.NewPCG(1, 2))
	var events []*kgo.Record
	for n := range int64(count) {
		events = append(events, &kgo.Record{
			Topic: "live", Key: fmt.Append(nil, "customer", random.IntN(1+random.IntN(1000))),
			Value: fmt.Append(nil, "product", random.IntN(20)), Timestamp: time.UnixMilli(firstMs + n*stepMs - random.Int64N(20_000)),
		})
	}
	live, producer := newWindowJob(t, cluster, "live", partitions), cluster.Nodes[0].Client()
	live.start()
	for some := range slices.Chunk(events, 1000) { // live means that the job keeps up
		if err := producer.ProduceSync(t.Context(), some...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		live.await("the job", func() bool { committed, ends := live.offsets("live"); return committed == ends })
	}
	want := live.counts(afterMs)
	if total(want) != count {
		t.Fatalf("the job has counted %d of %d live events", total(want), count)
	}
	replay := func(j *windowJob, flags ...string) process.Command {
		return j.firn(append([]string{"replay", "live", "--to", j.topic, "--filter-value", "^product"}, flags...)...)
	}

	unpaced := newWindowJob(t, cluster, "unpaced", partitions)
	replay(unpaced).Output(t)
	unpaced.start()
	if dropped := count - total(unpaced.counts(afterMs)); dropped == 0 {
		t.Error("the job drops nothing of an unpaced replay, so the test proves nothing")
	} else {
		t.Logf("unpaced, the job drops %d of %d events", dropped, count)
	}

	paced := newWindowJob(t, cluster, "paced", 5)
	command, ended := replay(paced, "--repartition", "--pace-group", "paced-job", "--lead", "5m"), make(chan string, 1)
	hear := func(_ context.Context, line []byte) { ended <- string(line) }
	reach := func(offsets int64) {
		paced.await(fmt.Sprint(offsets, " offsets"), func() bool { _, ends := paced.offsets("paced"); return ends >= offsets })
	}
	replaying := command.Start(t, hear)
	paced.start()
	reach(count / 6)
	replaying.Kill()
	command.Start(t, hear)
	reach(2 * count / 6)
	paced.running.Kill()
	paced.start()
	for i, node := range cluster.Nodes {
		reach(int64(3+i) * count / 6)
		node.Kill()
		cluster.Start(i)
	}
	paced.await("the end of the replay", func() bool { return len(ended) > 0 })
	t.Log(<-ended)
	if got := paced.counts(afterMs); !maps.Equal(got, want) {
		t.Errorf("the job has counted %d of %d replayed events, or in other windows", total(got), count)
	}
}

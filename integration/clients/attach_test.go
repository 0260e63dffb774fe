//go:build integration

package clients

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/process"
)

var replicaRounds = flag.Int("replica-rounds", 1, "how often a read replica is killed, and its source killed and restored")

// The topics of the source, by what happens to their objects.
const (
	mergedTopic, compactedTopic, expiringTopic = "merged", "compacted", "expiring"
	attachedPartitions                         = 3
)

var attachedTopics = []string{mergedTopic, compactedTopic, expiringTopic}

// Three nodes with read-only credentials serve the groups. A fourth attaches the bucket with its owner's credentials.
// The source deletes replaced objects after a second, so they disappear under the readers.
//
//suite:release
func TestGroupsReplayThroughReadReplicas(t *testing.T) {
	t.Parallel()
	s3 := process.ServeS3(t, "history")
	source := startAttachedSource(t, s3)
	source.write()

	var reads atomic.Int64
	var loseNext atomic.Bool
	proxy := process.ProxyS3(t, s3)
	proxy.Set(func(r *http.Request) process.Fault {
		reads.Add(1)
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			t.Errorf("a replica has sent %s %s", r.Method, r.URL)
		}
		if strings.HasSuffix(r.URL.Path, ".seg") && loseNext.Swap(false) {
			return process.NoSuchKey()
		}
		return process.Fault{}
	})
	url := proxy.URL("s3", "history", "firn") + "&path_style=true"
	replicas := process.ServeReadReplicas(t, 3, url, s3.AddReader(), append(eagerUpkeep(), "offsets.topic.num.partitions=3",
		"group.initial.rebalance.delay.ms=0", "broker.session.timeout.ms=4000", "broker.heartbeat.interval.ms=500")...)
	owner := process.Serve(t, process.Options{
		Env: s3.OwnerEnvironment(), Set: append(eagerUpkeep(), "firn.attach.allowed.endpoints="+proxy.Endpoint),
	})
	var attached view.Attachment
	if err := json.Unmarshal([]byte(owner.CLI("tier", "attach", url, "-f", "json").Output(t)), &attached); err != nil {
		t.Fatal(err)
	}
	source.awaitFollowers(replicas.Nodes...)

	groups := newReplayingGroups(t, source, replicas)
	groups.join("first", classic)
	for round := range *replicaRounds {
		groups.awaitRecords()
		groups.awaitCommits()
		source.write()
		groups.join(fmt.Sprint("round", round), []protocol{next, ranges}[round%2])
		victim := round % len(replicas.Nodes)
		replicas.Nodes[victim].Kill()
		source.node.Kill()
		source.start(source.node.Dir)
		source.write()
		source.awaitUpkeep()
		groups.awaitRecords()
		replicas.Start(victim)
		source.restore()
		source.write()
	}
	source.awaitFollowers(append(replicas.Nodes, owner)...)
	want := source.node.CLI("consume", mergedTopic, "-p", "0").Output(t)
	source.node.Kill()
	groups.awaitRecords()

	for _, how := range [][]string{nil, {"--from-bucket"}} {
		loseNext.Store(true)
		consume := owner.CLI(append([]string{"consume", mergedTopic, "-p", "0"}, how...)...)
		consume.Env = s3.OwnerEnvironment()
		if want == "" || consume.Output(t) != want {
			t.Errorf("firn consume %s prints other records than at the source", how)
		}
	}
	if loseNext.Load() {
		t.Error("--from-bucket has read no segment")
	}
	owner.CLI("tier", "detach", attached.Cluster).Output(t)
	owner.CLI("tier", "gc", "--now").Output(t)
	owner.Stop()
	t.Logf("%d groups, %d records, %d requests of replicas", len(groups.read), len(source.written), reads.Load())
	if reads.Load() == 0 {
		t.Error("the replicas have bypassed the proxy")
	}
}

// eagerUpkeep makes everything that writes to a bucket or deletes from it run often.
func eagerUpkeep() []string {
	return []string{
		"log.retention.check.interval.ms=500", "remote.log.manager.task.interval.ms=500", "log.cleaner.backoff.ms=500",
		"firn.tier.checkpoint.interval.ms=1000", "firn.tier.gc.grace.ms=1000", "firn.tier.roll.ms=1000", "firn.tier.undo.ms=0",
		"firn.attach.poll.ms=1000", "firn.backup.interval.ms=0", // uploads do not wait
	}
}

type recordAt struct {
	topic     string
	partition int32
	offset    int64
}

// attachedSource is the cluster that owns the bucket.
type attachedSource struct {
	t        *testing.T
	s3       *process.S3
	node     *process.Node
	written  map[recordAt]string // the values of all committed records
	required map[string]recordAt // the latest record of each key, which neither compaction nor retention removes
}

func startAttachedSource(t *testing.T, s3 *process.S3) *attachedSource {
	s := &attachedSource{t: t, s3: s3, written: map[recordAt]string{}, required: map[string]recordAt{}}
	s.start(t.TempDir())
	s.node.CreateTopic(mergedTopic, attachedPartitions, "segment.ms=1", "retention.ms=-1")
	s.node.CreateTopic(compactedTopic, attachedPartitions, "remote.storage.enable=true", "cleanup.policy=compact",
		"min.cleanable.dirty.ratio=0.01")
	s.node.CreateTopic(expiringTopic, attachedPartitions, "retention.bytes=4000")
	return s
}

func (s *attachedSource) start(dir string) {
	s.node = process.Serve(s.t, process.Options{Dir: dir, Env: s.s3.Environment(), Set: append(eagerUpkeep(),
		"firn.object.store="+s.s3.URL("history", "firn"), "transaction.state.log.num.partitions=1")})
}

func (s *attachedSource) restore() {
	s.node.Kill()
	dir := s.t.TempDir()
	process.Command{
		Path: process.Firn(s.t), Env: s.s3.Environment(),
		Args: []string{"restore", "--data-dir", dir, "--store", s.s3.URL("history", "firn")},
	}.Output(s.t)
	s.start(dir)
}

// write runs transactions over all partitions, aborts every third, and waits until all is uploaded.
func (s *attachedSource) write() {
	ctx := s.t.Context()
	client := s.node.Client(kgo.TransactionalID(fmt.Sprint("writer", len(s.written))),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	for transaction := range 9 {
		var records []*kgo.Record
		for i := range 60 {
			value, partition := fmt.Sprintf("%d-%d-%d", len(s.written), transaction, i), int32(i%attachedPartitions)
			for topic, key := range map[string]any{mergedTopic: value, compactedTopic: i, expiringTopic: partition} {
				records = append(records, &kgo.Record{Topic: topic, Partition: partition, Key: fmt.Append(nil, topic, key), Value: []byte(value)})
			}
		}
		commit := transaction%3 != 1
		err := client.BeginTransaction()
		if err == nil {
			err = client.ProduceSync(ctx, records...).FirstErr()
		}
		if err == nil {
			err = client.EndTransaction(ctx, kgo.TransactionEndTry(commit))
		}
		if err != nil {
			s.t.Fatal(err)
		}
		for _, r := range records {
			if at := (recordAt{r.Topic, r.Partition, r.Offset}); commit {
				s.written[at], s.required[string(r.Key)] = string(r.Value), at
			}
		}
	}
	process.Eventually(s.t, "everything is uploaded", func(context.Context) bool {
		return !slices.ContainsFunc(s.tiered(s.node), func(p view.TierPartition) bool { return p.End != p.LogEnd })
	})
}

func (s *attachedSource) tiered(node *process.Node) []view.TierPartition {
	var status view.TierStatus
	if _, body := node.Get(view.PathTier); json.Unmarshal([]byte(body), &status) != nil {
		s.t.Fatalf("tier status: %s", body)
	}
	return status.Partitions
}

// awaitUpkeep waits until the source has merged, compacted, expired and deleted objects.
func (s *attachedSource) awaitUpkeep() {
	for _, counter := range []string{"firn_tier_merges_total", "firn_tier_gc_deleted_objects_total"} {
		positive := regexp.MustCompile(`(?m)^` + counter + `(\{.*\})? [1-9]`)
		process.Eventually(s.t, counter+" is positive", func(context.Context) bool {
			s.node.CLI("tier", "gc", "--now").Output(s.t)
			_, metrics := s.node.Get("/metrics")
			return positive.MatchString(metrics)
		})
	}
	process.Eventually(s.t, "records have expired and are compacted", func(context.Context) bool {
		return !slices.ContainsFunc(s.tiered(s.node), func(p view.TierPartition) bool {
			const halfARecord = 15
			return p.Topic == expiringTopic && p.Start == 0 || p.Topic == compactedTopic && p.PlainBytes > halfARecord*p.End
		})
	})
}

// awaitFollowers waits until replicas have the same remote segments as the source.
func (s *attachedSource) awaitFollowers(replicas ...*process.Node) {
	for _, replica := range replicas {
		process.Eventually(s.t, "the replica has the source's segments", func(context.Context) bool {
			return slices.EqualFunc(s.tiered(s.node), s.tiered(replica), func(a, b view.TierPartition) bool {
				return a.TopicID == b.TopicID && a.Start == b.Start && a.End == b.End && a.Bytes == b.Bytes && b.HighWatermark == a.End
			})
		})
	}
}

// replayingGroups are groups of one member each, which has the name of its group: TOPIC.CLIENT.GENERATION.
type replayingGroups struct {
	t       *testing.T
	source  *attachedSource
	admin   *kadm.Client
	crews   map[string]crew
	records chan heard
	read    map[string]map[recordAt]bool
	commits map[string]kadm.OffsetResponses
}

func newReplayingGroups(t *testing.T, source *attachedSource, replicas *process.Cluster) *replayingGroups {
	records, all := make(chan heard, 1<<18), process.Other(t, strings.Join(replicas.Addresses(), ","))
	return &replayingGroups{
		t: t, source: source, records: records, read: map[string]map[recordAt]bool{}, commits: map[string]kadm.OffsetResponses{},
		admin: kadm.NewClient(all.Client()),
		crews: map[string]crew{
			"franz":      franz{all}.crew(t, records),
			"librdkafka": openPython("exchange_confluent.py")(t, all).(grouping).crew(t, records),
			"java":       openJava("clients")(t, all).(grouping).crew(t, records),
		},
	}
}

// join starts a group for each client and topic.
func (g *replayingGroups) join(generation string, p protocol) {
	for client, crew := range g.crews {
		for _, topic := range attachedTopics {
			group := topic + "." + client + "." + generation
			g.read[group] = map[recordAt]bool{}
			crew.join(group, group, topic, p)
		}
	}
}

// awaitRecords waits until every group has read all required records of its topic.
func (g *replayingGroups) awaitRecords() {
	g.t.Helper()
	late := time.After(3 * time.Minute)
	for _, group := range slices.Sorted(maps.Keys(g.read)) {
		for _, at := range g.source.required {
			for strings.HasPrefix(group, at.topic) && !g.read[group][at] {
				select {
				case h := <-g.records:
					g.check(h)
				case <-late:
					g.t.Fatalf("%s has read %d records, but not %v", group, len(g.read[group]), at)
				}
			}
		}
	}
}

func (g *replayingGroups) check(h heard) {
	topic, _, _ := strings.Cut(h.Member, ".")
	at := recordAt{topic, h.Partition, h.Offset}
	if want := g.source.written[at]; h.Value != want {
		g.t.Fatalf("%s has read %q at %v, where %q is committed", h.Member, h.Value, at, want)
	}
	if commit, found := g.commits[h.Member].Lookup(topic, h.Partition); found && h.Offset < commit.At {
		g.t.Fatalf("%s has gone back to %v from its commit at %d", h.Member, at, commit.At)
	}
	g.read[h.Member][at] = true
}

// awaitCommits records an offset for each group and partition, below which it must never read again.
func (g *replayingGroups) awaitCommits() {
	commits := map[string]kadm.OffsetResponses{}
	for group := range g.read {
		process.Eventually(g.t, group+" has committed", func(ctx context.Context) bool {
			fetched, err := g.admin.FetchOffsets(ctx, group)
			fetched.KeepFunc(func(commit kadm.OffsetResponse) bool { return commit.At > 0 })
			commits[group] = fetched
			return err == nil && len(fetched.Sorted()) == attachedPartitions
		})
	}
	for len(g.records) > 0 {
		g.check(<-g.records)
	}
	g.commits = commits
}

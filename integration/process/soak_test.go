//go:build integration && long

package process

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	soakFor      = flag.Duration("soak-for", time.Hour, "how long the soak test injects faults")
	soakInterval = flag.Duration("soak-interval", time.Minute, "the time between two faults of the soak test")
	soakSeed     = flag.Uint64("soak-seed", 0, "the seed for the order, victims and lengths of the faults; 0 picks one")
)

// soak is three secured nodes on an S3 server, a read replica of them, and a single node that they copy by a link.
type soak struct {
	*work
	s3      *S3
	bucket  *FaultProxy // between the cluster and s3
	store   string      // the bucket's URL without the proxy
	replica *Node
	source  *Node
	admin   *kadm.Client
	random  *rand.Rand

	// These addresses stay the same, so goroutines use them instead of the nodes, which faults replace.
	brokers, consoles, registries []string

	loads      map[string]*loader // by topic
	readers    []*soakReader
	operations []*operation
	stopping   chan struct{} // closed when no further operation may start
	operating  sync.WaitGroup
	damage     []string // see noteDamage

	// Each of these belongs to one operation, and may be read once operating is done.
	erased  []int // keys
	schemas []int // the id of each round's schema
}

// TestLongSoak uses all features at once under a fault in each interval. No acknowledged record may be lost, in the
// cluster or in a restore from its bucket, and no resource may grow.
func TestLongSoak(t *testing.T) {
	s := startSoak(t)
	s.startLoad()
	s.startOperations()
	samples := s.injectFaults()
	if t.Failed() {
		t.FailNow()
	}
	defer s.expectSteady(samples) // last, because a failure would skip the checks of the records
	defer s.expectNoDamage()
	s.finishOperations()
	s.finishLoad()
	s.checkCluster()
	s.checkScrubs()
	s.checkBucket()
	s.checkRestore()
}

const soakOffsetsPartitions = 2

// soakSettings shorten the timers, so that uploads, scrubs, retention and garbage collection reach a steady state within
// about two minutes. The caches are small, so that they are full early.
func soakSettings() []string {
	return append(replicaSettings(),
		"default.replication.factor=3", "auto.create.topics.enable=false",
		fmt.Sprint("offsets.topic.num.partitions=", soakOffsetsPartitions),
		"firn.log.scrub.interval.ms=10000", "firn.tier.scrub.interval.ms=60000", "firn.tier.scrub.depth=data",
		"offsets.topic.segment.bytes=1048576", "transaction.state.log.segment.bytes=1048576",
		"log.cleaner.backoff.ms=5000", "log.retention.check.interval.ms=2000", "log.segment.delete.delay.ms=1000",
		"remote.log.manager.task.interval.ms=1000", "firn.tier.roll.ms=5000", "log.local.retention.ms=10000",
		"firn.tier.checkpoint.interval.ms=3000", "firn.tier.gc.grace.ms=15000", "firn.tier.upload.deadline.ms=15000",
		"firn.tier.reservation.ms=30000", "firn.tier.fetch.memory.bytes=16777216", "firn.tier.cache.bytes=16777216",
		"firn.tier.read.ahead.bytes=4194304", "firn.link.poll.ms=1000", "firn.http.pprof=true", "firn.log.dirs.reserve.bytes=0")
}

func startSoak(t *testing.T) *soak {
	seed := *soakSeed
	if seed == 0 {
		seed = uint64(time.Now().UnixNano())
	}
	t.Logf("seed %d", seed)
	s := &soak{s3: ServeS3(t, testBucket), random: rand.New(rand.NewPCG(seed, 0)), stopping: make(chan struct{})}
	s.bucket, s.store = ProxyS3(t, s.s3), s.s3.URL(testBucket, s3Folder)
	for _, variable := range s.s3.Environment() { // for the nodes, and for reading the table
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	s.source = Serve(t, Options{Set: []string{"listeners=PLAINTEXT://" + loopback(freePorts(t, 1)[0])}})

	cluster, quorum := newProxiedCluster(t, 3, slices.Concat(soakSettings(), securitySettings(), []string{
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT,BROKERS:PLAINTEXT",
		"firn.object.store=" + s.bucket.URL("s3", testBucket, s3Folder) + "&path_style=true", "firn.backup.interval.ms=5000",
	}))
	cluster.login = []kgo.Opt{loginAs("admin")}
	for i, port := range freePorts(t, len(cluster.settings)) {
		s.registries = append(s.registries, loopback(port))
		cluster.settings[i] = append(cluster.settings[i], "firn.registry.listener="+loopback(port))
	}
	cluster.serve(quorum)
	s.work = &work{t: t, cluster: cluster, topics: []string{historyTopic}}
	s.brokers = cluster.Addresses()
	for _, node := range cluster.Nodes {
		s.consoles = append(s.consoles, node.HTTP)
	}
	s.client = cluster.Nodes[0].Client(append(soakClientOptions(), kgo.SeedBrokers(s.brokers...))...)
	s.admin = kadm.NewClient(s.client)
	return s
}

// soakClientOptions make a client retry through every fault.
func soakClientOptions() []kgo.Opt {
	return []kgo.Opt{
		kgo.MetadataMinAge(250 * time.Millisecond), kgo.MetadataMaxAge(5 * time.Second), kgo.AlwaysRetryEOF(),
		kgo.ProduceRequestTimeout(3 * time.Second), kgo.UnknownTopicRetries(-1), kgo.DialTimeout(3 * time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return 250 * time.Millisecond }),
	}
}

func (s *soak) logf(format string, args ...any) {
	s.t.Helper()
	s.t.Log(time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

// soakTimeout ends a wait that may span several faults.
const soakTimeout = 10 * time.Minute

// until repeats an attempt until it succeeds, and returns the last error after soakTimeout. Any goroutine may call it.
func (s *soak) until(what string, attempt func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), soakTimeout)
	defer cancel()
	for report := time.Now().Add(time.Minute); ; {
		one, cancel := context.WithTimeout(ctx, time.Minute)
		err := attempt(one)
		cancel()
		if err == nil {
			return nil
		}
		if time.Now().After(report) {
			s.logf("still waiting to %s: %v", what, err)
			report = time.Now().Add(time.Minute)
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return fmt.Errorf("failed to %s: %w", what, err)
		}
	}
}

// await is until for the test's goroutine.
func (s *soak) await(what string, attempt func(context.Context) error) {
	s.t.Helper()
	orFail(s.t, s.until(what, attempt))
}

// awaitFullISRs waits until every node reports all replicas of all topics as in sync.
func (s *soak) awaitFullISRs() {
	s.t.Helper()
	s.await("get all replicas in sync", func(ctx context.Context) error {
		for id := 1; id <= len(s.brokers); id++ {
			metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, s.client.Broker(id))
			if err != nil {
				return err
			}
			for _, topic := range metadata.Topics {
				for _, p := range topic.Partitions {
					if p.Leader <= 0 || len(p.ISR) < len(p.Replicas) {
						return fmt.Errorf("node %d reports %s-%d with leader %d and ISR %v of %v",
							id, *topic.Topic, p.Partition, p.Leader, p.ISR, p.Replicas)
					}
				}
			}
		}
		return nil
	})
}

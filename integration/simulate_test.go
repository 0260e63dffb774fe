package integration

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestSimulate has clients of all kinds work on a cluster whose partitions have several replicas, while a seed decides what
// happens to nodes, network, disks, clocks and bucket. `make simulate SEEDS=n FIRST=k` runs many seeds, FIRN_SEED=n
// replays one, and FIRN_FAULTS=pattern leaves only the faults whose names fit.
func TestSimulate(t *testing.T) {
	first, count := seeds(t, 2)
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			inCluster(t, seed, 3, storingACLs(
				durability(seed), "broker.heartbeat.interval.ms=250", "replica.fetch.backoff.ms=250",
				fmt.Sprint("broker.session.timeout.ms=", simulatedSession.Milliseconds()),
				fmt.Sprint("replica.lag.time.max.ms=", simulatedSession.Milliseconds()),
				"leader.imbalance.check.interval.seconds=1", "log.segment.delete.delay.ms=500",
				"group.initial.rebalance.delay.ms=0", "firn.disk.timeout.ms=1000", sinking(seed).roll, anyTimestamp,
				"log.dirs="+strings.Join(directoriesOf(seed), ","),
			), func(c *cluster) {
				c.logSyncs = time.Duration(1+seed%3) * time.Millisecond
				for id := range 3 + int(seed%3) {
					if seed%4 == 2 { // a consumer reads from node 2, whoever leads
						c.member(id + 1).settings = []string{
							fmt.Sprint("broker.rack=", host(id+1)),
							"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector",
						}
					}
					c.member(id + 1).hung = &hungDisks{}
					c.start(id + 1)
				}
				c.ready()
				newSimulation(c).run()
			})
		})
	}
}

// simulation is a cluster at work. Its clients go on until it is over, and then everything that they know must be true.
type simulation struct {
	*cluster
	over    atomic.Bool
	failure context.Context // ends when clients are not to be waited for any more
	working sync.WaitGroup
	workers uint64       // so far
	plainID kadm.TopicID // of plainTopic
	pair    []int        // the nodes of the topics with two replicas
	// flushed is when the others have on their disks what a node has lost. Two losses before that are more than one thing.
	flushed time.Time
	seen    ledger // by a consumer of hastyTopic

	writers  []*writer
	payers   []*payer
	offsets  groupProgress
	readings groupReadings
	grants   grants

	operations operations
}

// writer fills one partition, and knows what was acknowledged or seen of it.
type writer struct {
	*stream
	ledger    ledger
	topic     string
	partition int32
	keys      int // how many different ones records have; 0: each has its own
}

// The topics. plainTopic and paidTopic have two partitions.
const (
	plainTopic     = "events" // whose records stay on the brokers' disks
	tieredTopic    = "sinks"
	compactedTopic = "latest"
	paidTopic      = "paid"   // is written in transactions, of a record in each partition
	hastyTopic     = "hasty"  // is written with acks=1: its leaders have records that nobody else ever gets
	bothTopic      = "both"   // has two replicas, and needs both
	eitherTopic    = "either" // has two replicas, and goes on with one
	temporary      = "temporary-"

	partitionsEach = 2
	fewKeys        = 20
)

func newSimulation(c *cluster) *simulation {
	c.t.Helper()
	s := &simulation{cluster: c, grants: c.grantOneOfEach()}
	s.operations = operations{targets: map[string][]int32{}, unsure: map[string]bool{}, forgotten: map[int]bool{}}
	local := []string{"internal.segment.bytes=20000", "remote.storage.enable=false"}
	s.createReplicated(plainTopic, partitionsEach, local...)
	s.createReplicated(paidTopic, partitionsEach, local...)
	s.createReplicated(hastyTopic, 1, local...)
	s.createReplicated(tieredTopic, 1, listed(tiered(map[string]string{
		"internal.segment.bytes": sinking(s.seed).segmentBytes,
	}))...)
	s.createReplicated(compactedTopic, 1, listed(compacted(map[string]string{
		"internal.segment.bytes": "5000", "remote.storage.enable": fmt.Sprint(s.compactsInBucket()),
	}))...)
	for _, i := range s.random.Perm(len(s.members))[:2] {
		s.pair = append(s.pair, i+1)
	}
	s.createOn(s.pair, bothTopic, map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
	s.createOn(s.pair, eitherTopic, map[string]string{"min.insync.replicas": "1", "remote.storage.enable": "false"})
	s.plainID = try(s.admin().ListTopics(s.context(), plainTopic)).orFail(s.t)[plainTopic].ID
	for _, topic := range []string{plainTopic, tieredTopic, bothTopic, eitherTopic} {
		s.addWriter(topic, 0, 0)
	}
	s.addWriter(plainTopic, 1, 0)
	s.addWriter(compactedTopic, 0, fewKeys)
	return s
}

// compactsInBucket tells whether compactedTopic is tiered.
func (s *simulation) compactsInBucket() bool { return s.seed%5 < 2 }

func (s *simulation) addWriter(topic string, partition int32, keys int) {
	s.t.Helper()
	codec := codecs[[]string{"none", "gzip", "snappy", "lz4", "zstd"}[s.random.IntN(5)]]
	w := &writer{topic: topic, partition: partition, keys: keys}
	w.stream = s.stream(&w.ledger, kgo.ProducerBatchMaxBytes(3000), kgo.ProducerBatchCompression(codec),
		kgo.ProducerLinger(time.Millisecond), impatient, kgo.ProduceRequestTimeout(2*simulatedSession))
	must(s.t, identify(w.client))
	s.writers = append(s.writers, w)
}

// work has a client go on until the simulation is over, with chance of its own.
func (s *simulation) work(do func(random *rand.Rand)) {
	s.workers++
	random := rand.New(rand.NewPCG(s.seed, s.workers))
	s.working.Go(func() { do(random) })
}

const simulatedStrikes = 5

func (s *simulation) run() {
	s.t.Helper()
	defer s.finish() // a test that fails must not leave its clients behind
	var fail context.CancelFunc
	s.failure, fail = context.WithCancel(context.Background())
	defer fail()
	for _, w := range s.writers {
		s.work(func(random *rand.Rand) { s.write(w, random) })
	}
	for i := range 2 {
		p := &payer{name: fmt.Sprint("payer-", i), committed: map[string]bool{}, unknown: map[string]bool{}}
		s.payers = append(s.payers, p)
		s.work(func(random *rand.Rand) { s.pay(p, random) })
		s.work(s.readInGroup)
	}
	s.work(s.writeHastily)
	s.work(s.readHasty)
	s.work(s.commitOffsets)
	s.work(s.watchEnds)
	s.work(s.makeTopics)
	brokers := len(s.members)
	s.work(func(random *rand.Rand) { s.changeGrants(random, brokers) })
	s.work(func(random *rand.Rand) { s.moveAround(random, brokers) })
	s.work(func(random *rand.Rand) { s.moveBetweenDirectories(random, brokers) })
	for range simulatedStrikes {
		s.strike()
	}
	s.finish()
	s.tell()
	s.check()
}

// pageCaches is the setting under which nobody waits for a disk while two replicas are in sync.
const pageCaches = "firn.log.flush.policy=auto"

// durability is the setting of a seed that says who waits for a disk: nobody, all, or the leader.
func durability(seed uint64) string {
	return []string{pageCaches, "firn.log.flush.policy=group", pageCaches, "broker.rack=one"}[seed%4]
}

// sinks says what seals the segments of tieredTopic.
type sinks struct{ roll, segmentBytes string }

// sinking is that of a seed: their size, or their age, so that the objects are small and get merged.
func sinking(seed uint64) sinks {
	if seed%5 == 1 || seed%5 == 3 {
		return sinks{"firn.tier.roll.ms=1000", "8000"}
	}
	return sinks{"firn.tier.roll.ms=3600000", "5000"}
}

// finish has the clients come to an end.
func (s *simulation) finish() {
	s.over.Store(true)
	s.working.Wait()
}

// tell says how much the clients have done.
func (s *simulation) tell() {
	var sent, committed, unknown int
	for _, w := range s.writers {
		sent += len(w.sent)
	}
	for _, p := range s.payers {
		committed, unknown = committed+len(p.committed), unknown+len(p.unknown)
	}
	s.t.Logf("%d records; %d transactions committed, %d perhaps; %d offsets committed of %d, and %v by readers; %d grants",
		sent, committed, unknown, s.offsets.answered, s.offsets.sent, s.readings.committed, len(s.grants))
	s.t.Logf("%d moves, and %d cancelled; %d between directories",
		s.operations.moves, s.operations.cancelled, s.operations.betweenDirectories)
}

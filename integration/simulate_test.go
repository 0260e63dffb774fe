package integration

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestSimulate has clients of all kinds work on a cluster whose partitions have three replicas, while a seed decides what
// happens to nodes, network, disks, clocks and bucket. `make simulate SEEDS=n FIRST=k` runs many seeds, FIRN_SEED=n
// replays one, and FIRN_FAULTS=pattern leaves only the faults whose names fit.
func TestSimulate(t *testing.T) {
	if os.Getenv("FIRN_SEED") == "" && os.Getenv("FIRN_SEEDS") == "" {
		t.Skip("make simulate runs it, as long as a seed in a hundred fails")
	}
	first, count := seeds(t, 2)
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			inCluster(t, seed, 3, []string{
				"firn.log.flush.policy=" + flushPolicy(seed),
				// A fault lasts for up to four seconds, in which others are to take over.
				"broker.session.timeout.ms=1500", "broker.heartbeat.interval.ms=300", "replica.lag.time.max.ms=1500",
			}, func(c *cluster) {
				c.logSyncs = time.Duration(1+seed%3) * time.Millisecond
				for id := range 3 + int(seed%3) {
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
	working sync.WaitGroup
	workers uint64       // so far
	plainID kadm.TopicID // of plainTopic

	writers  []*writer
	payers   []*payer
	offsets  groupProgress
	readings groupReadings
}

// writer fills one partition, and knows what was acknowledged or seen of it.
type writer struct {
	*stream
	ledger    ledger
	topic     string
	partition int32
	keys      int // how many different ones records have; 0: each has its own
}

// The topics. All but those of temporary have two partitions.
const (
	plainTopic     = "events" // whose records stay on the brokers' disks
	tieredTopic    = "sinks"
	compactedTopic = "latest"
	paidTopic      = "paid" // is written in transactions, of a record in each partition
	temporary      = "temporary-"

	partitionsEach = 2
	fewKeys        = 20
)

func newSimulation(c *cluster) *simulation {
	c.t.Helper()
	s := &simulation{cluster: c}
	s.createReplicated(plainTopic, partitionsEach, "internal.segment.bytes=20000", "remote.storage.enable=false")
	s.createReplicated(tieredTopic, partitionsEach, settingsOf(tiered(map[string]string{"internal.segment.bytes": "8000"}))...)
	s.createReplicated(compactedTopic, partitionsEach, settingsOf(compacted(map[string]string{
		"internal.segment.bytes": "5000", "remote.storage.enable": "false",
	}))...)
	s.createReplicated(paidTopic, partitionsEach, "internal.segment.bytes=20000", "remote.storage.enable=false")
	s.plainID = try(s.admin().ListTopics(s.context(), plainTopic)).orFail(s.t)[plainTopic].ID
	for partition := range int32(partitionsEach) {
		s.addWriter(plainTopic, partition, 0)
		s.addWriter(tieredTopic, partition, 0)
		s.addWriter(compactedTopic, partition, fewKeys)
	}
	return s
}

func settingsOf(values map[string]string) (settings []string) {
	for key, value := range values {
		settings = append(settings, key+"="+value)
	}
	return settings
}

func (s *simulation) addWriter(topic string, partition int32, keys int) {
	s.t.Helper()
	codec := codecs[[]string{"none", "gzip", "snappy", "lz4", "zstd"}[s.random.IntN(5)]]
	w := &writer{topic: topic, partition: partition, keys: keys}
	w.stream = s.stream(&w.ledger, kgo.ProducerBatchMaxBytes(3000), kgo.ProducerBatchCompression(codec))
	s.writers = append(s.writers, w)
}

// work has a client go on until the simulation is over, with chance of its own.
func (s *simulation) work(do func(random *rand.Rand)) {
	s.workers++
	random := rand.New(rand.NewPCG(s.seed, s.workers))
	s.working.Go(func() { do(random) })
}

const simulatedStrikes = 12

func (s *simulation) run() {
	s.t.Helper()
	defer s.finish() // a test that fails must not leave its clients behind
	for _, w := range s.writers {
		s.work(func(random *rand.Rand) { s.write(w, random) })
	}
	for i := range 2 {
		p := &payer{name: fmt.Sprint("payer-", i), committed: map[string]bool{}, unknown: map[string]bool{}}
		s.payers = append(s.payers, p)
		s.work(func(random *rand.Rand) { s.pay(p, random) })
		s.work(s.readInGroup)
	}
	s.work(s.commitOffsets)
	s.work(s.watchEnds)
	s.work(s.makeTopics)
	for range simulatedStrikes {
		s.strike(s.bearable, s.bucketFaults)
	}
	s.finish()
	s.tell()
	s.check()
}

// flushPolicy is that of a seed.
func flushPolicy(seed uint64) string { return []string{"auto", "group"}[seed%2] }

// bearable are what may happen to nodes without a loss: under auto the last second is lost where all lose power.
func (s *simulation) bearable(id int, pause func()) []fault {
	return slices.DeleteFunc(s.nodeFaults(id, pause), func(f fault) bool {
		return f.name == allLosePower && flushPolicy(s.seed) == "auto"
	})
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
	s.t.Logf("%d records; %d transactions committed, %d perhaps; %d offsets committed of %d, and %v by readers",
		sent, committed, unknown, s.offsets.answered, s.offsets.sent, s.readings.committed)
}

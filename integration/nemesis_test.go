//go:build integration

package integration

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// TestDurabilityUnderRandomFaults does to a broker, in an order that a seed decides, all that may happen to one, while producers and
// consumers go on. FIRN_SEED=n replays one seed; FIRN_SEEDS=n tries so many instead of a few.
//
//suite:compat
func TestDurabilityUnderRandomFaults(t *testing.T) {
	first, count := testbed.Seeds(t, 6)
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			testbed.InScenario(t, seed, nil, func(s *testbed.Scenario) { newNemesis(s).run() })
		})
	}
}

// nemesis is one run: two partitions, and what happens to them.
type nemesis struct {
	s          *testbed.Scenario
	countdown  *atomic.Int64 // of disk operations, to a power cut
	partitions []*watched
	stays      *watched // a partition that does not sink, with a consumer that follows it
	sinks      *watched // one that sinks, and whose records are deleted now and then
	sent       int
}

// watched is a partition with all that is known of it.
type watched struct {
	topic    string
	ledger   testbed.Ledger
	producer *testbed.Stream
	// Records before deleted are gone for sure, and those before maybeDeleted may be: the broker ended before it answered.
	deleted, maybeDeleted int64
}

func newNemesis(s *testbed.Scenario) *nemesis {
	s.Helper()
	s.WrapBucket = machine.AsOpened // a store that hangs is given up: what is asked of it once would else never end
	s.Restart()
	n := &nemesis{s: s, countdown: s.CutAtFileOperation()}
	n.stays = n.watch("stays", map[string]string{"internal.segment.bytes": "5000", "index.interval.bytes": "300"})
	n.sinks = n.watch("sinks", testbed.Tiered(map[string]string{"internal.segment.bytes": "8000"}))
	n.partitions = []*watched{n.stays, n.sinks}
	return n
}

func (n *nemesis) watch(topic string, settings map[string]string) *watched {
	n.s.Helper()
	n.s.CreateTopic(topic, 1, settings)
	codec := codecs[[]string{"none", "gzip", "snappy", "lz4", "zstd"}[n.s.Random.IntN(5)]]
	w := &watched{topic: topic}
	w.producer = n.s.NewStream(&w.ledger, kgo.ProducerBatchMaxBytes(3000), kgo.ProducerBatchCompression(codec))
	return w
}

// actions are what may happen. Some are more likely, by being named more often.
func (n *nemesis) actions() []action {
	produce, pause := action{"produce", n.produce}, action{"pause", n.pause}
	return []action{
		produce, produce, produce, produce, produce, pause, pause,
		{"clean restart", n.s.Restart},
		{"crash", func() { n.s.Crash(testbed.LoseAnything) }},
		{"a crash to come", func() { n.countdown.Store(1 + n.s.Random.Int64N(150)) }},
		{"a crash to come", func() { n.countdown.Store(1 + n.s.Random.Int64N(20)) }},
		{"connections reset", func() { n.s.Network.Disconnect(testbed.BrokerHost, testbed.ClientHost) }},
		{"delete records", n.deleteRecords},
		{"roll at other sizes", n.alterSegments},
		{"the bucket is away", func() { n.breakBucket(objectstoretest.Refuse()) }},
		{"the bucket loses answers", func() { n.breakBucket(objectstoretest.LoseAnswer()) }},
		{"the bucket hangs", func() { n.breakBucket(objectstoretest.Stall()) }},
		{"the bucket is back", func() { n.s.Bucket.SetRules() }},
	}
}

type action struct {
	name string
	do   func()
}

const nemesisSteps = 50

func (n *nemesis) run() {
	s := n.s
	s.Helper()
	stopFollowing := s.Follow(n.stays.topic, 0, &n.stays.ledger)
	actions := n.actions()
	for range nemesisSteps {
		next := actions[s.Random.IntN(len(actions))]
		s.Logf("%v %s", time.Now().Format(time.TimeOnly), next.name)
		next.do()
		if s.IsOff() {
			s.Crash(machine.LoseNothing)
		}
	}
	n.countdown.Store(0)
	if s.IsOff() {
		s.Crash(machine.LoseNothing)
	}
	s.Bucket.SetRules()
	for _, w := range n.partitions {
		w.producer.Wait()
	}
	s.AwaitRemoteOnly(n.sinks.topic)
	for _, w := range n.partitions {
		n.check(w)
	}
	stopFollowing()
	n.sinks.producer.Client.Close()
	testbed.Try(s.Admin().DeleteTopic(s.Ctx(), n.sinks.topic)).OrFail(s.T)
	s.WaitUntil("the bucket is empty", func() bool { return len(s.Objects()) == 0 })
	s.Stop()
	s.VerifyLogs()
}

func (n *nemesis) check(w *watched) {
	s := n.s
	s.Helper()
	start := s.OffsetAt(w.topic, testbed.Earliest)
	if start < w.deleted || start > w.maybeDeleted {
		s.Errorf("%s starts at %d: [%d, %d] is what was asked for", w.topic, start, w.deleted, w.maybeDeleted)
	}
	records := s.Read(w.topic, 0, start)
	w.ledger.Check(s.T, start, records)
	testbed.ExpectOnceInOrder(s.T, records, w.producer.Sent[start:])
}

func (n *nemesis) produce() {
	for _, w := range n.partitions {
		for range 1 + n.s.Random.IntN(10) {
			count := 1 + n.s.Random.IntN(12)
			w.producer.Send(testbed.Numbered(w.topic, 0, n.sent, count, n.s.Random.IntN(300))...)
			n.sent += count
			time.Sleep(time.Duration(n.s.Random.IntN(20)) * time.Millisecond)
		}
	}
}

func (n *nemesis) pause() {
	n.s.Sleep(time.Duration(n.s.Random.ExpFloat64() * float64(5*time.Second)))
}

func (n *nemesis) breakBucket(fault objectstoretest.Fault) {
	n.s.Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: fault})
}

// attempt does something through an admin client that may be cut off, and reports whether it was answered.
func (n *nemesis) attempt(do func(ctx context.Context, admin *kadm.Client) error) bool {
	n.s.Helper()
	ctx, cancel := context.WithTimeout(n.s.Ctx(), 20*time.Second)
	defer cancel()
	err := do(ctx, n.s.Admin())
	if err != nil && !n.s.IsOff() {
		n.s.Error(err)
	}
	return err == nil
}

func (n *nemesis) deleteRecords() {
	w := n.sinks
	end, known := int64(0), w.ledger.Size()
	if known > 0 {
		end = n.s.Random.Int64N(int64(known))
	}
	if end <= w.maybeDeleted {
		return
	}
	w.maybeDeleted = end
	if n.attempt(func(ctx context.Context, admin *kadm.Client) error {
		offsets := kadm.Offsets{}
		offsets.AddOffset(w.topic, 0, end, -1)
		responses, err := admin.DeleteRecords(ctx, offsets)
		return errors.Join(err, responses.Error())
	}) {
		w.deleted = end
	}
}

func (n *nemesis) alterSegments() {
	size := strconv.Itoa(4000 + n.s.Random.IntN(20_000))
	n.attempt(func(ctx context.Context, admin *kadm.Client) error {
		change := kadm.AlterConfig{Op: kadm.SetConfig, Name: "internal.segment.bytes", Value: &size}
		_, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{change}, n.sinks.topic, n.stays.topic)
		return err
	})
}

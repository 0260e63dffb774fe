//go:build integration

package groups

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// TestExactlyOnceSurvivesPowerLoss: what is read, copied and committed in transactions is in the copy once, wherever the
// power goes: in a commit of records, of offsets, between the two phases, while a journal is loaded.
//
//suite:compat
func TestExactlyOnceSurvivesPowerLoss(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			testbed.InScenario(t, 400+seed, nil, func(s *testbed.Scenario) {
				countdown := s.CutAtFileOperation()
				s.CreateTopic("in", 2, nil)
				s.CreateTopic("out", 2, nil)
				ctx, stop := context.WithCancel(s.Ctx())
				copied := make(chan struct{})
				go func() {
					defer close(copied)
					s.CopyInTransactions(ctx)
				}()
				defer func() { <-copied }()
				defer stop()
				producer := s.Client()
				const bursts, burst = 12, 10
				for i := range bursts {
					for partition := range int32(2) {
						s.Produce(producer, testbed.Numbered("in", partition, i*burst, burst, 10)...)
					}
					countdown.Store(1 + s.Random.Int64N(60))
					s.Sleep(time.Duration(1+s.Random.IntN(5)) * time.Second)
					countdown.Store(0)
					if s.IsOff() {
						s.Crash(machine.LoseNothing)
					} else if s.Random.IntN(4) == 0 {
						s.Restart()
					}
				}
				s.ExpectEachOnce("out", 2*bursts*burst)
			})
		})
	}
}

// committedReader fetches committed records for ever, with long polls of its own kind.
type committedReader struct {
	s        *testbed.Scenario
	client   *kgo.Client
	topic    string
	id       [16]byte
	session  bool
	maxWait  time.Duration
	minBytes int32
	maxBytes int32

	mu     sync.Mutex // guards the fields below
	next   int64
	values []string
}

// run reads until ctx ends. A poll that comes back with nothing before its time is over is no progress either.
func (r *committedReader) run(ctx context.Context) error {
	sessionID, epoch, offset := int32(0), int32(-1), int64(0)
	if r.session {
		epoch = 0
	}
	asked := int64(-1)
	for {
		request := kmsg.NewPtrFetchRequest()
		request.MaxWaitMillis, request.MinBytes, request.MaxBytes = int32(r.maxWait.Milliseconds()), r.minBytes, 1<<20
		request.IsolationLevel, request.SessionID, request.SessionEpoch = 1, sessionID, epoch
		if !r.session || asked != offset { // a session remembers what has not changed
			request.Topics = []kmsg.FetchRequestTopic{{Topic: r.topic, TopicID: r.id,
				Partitions: []kmsg.FetchRequestTopicPartition{{FetchOffset: offset, PartitionMaxBytes: r.maxBytes,
					CurrentLeaderEpoch: -1, LastFetchedEpoch: -1, LogStartOffset: -1}}}}
			asked = offset
		}
		response, err := request.RequestWith(ctx, r.client.Broker(1))
		if err != nil {
			return err
		}
		if response.ErrorCode != 0 {
			return fmt.Errorf("fetch: error %d", response.ErrorCode)
		}
		if r.session {
			sessionID, epoch = response.SessionID, epoch+1
		}
		for i := range response.Topics {
			partition := &response.Topics[i].Partitions[0]
			if partition.ErrorCode != 0 {
				return fmt.Errorf("fetch at %d: error %d", offset, partition.ErrorCode)
			}
			offset = r.take(partition, offset)
		}
	}
}

// take keeps the records that were committed, as a client does: all that is aborted, and all markers, are passed over.
func (r *committedReader) take(partition *kmsg.FetchResponseTopicPartition, offset int64) int64 {
	fetched, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{
		Offset: offset, Topic: r.topic, IsolationLevel: kgo.ReadCommitted(),
	}, partition, kgo.DefaultDecompressor(), nil)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, record := range fetched.Records {
		r.values = append(r.values, string(record.Value))
	}
	r.next = max(next, offset)
	return r.next
}

func (r *committedReader) state() (next int64, values []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.next, slices.Clone(r.values)
}

// TestExactlyOnceReadersAreAlwaysWoken lets transactions of several producers, committed and aborted,
// and plain records interleave at random, while readers with and without sessions wait in polls that are ten minutes
// long. Whenever nothing happens for a moment each reader stands at the last stable offset, also where nothing but
// aborted records and markers has moved it; and what it has read is what was committed, in the log's order.
func TestExactlyOnceReadersAreAlwaysWoken(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			testbed.InScenario(t, seed, nil, func(s *testbed.Scenario) { readWhileTransactionsInterleave(s, s.Random) })
		})
	}
}

func readWhileTransactionsInterleave(s *testbed.Scenario, random *rand.Rand) {
	s.CreateTopic("events", 1, map[string]string{"segment.bytes": "1048576"})
	ctx, cancel := context.WithCancel(context.Background())
	id := testbed.Try(s.Admin().ListTopics(s.Ctx(), "events")).OrFail(s.T)["events"].ID
	var readers []*committedReader
	var done sync.WaitGroup
	for i := range 8 {
		reader := &committedReader{
			s: s, client: s.Client(kgo.RequestRetries(0)), topic: "events", id: id, session: i%2 == 0,
			maxWait: 10 * time.Minute, minBytes: 1, maxBytes: int32(100 + random.IntN(2000)),
		}
		readers = append(readers, reader)
		done.Go(func() {
			if err := reader.run(ctx); err != nil && !errors.Is(err, context.Canceled) {
				s.Error(err)
			}
		})
	}
	defer done.Wait()
	defer cancel()
	writers := []*transactionWriter{{s: s}}
	for i := range 3 {
		writers = append(writers, &transactionWriter{s: s, client: s.Transactional(fmt.Sprintf("t%d", i))})
	}
	writers[0].client = s.Client(kgo.DefaultProduceTopic("events"))
	for round := range 40 {
		var busy sync.WaitGroup
		for i, writer := range writers { // each does a few things at the same time as the others
			steps, seed := random.IntN(3), random.Uint64()
			busy.Go(func() {
				own := rand.New(rand.NewPCG(seed, 1))
				for step := range steps {
					if err := writer.step(own, i == 0, fmt.Sprintf("%d.%d.%d", round, i, step)); err != nil {
						s.Error(err)
					}
				}
			})
		}
		busy.Wait()
		readersStandAtTheEnd(s, readers)
	}
}

// transactionWriter writes plain records, or transactions.
type transactionWriter struct {
	s      *testbed.Scenario
	client *kgo.Client
	open   bool
}

func (w *transactionWriter) step(random *rand.Rand, plain bool, value string) error {
	time.Sleep(time.Duration(random.IntN(3)) * time.Millisecond)
	if !plain && w.open && random.IntN(2) == 0 {
		how := kgo.TryCommit
		if random.IntN(2) == 0 {
			how = kgo.TryAbort
		}
		w.open = false
		return w.client.EndTransaction(w.s.Ctx(), how)
	}
	if !plain && !w.open {
		if err := w.client.BeginTransaction(); err != nil {
			return err
		}
		w.open = true
	}
	return w.client.ProduceSync(w.s.Ctx(), kgo.StringRecord(value)).FirstErr()
}

// readersStandAtTheEnd waits for a moment in which a delivery takes place, and no longer.
func readersStandAtTheEnd(s *testbed.Scenario, readers []*committedReader) {
	s.Helper()
	stable := testbed.Try(s.Admin().ListCommittedOffsets(s.Ctx(), "events")).OrFail(s.T)
	end, _ := stable.Lookup("events", 0)
	s.Sleep(50 * time.Millisecond)
	synctest.Wait()
	_, first := readers[0].state()
	for i, reader := range readers {
		next, values := reader.state()
		if next < end.Offset {
			s.Fatalf("reader %d (session %v) waits at %d, below the last stable offset %d", i, reader.session, next, end.Offset)
		}
		if !slices.Equal(values, first) {
			s.Fatalf("reader %d has read %v, reader 0 %v", i, values, first)
		}
	}
}

func groupSession(s *testbed.Scenario) *kgo.GroupTransactSession {
	s.Helper()
	host := s.Network.Host(testbed.ClientHost)
	return testbed.Try(kgo.NewGroupTransactSession(
		kgo.SeedBrokers(testbed.BrokerAddress), kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return host.Dial(ctx, address) }), kgo.TransactionalID("mover"),
		kgo.ConsumerGroup("movers"), kgo.ConsumeTopics("in"), kgo.DefaultProduceTopic("events"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.FetchMaxPartitionBytes(600),
	)).OrFail(s.T)
}

// moveSome moves what one poll brings, and returns how many records were committed.
func moveSome(s *testbed.Scenario, session *kgo.GroupTransactSession) int {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Ctx(), time.Minute)
	defer cancel()
	fetches := session.PollFetches(ctx)
	s.Must(session.Begin())
	moved := 0
	fetches.EachRecord(func(record *kgo.Record) {
		session.Produce(ctx, kgo.StringRecord(string(record.Value)), nil)
		moved++
	})
	committed, err := session.End(ctx, kgo.TryCommit)
	s.Must(err)
	if !committed {
		return 0
	}
	return moved
}

// TestExactlyOnceConsumeTransformProduce moves records from one topic to another in transactions that hold the offsets, too, with
// crashes of the broker. Each comes out once.
func TestExactlyOnceConsumeTransformProduce(t *testing.T) {
	testbed.InScenario(t, 5, nil, func(s *testbed.Scenario) {
		s.CreateTopic("in", 1, nil)
		s.CreateTopic("events", 1, nil)
		const records = 200
		var want []string
		source := s.Client(kgo.DefaultProduceTopic("in"))
		for i := range records {
			want = append(want, fmt.Sprint("record ", i))
			testbed.Must(t, source.ProduceSync(s.Ctx(), kgo.StringRecord(want[i])).FirstErr())
		}
		done := 0
		for round := range 3 {
			session := groupSession(s)
			for done < (round+1)*records/3 {
				done += moveSome(s, session)
			}
			session.Close()
			s.Crash(testbed.LoseAnything)
		}
		got := s.CommittedValues("events")
		if !slices.Equal(got, want[:len(got)]) || len(got) < done {
			t.Errorf("%d of %d came out: %q", len(got), done, got)
		}
	})
}

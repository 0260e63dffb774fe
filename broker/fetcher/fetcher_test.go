package fetcher

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// world is a broker that follows, and the leaders that it follows, in a bubble.
type world struct {
	t       *testing.T
	fetcher *Fetcher
	changed chan struct{}
	epoch   atomic.Int64 // of the broker

	registry *prometheus.Registry
	log      logLines

	mu         sync.Mutex // guards the fields below and those of partitions and leaders
	news       []Partition
	partitions []*partition
	leaders    map[kafka.BrokerID]*leader
}

// partition is a replica that only counts how far it is.
type partition struct {
	world *world
	id    kafka.TopicIDPartition
	next  replica.NextFetch
	err   error // of its log
	// restart, if set, is what the log does when its offset has moved to tiered storage.
	restart func()
}

func (p *partition) ID() kafka.TopicIDPartition { return p.id }

func (p *partition) TopicPartition() kafka.TopicPartition {
	return kafka.TopicPartition{Topic: "orders", Partition: p.id.Partition}
}

func (p *partition) NextFetch() (replica.NextFetch, error) {
	p.world.mu.Lock()
	defer p.world.mu.Unlock()
	return p.next, p.err
}

func (p *partition) TakeFetched(epoch kafka.LeaderEpoch, answer replica.Fetched) error {
	if p.restart != nil && errors.Is(answer.Err, kafka.OffsetMovedToTieredStorage) {
		p.restart()
		return nil
	}
	p.world.mu.Lock()
	defer p.world.mu.Unlock()
	switch {
	case answer.Err != nil:
		return answer.Err
	case epoch != p.next.Epoch:
		return kafka.FencedLeaderEpoch
	case p.err != nil:
		return p.err
	}
	p.next.Offset += int64(len(answer.Records))
	return nil
}

// leader answers as a broker does whose records have one byte each.
type leader struct {
	world    *world
	gone     bool
	lines    int
	opened   int // lines, ever
	sessions int
	requests []string
	ends     map[int32]int64
	errs     map[int32]kafka.Errno
	news     chan struct{} // closed when there is something to look at
}

// line is a connection with its session.
type line struct {
	*leader
	listed map[int32]int64 // the offsets that are wanted
	epoch  int32
}

func inWorld(t *testing.T, partitions int, config Config, body func(w *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, registry: prometheus.NewRegistry(), changed: make(chan struct{}, 1), leaders: map[kafka.BrokerID]*leader{}}
		for id := kafka.BrokerID(2); id <= 3; id++ {
			w.leaders[id] = &leader{
				world: w, ends: map[int32]int64{}, errs: map[int32]kafka.Errno{}, news: make(chan struct{}),
			}
		}
		w.fetcher = New(Options{
			Logger: slog.New(slog.NewTextHandler(io.MultiWriter(t.Output(), &w.log), nil)), Registerer: w.registry, Config: config,
			Broker: 1, BrokerEpoch: w.epoch.Load, Open: w.open, Changed: w.changed, Take: w.take,
		})
		for i := range partitions {
			p := &partition{world: w, id: kafka.TopicIDPartition{ID: kafka.TopicID{1}, Partition: int32(i)}}
			w.partitions = append(w.partitions, p)
			w.lead(p, 2, 1)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		running.Go(func() { _ = w.fetcher.Run(ctx) })
		synctest.Wait()
		body(w)
	})
}

func oneThread() Config {
	return Config{
		Threads: 1, MinBytes: 1, MaxWait: 500 * time.Millisecond, MaxBytes: 1000, MaxPartitionBytes: 100,
		Backoff: time.Second, Timeout: 30 * time.Second,
	}
}

func (w *world) take() []Partition {
	w.mu.Lock()
	defer w.mu.Unlock()
	news := w.news
	w.news = nil
	return news
}

// lead has the metadata name a leader.
func (w *world) lead(p *partition, by kafka.BrokerID, epoch kafka.LeaderEpoch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p.next.Leader, p.next.Epoch = by, epoch
	w.news = append(w.news, p)
	retry.Wake(w.changed)
}

func (w *world) open(_ context.Context, id kafka.BrokerID) (Line, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	l := w.leaders[id]
	if l.gone {
		return nil, errors.New("nobody listens")
	}
	l.lines++
	l.opened++
	return &line{leader: l}, nil
}

// produce gives a leader more records.
func (w *world) produce(to kafka.BrokerID, partition int32, records int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	l := w.leaders[to]
	l.ends[partition] += records
	close(l.news)
	l.news = make(chan struct{})
}

// said are the requests that a leader has had since the last call, without those that only go on waiting.
func (w *world) said(to kafka.BrokerID) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	l := w.leaders[to]
	said := slices.DeleteFunc(l.requests, func(request string) bool { return request == "" })
	l.requests = nil
	return said
}

func (l *line) Close() {
	l.world.mu.Lock()
	defer l.world.mu.Unlock()
	l.lines--
}

func (l *line) Send(ctx, calm context.Context, request kmsg.Request, patience time.Duration) (kmsg.Response, error) {
	asked := request.(*kmsg.FetchRequest)
	late := time.After(time.Duration(asked.MaxWaitMillis) * time.Millisecond)
	l.note(asked)
	hurry := calm.Done()
	for waits := true; ; {
		answer, gone, news := l.answer()
		switch {
		case gone:
			waits, late, news = true, time.After(patience), nil
		case !waits || len(answer.Topics[0].Partitions) > 0:
			return answer, nil
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-news:
		case <-hurry:
			waits, hurry = false, nil
		case <-late:
			if gone {
				return nil, errors.New("no answer")
			}
			waits = false
		}
	}
}

// note takes over what a request says, and keeps it as text.
func (l *line) note(asked *kmsg.FetchRequest) {
	l.world.mu.Lock()
	defer l.world.mu.Unlock()
	var text []string
	if asked.SessionEpoch == 0 {
		l.listed, l.epoch = map[int32]int64{}, 0
		text = append(text, "full")
		if asked.SessionID == 0 {
			l.sessions++ // else it takes the place of one
		}
	}
	if asked.SessionEpoch != l.epoch || asked.ReplicaState.ID != 1 || asked.ReplicaState.Epoch != l.world.epoch.Load() {
		l.world.t.Errorf("epoch %d of the session after %d, by %v", asked.SessionEpoch, l.epoch, asked.ReplicaState)
	}
	l.epoch++
	for _, topic := range asked.Topics {
		for _, one := range topic.Partitions {
			l.listed[one.Partition] = one.FetchOffset
			text = append(text, fmt.Sprintf("%d@%d/%d", one.Partition, one.FetchOffset, one.CurrentLeaderEpoch))
		}
	}
	for _, topic := range asked.ForgottenTopics {
		for _, partition := range topic.Partitions {
			delete(l.listed, partition)
			text = append(text, fmt.Sprint("-", partition))
		}
	}
	l.requests = append(l.requests, strings.Join(text, " "))
}

func (l *line) answer() (response *kmsg.FetchResponse, gone bool, news chan struct{}) {
	l.world.mu.Lock()
	defer l.world.mu.Unlock()
	response = kmsg.NewPtrFetchResponse()
	response.SessionID = 9
	topic := kmsg.NewFetchResponseTopic()
	topic.TopicID = [16]byte{1}
	for partition, offset := range l.listed {
		one := kmsg.NewFetchResponseTopicPartition()
		one.Partition, one.ErrorCode = partition, int16(l.errs[partition])
		if one.ErrorCode == 0 {
			one.RecordBatches = make([]byte, max(l.ends[partition]-offset, 0))
		}
		if one.ErrorCode != 0 || len(one.RecordBatches) > 0 {
			topic.Partitions = append(topic.Partitions, one)
		}
	}
	response.Topics = append(response.Topics, topic)
	return response, l.gone, l.news
}

func (w *world) expect(from kafka.BrokerID, want ...string) {
	w.t.Helper()
	synctest.Wait()
	if got := w.said(from); !slices.Equal(got, want) {
		w.t.Errorf("leader %d was asked for %.300q, not %q", from, got, want)
	}
}

func (w *world) expectMetric(name string, want float64) {
	w.t.Helper()
	families, err := w.registry.Gather()
	if err != nil {
		w.t.Fatal(err)
	}
	for _, family := range families {
		if metric := family.Metric[0]; family.GetName() == name {
			if got := metric.GetGauge().GetValue() + metric.GetCounter().GetValue(); got != want {
				w.t.Errorf("%s is %v, want %v", name, got, want)
			}
			return
		}
	}
	w.t.Errorf("there is no %s", name)
}

func TestARequestHasWhatHasChanged(t *testing.T) {
	inWorld(t, 3, oneThread(), func(w *world) {
		w.expect(2, "full 0@0/1 1@0/1 2@0/1")
		time.Sleep(time.Minute)
		w.expect(2)
		w.produce(2, 1, 5)
		w.expect(2, "1@5/1")
		w.lead(w.partitions[2], 2, 2)
		w.expect(2, "2@0/2") // without waiting for the request under way
	})
}

func TestAPartitionThatFailsRests(t *testing.T) {
	inWorld(t, 2, oneThread(), func(w *world) {
		w.said(2)
		w.leaders[2].errs[1] = kafka.FencedLeaderEpoch
		w.produce(2, 0, 1)
		w.expect(2, "0@1/1 -1")
		w.expectMetric(restingMetric, 1)
		w.expectMetric("kafka_server_brokertopicmetrics_replicationbytesin_total", 1)
		w.produce(2, 0, 1)
		w.expect(2, "0@2/1")
		delete(w.leaders[2].errs, 1)
		time.Sleep(2 * time.Second)
		w.expect(2, "1@0/1")
		w.expectMetric(restingMetric, 0)
	})
}

func TestPartitionsFollowTheirLeaders(t *testing.T) {
	inWorld(t, 2, oneThread(), func(w *world) {
		w.said(2)
		w.lead(w.partitions[0], 3, 2)
		time.Sleep(time.Second)
		w.expect(2, "-0")
		w.expect(3, "full 0@0/2")
		w.leaders[2].gone = true // it still has a request, and says nothing
		time.Sleep(time.Second)
		w.lead(w.partitions[1], 3, 2)
		time.Sleep(time.Second)
		w.expect(3, "1@0/2")
		if lines := w.leaders[2].lines; lines != 0 {
			t.Errorf("%d connections to a leader of nothing", lines)
		}
		w.lead(w.partitions[0], kafka.NoBroker, 3)
		w.lead(w.partitions[1], kafka.NoBroker, 3)
		synctest.Wait()
		if lines := w.leaders[3].lines; lines != 0 || len(w.fetcher.partition) != 0 {
			t.Errorf("%d connections, %d partitions without leaders", lines, len(w.fetcher.partition))
		}
	})
}

func TestALeaderThatComesBackIsToldEverything(t *testing.T) {
	inWorld(t, 2, oneThread(), func(w *world) {
		w.produce(2, 0, 3)
		w.expect(2, "full 0@0/1 1@0/1", "0@3/1")
		w.leaders[2].gone = true
		time.Sleep(time.Hour)
		w.said(2)
		w.leaders[2].gone = false
		time.Sleep(2 * time.Second)
		w.expect(2, "full 0@3/1 1@0/1")
	})
}

func TestANewRegistrationProvesEverythingAgain(t *testing.T) {
	inWorld(t, 2, oneThread(), func(w *world) {
		w.produce(2, 0, 3)
		w.expect(2, "full 0@0/1 1@0/1", "0@3/1")
		w.epoch.Store(8)
		time.Sleep(time.Second)
		w.expect(2, "full 0@3/1 1@0/1")
		if sessions := w.leaders[2].sessions; sessions != 1 {
			t.Errorf("the leader is left with %d sessions", sessions)
		}
	})
}

func TestThreadsShareTheLeaders(t *testing.T) {
	inWorld(t, 4, oneThread(), func(w *world) {
		w.expect(2, "full 0@0/1 1@0/1 2@0/1 3@0/1")
		w.fetcher.SetThreads(2)
		synctest.Wait()
		said := w.said(2)
		slices.Sort(said)
		if want := []string{"full 0@0/1 2@0/1", "full 1@0/1 3@0/1"}; !slices.Equal(said, want) || w.leaders[2].lines != 2 {
			t.Errorf("%d connections on which the leader was asked for %q", w.leaders[2].lines, said)
		}
	})
}

func TestQuietPartitionsCostNothing(t *testing.T) {
	inWorld(t, 10_000, oneThread(), func(w *world) {
		time.Sleep(time.Second)
		w.said(2)
		w.produce(2, 77, 1)
		w.expect(2, "77@1/1")
		time.Sleep(time.Minute)
		w.expect(2)
	})
}

const restingMetric = "kafka_server_replicafetchermanager_failedpartitionscount"

// change alters partitions or leaders, and has leader 2 look at the request that waits.
func (w *world) change(alter func()) {
	w.mu.Lock()
	alter()
	w.mu.Unlock()
	w.produce(2, 0, 0)
	synctest.Wait()
}

func TestALogThatHasFailedProvesNothingUnderANewRegistration(t *testing.T) {
	inWorld(t, 2, oneThread(), func(w *world) {
		w.said(2)
		w.change(func() { w.partitions[1].err = kafka.KafkaStorageError })
		w.epoch.Store(8)
		time.Sleep(time.Minute)
		w.expect(2, "full 0@0/1")
	})
}

func TestRestsBeginShortIfTheErrorPasses(t *testing.T) {
	for code, rests := range map[kafka.Errno][]int{
		kafka.UnknownLeaderEpoch: {10, 20, 40, 80, 160, 320, 640, 1000, 1000},
		kafka.KafkaStorageError:  {1000, 1000},
	} {
		inWorld(t, 2, oneThread(), func(w *world) {
			w.change(func() { w.leaders[2].errs[1] = code })
			w.said(2)
			for _, rest := range rests {
				time.Sleep(time.Duration(rest)*time.Millisecond - 1)
				w.expect(2)
				time.Sleep(1)
				w.expect(2, "1@0/1", "-1")
			}
		})
	}
}

func TestANewLeaderEpochEndsARest(t *testing.T) {
	inWorld(t, 2, oneThread(), func(w *world) {
		w.change(func() { w.leaders[2].errs[1] = kafka.KafkaStorageError })
		w.change(func() { clear(w.leaders[2].errs) })
		w.said(2)
		w.lead(w.partitions[1], 2, 2)
		w.expect(2, "1@0/2")
		w.expectMetric(restingMetric, 0)
	})
}

func TestANewLeaderEpochEndsThePauseAfterAFailedConnection(t *testing.T) {
	inWorld(t, 1, oneThread(), func(w *world) {
		w.change(func() { w.leaders[3].gone = true })
		w.lead(w.partitions[0], 3, 2)
		w.expect(3)
		w.change(func() { w.leaders[3].gone = false })
		w.lead(w.partitions[0], 3, 3)
		w.expect(3, "full 0@0/3")
	})
}

func TestRestsEndWithTheirWorker(t *testing.T) {
	inWorld(t, 1, oneThread(), func(w *world) {
		w.change(func() { w.leaders[2].errs[0] = kafka.NotLeaderOrFollower })
		w.expectMetric(restingMetric, 1)
		w.lead(w.partitions[0], 3, 2)
		w.expect(3, "full 0@0/2")
		w.expectMetric(restingMetric, 0)
	})
}

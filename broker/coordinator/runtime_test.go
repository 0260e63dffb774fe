package coordinator

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// harness runs a runtime with one partition in fake time.
type harness struct {
	t       *testing.T
	runtime *Runtime
	store   *memoryStore
	log     *memoryLog
	stop    func()

	mu      sync.Mutex // guards the fields below, which the shard's goroutine uses
	loaded  int
	lost    int
	failing error // of Loaded
}

func newHarness(t *testing.T) *harness {
	h := &harness{t: t, store: newMemoryStore(), log: &memoryLog{}}
	h.runtime = New(Options{
		Topic: "t", Store: h.store, Logger: discard, Registerer: prometheus.NewRegistry(),
		Loaded: func(s *Shard) error {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.loaded++
			s.State = content(t, s)
			return h.failing
		},
		Lost: func(*Shard) {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.lost++
		},
	})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- h.runtime.Run(ctx) }()
	h.stop = func() {
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Errorf("Run ended with %v", err)
		}
	}
	h.runtime.SetTopic(kafka.TopicID{9}, 1)
	return h
}

// counts tells how often a shard was loaded and lost.
func (h *harness) counts() (loaded, lost int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.loaded, h.lost
}

func (h *harness) failLoads(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failing = err
}

// stateOf is what Loaded has made of a shard.
func stateOf(s *Shard) []string {
	s.Lock()
	defer s.Unlock()
	state, _ := s.State.([]string)
	return state
}

// lead begins an epoch and waits until there is nothing more to do.
func (h *harness) lead(epoch kafka.LeaderEpoch) *memoryJournal {
	journal := h.log.lead(epoch)
	h.runtime.Lead(0, epoch, journal)
	synctest.Wait()
	return journal
}

func (h *harness) find(want kafka.Errno) *Shard {
	h.t.Helper()
	shard, err := h.runtime.Find("a group")
	if code := kafka.CodeOf(err); code != want {
		h.t.Fatalf("the shard is found with %v, not %v", err, want)
	}
	return shard
}

// write appends records and returns what becomes of them.
func (h *harness) write(s *Shard, records ...Record) *Promise[error] {
	h.t.Helper()
	s.Lock()
	defer s.Unlock()
	end, err := s.Append(nil, records...)
	if err != nil {
		h.t.Fatal(err)
	}
	promise := NewPromise[error]()
	s.Await(end, func(err error) {
		s.Lock() // may be taken
		defer s.Unlock()
		promise.Resolve(err)
	})
	return promise
}

func (h *harness) state() string {
	synctest.Wait()
	h.t.Helper()
	for _, state := range []string{"loading", "serving", "failed"} {
		text := `# HELP firn_coordinator_partitions Partitions of an internal topic that this broker coordinates, by state.
# TYPE firn_coordinator_partitions gauge
`
		for _, other := range []string{"failed", "loading", "serving"} {
			text += `firn_coordinator_partitions{state="` + other + `",topic="t"} ` + map[bool]string{true: "1", false: "0"}[other == state] + "\n"
		}
		if testutil.CollectAndCompare(h.runtime.metrics, strings.NewReader(text)) == nil {
			return state
		}
	}
	return "none"
}

func settled(t *testing.T, promise *Promise[error], want kafka.Errno) {
	t.Helper()
	synctest.Wait()
	select {
	case <-promise.Done():
		if code := kafka.CodeOf(promise.Value()); code != want {
			t.Errorf("the answer is %v, not %v", promise.Value(), want)
		}
	default:
		t.Errorf("no answer, and it should be %v", want)
	}
}

func TestAnAnswerWaitsUntilTheViewHasIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		defer h.stop()
		journal := h.lead(1)
		shard := h.find(kafka.None)
		h.log.held = true
		first, second := h.write(shard, set("a", "1")), h.write(shard, set("a", "2"), set("b", "3"))
		synctest.Wait()
		select {
		case <-first.Done():
			t.Fatal("it is answered before the high watermark has passed it")
		default:
		}
		if got := content(t, shard); len(got) != 0 {
			t.Fatalf("the view is ahead of the high watermark: %v", got)
		}
		journal.release(h.runtime, 0)
		settled(t, first, kafka.None)
		settled(t, second, kafka.None)
		if got := content(t, shard); !slices.Equal(got, []string{"a=2", "b=3"}) {
			t.Errorf("the view has %v", got)
		}
	})
}

// What the journal had when the broker began to lead it is in the view before anybody is served, even what is not
// committed then.
func TestAShardServesOnceItHasAllThatWasThere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		defer h.stop()
		h.find(kafka.NotCoordinator)
		h.runtime.AwaitLoaded(t.Context()) // there are none
		h.log.append(1, batchOf(nil, set("a", "1")))
		h.log.held = true
		h.log.append(1, batchOf(nil, set("b", "2")))
		journal := h.lead(2)
		h.find(kafka.CoordinatorLoadInProgress)
		if h.state() != "loading" {
			t.Errorf("the shard is %s", h.state())
		}
		if serving, loading := h.runtime.Shards(); len(serving) != 0 || !loading {
			t.Errorf("%d shards serve, others load: %v", len(serving), loading)
		}
		if !h.runtime.Loading("somebody") || h.runtime.Loading() {
			t.Error("the coordinator of somebody is loading, and that of nobody is not")
		}
		begun := time.Now()
		time.AfterFunc(time.Minute, func() { journal.release(h.runtime, 0) })
		h.runtime.AwaitLoaded(t.Context(), "somebody")
		h.runtime.AwaitLoaded(t.Context())
		if waited := time.Since(begun); waited != time.Minute || h.runtime.Loading("somebody") {
			t.Errorf("waited for %v", waited)
		}
		shard := h.find(kafka.None)
		if serving, loading := h.runtime.Shards(); len(serving) != 1 || serving[0] != shard || loading {
			t.Errorf("%d shards serve, others load: %v", len(serving), loading)
		}
		if got := stateOf(shard); !slices.Equal(got, []string{"a=1", "b=2"}) {
			t.Errorf("it was loaded with %v", got)
		}
		if partition, ok := h.runtime.PartitionOf("a group"); !ok || partition != shard.Partition() || shard.Epoch() != 2 {
			t.Errorf("partition %d, %v", partition, ok)
		}
	})
}

func TestWhoLosesTheLeadershipAnswersNotCoordinator(t *testing.T) {
	for name, lose := range map[string]func(h *harness){
		"resigned":        func(h *harness) { h.runtime.Resign(0) },
		"of a later term": func(h *harness) { h.lead(2) },
		"stopped":         func(h *harness) { h.stop(); h.stop = func() {} },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHarness(t)
				defer func() { h.stop() }()
				h.lead(1)
				shard := h.find(kafka.None)
				h.log.held = true
				waiting := h.write(shard, set("a", "1"))
				lose(h)
				settled(t, waiting, kafka.NotCoordinator)
				shard.Lock()
				defer shard.Unlock()
				_, lost := h.counts()
				if err := shard.Serving(); !errors.Is(err, kafka.NotCoordinator) || shard.State != nil || lost != 1 {
					t.Errorf("afterwards the shard says %v, with state %v, lost %d times", err, shard.State, lost)
				}
				if _, err := shard.Append(nil, set("a", "2")); !errors.Is(err, kafka.NotCoordinator) {
					t.Errorf("it appends: %v", err)
				}
			})
		})
	}
}

// The same leadership told again changes nothing; another one begins once the one before has let go of the view.
func TestTermsFollowEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		defer h.stop()
		h.lead(1)
		shard := h.find(kafka.None)
		settled(t, h.write(shard, set("a", "1")), kafka.None)
		h.lead(1)
		if loaded, _ := h.counts(); h.find(kafka.None) != shard || loaded != 1 {
			t.Error("the same leadership was begun twice")
		}
		h.lead(2)
		next := h.find(kafka.None)
		if loaded, _ := h.counts(); next == shard || loaded != 2 || !slices.Equal(stateOf(next), []string{"a=1"}) {
			t.Errorf("loaded %d times, with %v", loaded, stateOf(next))
		}
		h.runtime.Resign(0)
		h.find(kafka.NotCoordinator)
		if h.state() != "none" {
			t.Errorf("a shard that is not led is %s", h.state())
		}
		h.lead(3)
		settled(t, h.write(h.find(kafka.None), unset("a")), kafka.None)
		if got := content(t, h.find(kafka.None)); len(got) != 0 {
			t.Errorf("the view has %v", got)
		}
	})
}

func TestErrorsOfTheJournalHaveCodesForClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		defer h.stop()
		journal := h.lead(1)
		shard := h.find(kafka.None)
		for rejected, want := range map[kafka.Errno]kafka.Errno{
			kafka.FencedLeaderEpoch:   kafka.NotCoordinator,
			kafka.NotLeaderOrFollower: kafka.NotCoordinator,
			kafka.KafkaStorageError:   kafka.NotCoordinator,
			kafka.NotEnoughReplicas:   kafka.CoordinatorNotAvailable,
			kafka.MessageTooLarge:     kafka.MessageTooLarge,
			kafka.InvalidTxnState:     kafka.InvalidTxnState,
		} {
			journal.reject = rejected
			shard.Lock()
			_, err := shard.Append(nil, set("a", "1"))
			shard.Unlock()
			if kafka.CodeOf(err) != want || !strings.Contains(err.Error(), rejected.Error()) {
				t.Errorf("%v becomes %v", rejected, err)
			}
		}
	})
}

// What cannot be read, or made into a state, is tried again; meanwhile the clients are sent to look elsewhere.
func TestAShardThatFailsIsTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		defer h.stop()
		h.failLoads(errors.New("no such format"))
		journal := h.lead(1)
		h.find(kafka.NotCoordinator)
		h.failLoads(nil)
		time.Sleep(retryAfter)
		synctest.Wait()
		shard := h.find(kafka.None)
		h.log.held = true
		waiting := h.write(shard, set("a", "1"))
		journal.breakReads(kafka.KafkaStorageError)
		journal.release(h.runtime, 0)
		settled(t, waiting, kafka.NotCoordinator)
		h.find(kafka.NotCoordinator)
		if _, lost := h.counts(); h.state() != "failed" || lost != 1 {
			t.Errorf("the shard is %s, lost %d times", h.state(), lost)
		}
		journal.breakReads(nil)
		time.Sleep(retryAfter)
		synctest.Wait()
		if got := stateOf(h.find(kafka.None)); !slices.Equal(got, []string{"a=1"}) {
			t.Errorf("what was appended is %v", got)
		}
	})
}

// A node that stops has nobody wait for others, and answers what was appended.
func TestADrainedRuntimeAnswersWhatWasAppended(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		defer h.stop()
		journal := h.lead(1)
		shard := h.find(kafka.None)
		h.log.held = true
		waiting := h.write(shard, set("a", "1"))
		h.runtime.Drain()
		h.find(kafka.CoordinatorNotAvailable)
		if _, lost := h.counts(); lost != 1 {
			t.Errorf("lost %d times", lost)
		}
		h.lead(2) // begins nothing any more
		journal.release(h.runtime, 0)
		settled(t, waiting, kafka.None)
	})
}

// The journal may follow another leader before the shard hears of that, and one that is drained never does. What the
// view applies then at the offsets of those who wait need not be their records.
func TestRecordsThatTheNextLeaderLacksAreNotAnswered(t *testing.T) {
	for name, epoch := range map[string]kafka.LeaderEpoch{"its own come in their place": 3, "older ones do": 1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHarness(t)
				defer h.stop()
				h.log.append(1, batchOf(nil, set("a", "1")))
				journal := h.lead(2)
				shard := h.find(kafka.None)
				h.log.held = true
				first, second := h.write(shard, set("b", "2")), h.write(shard, set("c", "3"))
				h.runtime.Drain()
				h.follow()
				kept, code := int64(2), kafka.None
				if epoch == 1 {
					kept, code = 1, kafka.NotCoordinator
				}
				h.log.cut(kept)
				appendMany(h.log, epoch, 2)
				journal.release(h.runtime, 0)
				settled(t, first, code)
				settled(t, second, kafka.NotCoordinator)
			})
		})
	}
}

func TestWhatATransactionHasStagedIsSeenUntilItEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		defer h.stop()
		h.lead(1)
		h.runtime.AwaitLoaded(t.Context()) // they are
		shard := h.find(kafka.None)
		settled(t, h.write(shard, set("a", "1")), kafka.None)
		shard.Lock()
		end, err := shard.Append(&Producer{ID: 5}, set("a", "2"))
		if err != nil {
			t.Fatal(err)
		}
		staged := NewPromise[error]()
		shard.Await(end, staged.Resolve)
		shard.Unlock()
		settled(t, staged, kafka.None)
		if got := content(t, shard); !shard.Staged([]byte("a")) || !slices.Equal(got, []string{"a=1"}) {
			t.Errorf("staged %v, the view has %v", shard.Staged([]byte("a")), got)
		}
		h.lead(2) // the transaction outlives the leadership
		shard = h.find(kafka.None)
		if !shard.Staged([]byte("a")) || shard.Staged([]byte("b")) || len(shard.StagedKeys(nil)) != 1 {
			t.Error("what is staged is forgotten")
		}
		h.log.append(2, markerOf(5, record.Commit)) // by whoever writes markers
		h.runtime.Advanced(0)
		synctest.Wait()
		if got := content(t, shard); shard.Staged([]byte("a")) || !slices.Equal(got, []string{"a=2"}) {
			t.Errorf("staged %v, the view has %v", shard.Staged([]byte("a")), got)
		}
	})
}

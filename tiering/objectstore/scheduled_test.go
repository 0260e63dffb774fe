package objectstore

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// scheduledStore has one object, and has seen enough reads to know the usual latency of 30 ms.
type scheduledStore struct {
	*Scheduled
	t       *testing.T
	faulty  *Faulty
	content []byte

	mu    sync.Mutex
	calls int
}

func newScheduledStore(t *testing.T) *scheduledStore {
	s := &scheduledStore{t: t, content: []byte("the content of the object")}
	s.faulty = NewFaulty(NewMemory(), func(Call, Fault) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.calls++
	})
	s.Scheduled = NewScheduled(s.faulty, NewLimiter())
	if err := putString(t.Context(), s, "key", string(s.content)); err != nil {
		t.Fatal(err)
	}
	s.delay()
	for range 2 * readsPerRepeat {
		s.read(t.Context())
	}
	s.takeCalls()
	return s
}

// delay gives the next calls their faults, and all later ones the usual latency.
func (s *scheduledStore) delay(faults ...Fault) {
	var rules []Rule
	for _, fault := range faults {
		rules = append(rules, Rule{When: Times(1, 1, Always()), Then: fault})
	}
	s.faulty.SetRules(append(rules, Rule{When: Always(), Then: Delay(30 * time.Millisecond)})...)
}

func (s *scheduledStore) read(ctx context.Context) time.Duration {
	began, got := time.Now(), make([]byte, len(s.content))
	if n, err := s.Get(ctx, "key", 0, got); err != nil || !bytes.Equal(got[:n], s.content) {
		s.t.Errorf("read %q: %v", got[:n], err)
	}
	return time.Since(began)
}

func (s *scheduledStore) takeCalls() (calls int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	calls, s.calls = s.calls, 0
	return calls
}

func TestAnUnusuallySlowReadIsRepeated(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		faults []Fault
		took   time.Duration
		calls  int
	}{
		"usual":                   {nil, 30 * ms, 1},
		"the second is faster":    {[]Fault{Delay(time.Second)}, 90 * ms, 2},
		"the first hangs":         {[]Fault{Stall()}, 90 * ms, 2},
		"the first is faster":     {[]Fault{Delay(70 * ms), Stall()}, 70 * ms, 2},
		"a long, steady transfer": {[]Fault{At(NewDistant(1))}, 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScheduledStore(t)
				if c.took == 0 {
					s.content = make([]byte, 8<<20)
					if err := putString(t.Context(), s, "key", string(s.content)); err != nil {
						t.Fatal(err)
					}
					s.takeCalls()
				}
				s.delay(c.faults...)
				if took, calls := s.read(t.Context()), s.takeCalls(); c.took > 0 && took != c.took || calls != c.calls {
					t.Errorf("%d requests in %s", calls, took)
				}
			})
		})
	}
}

func TestAnUnusuallySlowListingIsRepeatedAndVisitsEachObjectOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScheduledStore(t)
		list := func(faults ...Fault) time.Duration {
			s.delay(faults...)
			began, visits := time.Now(), 0
			err := s.List(t.Context(), "", "", func(ObjectInfo) error {
				visits++
				time.Sleep(time.Second)
				return nil
			})
			if err != nil || visits != 1 {
				t.Errorf("%d visits: %v", visits, err)
			}
			return time.Since(began) - time.Second
		}
		for range 2 * readsPerRepeat {
			list()
		}
		if calls := s.takeCalls(); calls != 2*readsPerRepeat {
			t.Errorf("slow visits cause %d requests", calls)
		}
		if took := list(Delay(200 * time.Millisecond)); took != 90*time.Millisecond {
			t.Errorf("with a faster second request, the listing takes %s", took)
		}
		if took := list(Delay(70 * time.Millisecond)); took != 70*time.Millisecond {
			t.Errorf("with a slower second request, the listing takes %s", took)
		}
	})
}

func TestRepeatsAddAtMostFivePercent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScheduledStore(t)
		const reads = 2000
		for i := range reads {
			if s.delay(); i%12 == 0 {
				s.delay(Delay(time.Second))
			}
			s.read(t.Context())
		}
		if repeated := s.takeCalls() - reads; repeated < reads/25 || repeated > (reads+2*readsPerRepeat)/20 {
			t.Errorf("%d of %d reads are repeated", repeated, reads)
		}
	})
}

func TestNothingIsRepeatedAfterASlowDownOrOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScheduledStore(t)
		s.delay(Delay(time.Second))
		if took := s.read(WithoutRepeats(t.Context())); took != time.Second {
			t.Errorf("without repeats, the read takes %s", took)
		}
		s.limiter.observe(http.StatusServiceUnavailable)
		s.delay(Delay(time.Second))
		if took := s.read(t.Context()); took != time.Second {
			t.Errorf("after a 503, the read takes %s", took)
		}
	})
}

func TestACancelledReadEndsBothRequestsAndFreesTheirSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScheduledStore(t)
		s.delay(Stall(), Stall())
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := s.Get(ctx, "key", 0, make([]byte, 1)); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the read ends with %v", err)
		}
		if calls := s.takeCalls(); calls != 2 || s.limiter.inFlight != 0 || len(s.limiter.flows) != 0 {
			t.Errorf("%d requests, %d still in flight, %d flows", calls, s.limiter.inFlight, len(s.limiter.flows))
		}
	})
}

func TestFlowsShareTheStoreAndANewOneDoesNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScheduledStore(t)
		began := time.Now()
		var readers sync.WaitGroup
		var mu sync.Mutex
		done := map[string]time.Duration{}
		for i, reads := range []int{100 * MaxRequests, 5 * MaxRequests} {
			name := []string{"large", "small"}[i]
			for range reads {
				readers.Go(func() {
					s.read(WithFlow(t.Context(), name))
					mu.Lock()
					defer mu.Unlock()
					done[name] = time.Since(began)
				})
			}
			synctest.Wait()
		}
		time.Sleep(time.Millisecond)
		if took := s.read(WithFlow(t.Context(), "look-up")); took != 30*time.Millisecond {
			t.Errorf("a look-up beside two replays takes %s", took)
		}
		readers.Wait()
		if done["small"] > 12*30*time.Millisecond || done["large"] > 107*30*time.Millisecond {
			t.Errorf("the flows end after %v", done)
		}
	})
}

func TestAFixedLimiterHasNoSpareSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := NewFixedLimiter(16)
		granted := make(chan *Slot, 40)
		for i := range cap(granted) {
			go func() {
				if slot, err := limiter.Acquire(WithFlow(t.Context(), i)); err == nil {
					granted <- slot
				}
			}()
		}
		var counts []int
		for _, limit := range []int{16, 24, 40} {
			limiter.SetLimit(limit)
			synctest.Wait()
			counts = append(counts, len(granted))
		}
		if !slices.Equal(counts, []int{16, 24, 40}) {
			t.Errorf("requests in flight: %v", counts)
		}
	})
}

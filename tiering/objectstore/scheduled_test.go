package objectstore_test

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

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// scheduledStore has one object, and has seen enough reads to know the usual latency of 30 ms.
type scheduledStore struct {
	*objectstore.Scheduled
	t       *testing.T
	faulty  *objectstoretest.Faulty
	content []byte

	mu    sync.Mutex
	calls int
}

func newScheduledStore(t *testing.T) *scheduledStore {
	s := &scheduledStore{t: t, content: []byte("the content of the object")}
	s.faulty = objectstoretest.NewFaulty(objectstore.NewMemory(), func(objectstoretest.Call, objectstoretest.Fault) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.calls++
	})
	s.Scheduled = objectstore.NewScheduled(s.faulty, objectstore.NewLimiter())
	if err := putString(t.Context(), s, "key", string(s.content)); err != nil {
		t.Fatal(err)
	}
	s.delay()
	for range 2 * objectstore.ReadsPerRepeat {
		s.read(t.Context())
	}
	s.takeCalls()
	return s
}

// delay gives the next calls their faults, and all later ones the usual latency.
func (s *scheduledStore) delay(faults ...objectstoretest.Fault) {
	var rules []objectstoretest.Rule
	for _, fault := range faults {
		rules = append(rules, objectstoretest.Rule{When: objectstoretest.Times(1, 1, objectstoretest.Always()), Then: fault})
	}
	s.faulty.SetRules(append(rules, objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Delay(30 * time.Millisecond)})...)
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
		faults []objectstoretest.Fault
		took   time.Duration
		calls  int
	}{
		"usual":                   {nil, 30 * ms, 1},
		"the second is faster":    {[]objectstoretest.Fault{objectstoretest.Delay(time.Second)}, 90 * ms, 2},
		"the first hangs":         {[]objectstoretest.Fault{objectstoretest.Stall()}, 90 * ms, 2},
		"the first is faster":     {[]objectstoretest.Fault{objectstoretest.Delay(70 * ms), objectstoretest.Stall()}, 70 * ms, 2},
		"a long, steady transfer": {[]objectstoretest.Fault{objectstoretest.At(objectstoretest.NewDistant(1))}, 0, 1},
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
		list := func(faults ...objectstoretest.Fault) time.Duration {
			s.delay(faults...)
			began, visits := time.Now(), 0
			err := s.List(t.Context(), "", "", func(objectstore.ObjectInfo) error {
				visits++
				time.Sleep(time.Second)
				return nil
			})
			if err != nil || visits != 1 {
				t.Errorf("%d visits: %v", visits, err)
			}
			return time.Since(began) - time.Second
		}
		for range 2 * objectstore.ReadsPerRepeat {
			list()
		}
		if calls := s.takeCalls(); calls != 2*objectstore.ReadsPerRepeat {
			t.Errorf("slow visits cause %d requests", calls)
		}
		if took := list(objectstoretest.Delay(200 * time.Millisecond)); took != 90*time.Millisecond {
			t.Errorf("with a faster second request, the listing takes %s", took)
		}
		if took := list(objectstoretest.Delay(70 * time.Millisecond)); took != 70*time.Millisecond {
			t.Errorf("with a slower second request, the listing takes %s", took)
		}
	})
}

func TestRepeatsAddAtMostFivePercent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScheduledStore(t)
		const reads = 2000
		for i := range reads {
			s.delay()
			if i%12 == 0 {
				s.delay(objectstoretest.Delay(time.Second))
			}
			s.read(t.Context())
		}
		if repeated := s.takeCalls() - reads; repeated < reads/25 || repeated > (reads+2*objectstore.ReadsPerRepeat)/20 {
			t.Errorf("%d of %d reads are repeated", repeated, reads)
		}
	})
}

func TestNothingIsRepeatedAfterASlowDownOrOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScheduledStore(t)
		s.delay(objectstoretest.Delay(time.Second))
		if took := s.read(objectstore.WithoutRepeats(t.Context())); took != time.Second {
			t.Errorf("without repeats, the read takes %s", took)
		}
		s.Limiter().Observe(http.StatusServiceUnavailable)
		s.delay(objectstoretest.Delay(time.Second))
		if took := s.read(t.Context()); took != time.Second {
			t.Errorf("after a 503, the read takes %s", took)
		}
	})
}

func TestACancelledReadEndsBothRequestsAndFreesTheirSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScheduledStore(t)
		s.delay(objectstoretest.Stall(), objectstoretest.Stall())
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := s.Get(ctx, "key", 0, make([]byte, 1)); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the read ends with %v", err)
		}
		if calls := s.takeCalls(); calls != 2 || s.Limiter().InFlight() != 0 || s.Limiter().Flows() != 0 {
			t.Errorf("%d requests, %d still in flight, %d flows", calls, s.Limiter().InFlight(), s.Limiter().Flows())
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
		for i, reads := range []int{100 * objectstore.MaxRequests, 5 * objectstore.MaxRequests} {
			name := []string{"large", "small"}[i]
			for range reads {
				readers.Go(func() {
					s.read(objectstore.WithFlow(t.Context(), name))
					mu.Lock()
					defer mu.Unlock()
					done[name] = time.Since(began)
				})
			}
			synctest.Wait()
		}
		time.Sleep(time.Millisecond)
		if took := s.read(objectstore.WithFlow(t.Context(), "look-up")); took != 30*time.Millisecond {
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
		limiter := objectstore.NewFixedLimiter(16)
		granted := make(chan *objectstore.Slot, 40)
		for i := range cap(granted) {
			go func() {
				if slot, err := limiter.Acquire(objectstore.WithFlow(t.Context(), i)); err == nil {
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

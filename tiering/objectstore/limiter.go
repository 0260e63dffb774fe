package objectstore

import (
	"container/list"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/system/watchdog"
)

const (
	// MaxRequests is the maximum number of concurrent requests to a store, not counting the Limiter's spare slots. Four
	// transfers saturate a local network, but a distant region needs about ten times as many. Callers with independent
	// requests should issue this many at once, memory permitting, and let the Limiter schedule them.
	MaxRequests = 64
	// spareShare is the number of regular request slots per spare slot. Spare slots serve flows with no request in flight
	// and hedged reads (see Scheduled), so that neither waits behind long transfers.
	spareShare = 8
	// MaxConnections is the number of connections that a store needs: one for each regular or spare request slot.
	MaxConnections = MaxRequests + MaxRequests/spareShare
	// cutInterval is the minimum time between two reductions of the limit. It keeps throttling responses to requests that
	// were already in flight from reducing the limit again.
	cutInterval = time.Second
)

type flowKey struct{}

// WithFlow returns a context whose requests belong to a flow, such as one consumer, one look-up or one background job.
// Flows share a store equally. The key must be comparable. All requests without a flow form one flow.
func WithFlow(ctx context.Context, key any) context.Context {
	return context.WithValue(ctx, flowKey{}, key)
}

// FlowOf returns the key that WithFlow has set, or nil.
func FlowOf(ctx context.Context) any { return ctx.Value(flowKey{}) }

// Limiter schedules the requests of one process to one store. A free slot goes to the flow (see WithFlow) with the
// fewest requests in flight, and within a flow to the oldest request. The concurrency limit adapts by AIMD, as in TCP:
// a throttling response halves it, and each success raises it by 1/limit, up to MaxRequests.
type Limiter struct {
	// Ignores reports whether a response is unrelated to the store's load, and so must not change the limit. It may be
	// nil. A Backend may set it in Connect.
	Ignores func(*http.Response) bool

	fixed bool

	mu       sync.Mutex // guards the fields below, and those of flows and slots
	limit    float64
	inFlight int
	flows    map[any]*flow // flows with queued or running requests, by key
	waiting  []*flow       // flows with queued requests, in round-robin order
	lastCut  time.Time
}

type flow struct {
	key      any
	inFlight int
	queue    list.List // waiting requests, as *Slot, oldest first
}

// Slot is a Limiter's permit to run one request.
type Slot struct {
	limiter *Limiter
	flow    *flow
	granted chan struct{}
	place   *list.Element // element in flow.queue; nil once the slot is granted
}

// NewLimiter returns an adaptive Limiter whose limit starts at MaxRequests.
func NewLimiter() *Limiter { return &Limiter{limit: MaxRequests, flows: map[any]*flow{}} }

// NewFixedLimiter returns a limiter without spare slots, for a limit that the user has set.
func NewFixedLimiter(requests int) *Limiter {
	return &Limiter{fixed: true, limit: float64(max(requests, 1)), flows: map[any]*flow{}}
}

// SetLimit changes the limit of a fixed limiter. Requests in flight continue.
func (l *Limiter) SetLimit(requests int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.limit = float64(max(requests, 1))
	l.admit()
}

// Limit returns how many requests one flow may have in flight now.
func (l *Limiter) Limit() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return int(l.limit)
}

// Acquire waits until a request of the context's flow may start. The caller releases the slot.
func (l *Limiter) Acquire(ctx context.Context) (*Slot, error) {
	slot, granted := l.enqueue(FlowOf(ctx))
	if granted {
		return slot, nil
	}
	// Report progress to the watchdog while queued. Waiting is not a stall, because the requests ahead have their own
	// timeouts.
	defer watchdog.Poll(ctx, func() bool { return true })()
	select {
	case <-slot.granted:
		return slot, nil
	case <-ctx.Done():
		slot.Release()
		return nil, context.Cause(ctx)
	}
}

func (l *Limiter) enqueue(key any) (slot *Slot, granted bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	slot = &Slot{limiter: l, flow: l.flow(key), granted: make(chan struct{})}
	if slot.flow.queue.Len() == 0 {
		l.waiting = append(l.waiting, slot.flow)
	}
	slot.place = slot.flow.queue.PushBack(slot)
	l.admit()
	return slot, slot.place == nil
}

// acquireSpare returns a slot for a hedged request, without waiting. It returns nil if none is free, or if the store
// has throttled requests and the limit has not recovered yet.
func (l *Limiter) acquireSpare(key any) *Slot {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.limit < MaxRequests || l.inFlight >= l.withSpare() {
		return nil
	}
	slot := &Slot{limiter: l, flow: l.flow(key)}
	slot.flow.inFlight++
	l.inFlight++
	return slot
}

// flow returns the flow for key, creating it if necessary. The caller must hold mu.
func (l *Limiter) flow(key any) *flow {
	if l.flows[key] == nil {
		l.flows[key] = &flow{key: key}
	}
	return l.flows[key]
}

// withSpare returns the concurrency limit including spare slots. The caller must hold mu.
func (l *Limiter) withSpare() int {
	if l.fixed {
		return int(l.limit)
	}
	return int(l.limit) + int(l.limit)/spareShare
}

// Release frees the slot, or removes it from the queue if it was not granted yet. Call it exactly once.
func (s *Slot) Release() {
	l, f := s.limiter, s.flow
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.place == nil {
		f.inFlight--
		l.inFlight--
	} else {
		f.queue.Remove(s.place)
		if f.queue.Len() == 0 {
			l.waiting = slices.DeleteFunc(l.waiting, func(other *flow) bool { return other == f })
		}
	}
	if f.inFlight == 0 && f.queue.Len() == 0 {
		delete(l.flows, f.key)
	}
	l.admit()
}

// admit grants free slots to queued requests. The caller must hold mu.
func (l *Limiter) admit() {
	for len(l.waiting) > 0 && l.inFlight < l.withSpare() {
		turn := 0
		for i, f := range l.waiting {
			if f.inFlight < l.waiting[turn].inFlight {
				turn = i
			}
		}
		f := l.waiting[turn]
		if f.inFlight > 0 && l.inFlight >= int(l.limit) {
			return
		}
		slot := f.queue.Remove(f.queue.Front()).(*Slot)
		l.waiting = slices.Delete(l.waiting, turn, turn+1)
		if f.queue.Len() > 0 {
			l.waiting = append(l.waiting, f)
		}
		f.inFlight++
		l.inFlight++
		slot.place = nil
		close(slot.granted)
	}
}

// observe adapts the limit to the HTTP status of a response.
func (l *Limiter) observe(status int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case status == http.StatusServiceUnavailable, status == http.StatusTooManyRequests:
		if now := time.Now(); now.Sub(l.lastCut) >= cutInterval {
			l.limit, l.lastCut = max(1, l.limit/2), now
		}
	case status < http.StatusInternalServerError:
		l.limit = min(MaxRequests, l.limit+1/l.limit)
		l.admit()
	}
}

// Transport wraps next so that each request first acquires a slot, which it holds until the response body is closed.
// Requests from Scheduled.Get already hold a slot and do not acquire another.
func (l *Limiter) Transport(next http.RoundTripper) http.RoundTripper {
	return limitedTransport{limiter: l, next: next}
}

type limitedTransport struct {
	limiter *Limiter
	next    http.RoundTripper
}

// slotHolder is the context key that marks a request which holds a slot of a limiter.
type slotHolder struct{ limiter *Limiter }

// RoundTrip implements http.RoundTripper.
func (t limitedTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	release := func() {}
	if request.Context().Value(slotHolder{t.limiter}) == nil {
		slot, err := t.limiter.Acquire(request.Context())
		if err != nil {
			if request.Body != nil {
				err = errors.Join(err, request.Body.Close())
			}
			return nil, err
		}
		release = sync.OnceFunc(slot.Release)
	}
	response, err := t.next.RoundTrip(request)
	if err != nil {
		release()
		return nil, err
	}
	if t.limiter.Ignores == nil || !t.limiter.Ignores(response) {
		t.limiter.observe(response.StatusCode)
	}
	response.Body = &releasingBody{ReadCloser: response.Body, release: release}
	return response, nil
}

// releasingBody is a response body that releases the request's slot when it is closed.
type releasingBody struct {
	io.ReadCloser
	release func()
}

// Close implements io.Closer.
func (b *releasingBody) Close() error {
	b.release()
	return b.ReadCloser.Close()
}

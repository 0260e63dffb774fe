package objectstore

import (
	"context"
	"io/fs"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/system/watchdog"
)

// Scheduled is a bucket whose reads wait for a slot of a Limiter. It also hedges reads and listings: if the first byte
// is unusually late, it sends a second request (a repeat), uses whichever responds first, and cancels the other.
type Scheduled struct {
	Bucket
	// OnRepeat is called before each hedged request is sent.
	OnRepeat func()

	limiter         *Limiter
	reads, listings *repeats // hedging policies; nil disables hedging
}

// NewScheduled wraps a bucket.
func NewScheduled(bucket Bucket, limiter *Limiter) *Scheduled {
	return &Scheduled{Bucket: bucket, limiter: limiter, reads: &repeats{}, listings: &repeats{}, OnRepeat: func() {}}
}

// Unwrap returns the bucket, for VersionsOf.
func (s *Scheduled) Unwrap() Bucket { return s.Bucket }

type noRepeatsKey struct{}

// WithoutRepeats returns a context in which Scheduled.Get never hedges a slow read with a second request.
func WithoutRepeats(ctx context.Context) context.Context {
	return context.WithValue(ctx, noRepeatsKey{}, true)
}

// Get implements Bucket.
func (s *Scheduled) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	if len(dst) == 0 {
		return s.Bucket.Get(ctx, key, offset, dst)
	}
	slot, err := s.limiter.Acquire(ctx)
	if err != nil {
		return 0, &Error{Operation: OpGet, Key: key, Status: "cancelled", Err: err}
	}
	defer slot.Release()
	ctx = context.WithValue(ctx, slotHolder{s.limiter}, true)
	if s.reads == nil || ctx.Value(noRepeatsKey{}) != nil {
		return s.Bucket.Get(ctx, key, offset, dst)
	}
	return s.getOrRepeat(ctx, key, offset, dst)
}

// getOrRepeat performs a Get, and hedges it with a second request if it is slow. The second request reads into a
// separate buffer, which is copied to dst if that request wins.
func (s *Scheduled) getOrRepeat(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	var n [2]int
	var data []byte
	winner := s.race(ctx, s.reads, len(dst), func(c *contender) (err error) {
		into := dst
		if c.index > 0 {
			data = make([]byte, len(dst))
			into = data
		}
		n[c.index], err = s.Bucket.Get(c.ctx, key, offset, into)
		return err
	})
	if winner.index > 0 {
		copy(dst, data[:n[1]])
	}
	return n[winner.index], winner.err
}

// List implements Bucket. It does not hold a Limiter slot for the whole listing, because visit may call the bucket.
// Instead, each page request acquires a slot in the HTTP transport.
func (s *Scheduled) List(ctx context.Context, prefix, startAfter string, visit func(ObjectInfo) error) error {
	if s.listings == nil {
		return s.Bucket.List(ctx, prefix, startAfter, visit)
	}
	return s.race(ctx, s.listings, 0, func(c *contender) error {
		return s.Bucket.List(c.ctx, prefix, startAfter, func(info ObjectInfo) error {
			if !c.wins() {
				return fs.SkipAll
			}
			return visit(info)
		})
	}).err
}

// race runs request, and runs it a second time concurrently if the first is unusually slow. It waits for both to end,
// and returns the one that responded first.
func (s *Scheduled) race(ctx context.Context, budget *repeats, bytes int, request func(*contender) error) *contender {
	began := time.Now()
	r := &race{request: request, decided: func() { budget.observe(time.Since(began)) }}
	first, second := r.enter(ctx), r.enter(ctx)
	defer first.cancel()
	defer second.cancel()
	delay, known := budget.delay()
	if !known {
		first.run()
		return first
	}
	repeated := make(chan struct{})
	timer := time.AfterFunc(delay, func() {
		defer close(repeated)
		s.repeat(second, budget, bytes)
	})
	first.run()
	if !timer.Stop() {
		<-repeated
	}
	return r.winner.Load()
}

// repeat makes the second request, if the first has not responded and the limits allow it.
func (s *Scheduled) repeat(second *contender, budget *repeats, bytes int) {
	if second.ctx.Err() != nil {
		return
	}
	slot := s.limiter.acquireSpare(FlowOf(second.ctx))
	if slot == nil {
		return
	}
	if bytes == 0 { // a listing acquires a slot for each page in the transport, so it does not keep this one
		slot.Release()
	} else {
		defer slot.Release()
	}
	if budget.begin(bytes) {
		defer budget.end(bytes)
		s.OnRepeat()
		second.run()
	}
}

// race coordinates a request and its hedged duplicate. The first to report progress or return wins.
type race struct {
	request    func(*contender) error
	decided    func()
	contenders []*contender
	winner     atomic.Pointer[contender]
}

type contender struct {
	race   *race
	index  int
	ctx    context.Context
	cancel context.CancelFunc
	err    error
}

func (r *race) enter(ctx context.Context) *contender {
	c := &contender{race: r, index: len(r.contenders)}
	c.ctx, c.cancel = context.WithCancel(watchdog.OnProgress(ctx, func() { c.wins() }))
	r.contenders = append(r.contenders, c)
	return c
}

func (c *contender) run() {
	c.err = c.race.request(c)
	c.wins()
}

// wins makes c the winner and cancels the other request, unless the race is already decided. It reports whether c is
// the winner.
func (c *contender) wins() bool {
	if c.race.winner.CompareAndSwap(nil, c) {
		c.race.decided()
		for _, other := range c.race.contenders {
			if other != c {
				other.cancel()
			}
		}
	}
	return c.race.winner.Load() == c
}

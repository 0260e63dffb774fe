package objectstore

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/watchdog"
)

// Scheduled is a bucket whose reads wait for a slot of a Limiter. It repeats a read whose first byte is unusually late,
// uses the request that responds first, and cancels the other.
type Scheduled struct {
	Bucket
	limiter  *Limiter
	repeats  *repeats // nil repeats nothing
	onRepeat func()
}

// NewScheduled wraps a bucket.
func NewScheduled(bucket Bucket, limiter *Limiter) *Scheduled {
	return &Scheduled{Bucket: bucket, limiter: limiter, repeats: &repeats{}, onRepeat: func() {}}
}

// Unwrap returns the bucket, for VersionsOf.
func (s *Scheduled) Unwrap() Bucket { return s.Bucket }

type noRepeatsKey struct{}

// WithoutRepeats returns a context whose reads never have a second request in flight.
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
	if s.repeats == nil || ctx.Value(noRepeatsKey{}) != nil {
		return s.Bucket.Get(ctx, key, offset, dst)
	}
	return s.getOrRepeat(ctx, key, offset, dst)
}

// getOrRepeat returns only when both requests have ended, so nothing writes to dst afterwards.
func (s *Scheduled) getOrRepeat(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	began := time.Now()
	r := &race{decided: func() { s.repeats.observe(time.Since(began)) }}
	first, second := r.enter(ctx), r.enter(ctx)
	defer first.cancel()
	defer second.cancel()

	var repeating sync.WaitGroup
	var data []byte // of the second request
	if delay, known := s.repeats.delay(); known {
		repeating.Add(1)
		timer := time.AfterFunc(delay, func() {
			defer repeating.Done()
			data = s.repeat(second, key, offset, len(dst))
		})
		first.get(s.Bucket, key, offset, dst)
		if timer.Stop() {
			repeating.Done()
		}
		repeating.Wait()
	} else {
		first.get(s.Bucket, key, offset, dst)
	}
	if r.winner.Load() == second {
		return copy(dst, data[:second.n]), second.err
	}
	return first.n, first.err
}

// repeat makes the second request of a read, if the first has not responded and the limits allow it.
func (s *Scheduled) repeat(second *contender, key string, offset int64, size int) []byte {
	if second.ctx.Err() != nil {
		return nil
	}
	slot := s.limiter.acquireSpare(FlowOf(second.ctx))
	if slot == nil {
		return nil
	}
	defer slot.Release()
	if !s.repeats.begin(size) {
		return nil
	}
	defer s.repeats.end(size)
	s.onRepeat()
	data := make([]byte, size)
	second.get(s.Bucket, key, offset, data)
	return data
}

// race is won by the first request that reports progress or returns.
type race struct {
	decided    func()
	contenders []*contender
	winner     atomic.Pointer[contender]
}

type contender struct {
	race   *race
	ctx    context.Context
	cancel context.CancelFunc
	n      int
	err    error
}

func (r *race) enter(ctx context.Context) *contender {
	c := &contender{race: r}
	c.ctx, c.cancel = context.WithCancel(watchdog.OnProgress(ctx, c.responded))
	r.contenders = append(r.contenders, c)
	return c
}

func (c *contender) get(bucket Bucket, key string, offset int64, dst []byte) {
	c.n, c.err = bucket.Get(c.ctx, key, offset, dst)
	c.responded()
}

func (c *contender) responded() {
	if !c.race.winner.CompareAndSwap(nil, c) {
		return
	}
	c.race.decided()
	for _, other := range c.race.contenders {
		if other != c {
			other.cancel()
		}
	}
}

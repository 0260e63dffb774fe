package watchdog

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestATimeoutCountsFromTheLastProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outer, cancelOuter := WithTimeout(t.Context(), time.Minute)
		defer cancelOuter()
		inner, cancelInner := WithTimeout(outer, time.Hour)
		defer cancelInner()
		child, cancelChild := context.WithCancel(inner)
		defer cancelChild()
		for range 100 {
			time.Sleep(59 * time.Second)
			Progress(child)
		}
		if err := child.Err(); err != nil {
			t.Fatalf("work that advances has ended: %v", err)
		}
		time.Sleep(61 * time.Second)
		synctest.Wait()
		for i, ctx := range []context.Context{outer, inner, child} {
			if ctx.Err() != context.DeadlineExceeded {
				t.Errorf("context %d: %v", i, ctx.Err())
			}
		}
	})
}

func TestACancellationIsNoTimeout(t *testing.T) {
	parent, cancelParent := context.WithCancel(t.Context())
	ctx, cancel := WithTimeout(parent, time.Hour)
	defer cancel()
	cancelParent()
	<-ctx.Done()
	if ctx.Err() != context.Canceled {
		t.Error(ctx.Err())
	}
}

func TestPollReportsOnlyWhatAdvances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var stuck atomic.Bool
		defer Poll(ctx, func() bool { return !stuck.Load() })()
		time.Sleep(time.Hour)
		early := ctx.Err()
		stuck.Store(true)
		time.Sleep(2 * time.Minute)
		if early != nil || ctx.Err() == nil {
			t.Errorf("while it advanced: %v; afterwards: %v", early, ctx.Err())
		}
	})
}

package memory

import (
	"context"
	"testing"
	"testing/synctest"
)

func TestMemoryMakesThoseWaitWhoWouldNeedTooMuch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewPool(100)
		take := func(n int64) <-chan error {
			done := make(chan error, 1)
			go func() { done <- m.Take(t.Context(), n, nil) }()
			synctest.Wait()
			return done
		}
		if err := m.Take(t.Context(), 70, nil); err != nil {
			t.Fatal(err)
		}
		large, small := take(40), take(20)
		if len(large) != 0 || len(small) != 0 || !m.Contended() {
			t.Error("whoever comes later overtakes, or nobody waits")
		}
		ctx, cancel := context.WithCancel(t.Context())
		gone := make(chan error, 1)
		go func() { gone <- m.Take(ctx, 10, nil) }()
		synctest.Wait()
		cancel()
		if err := <-gone; err == nil {
			t.Error("a wait outlived its context")
		}
		m.Adjust(-10)
		if err := <-large; err != nil {
			t.Error(err)
		}
		m.Adjust(-60)
		if err := <-small; err != nil {
			t.Error(err)
		}
		m.Adjust(1000) // an answer that is there already
		if m.TryTake(1) {
			t.Error("there is room beyond the limit")
		}
		m.Adjust(-1060)
		if err := m.Take(t.Context(), 500, nil); err != nil { // more than there may ever be
			t.Error(err)
		}
		m.Adjust(-500)
		if used := m.used.Load(); used != 0 || m.Contended() {
			t.Errorf("%d bytes are left, contended: %v", used, m.Contended())
		}
	})
}

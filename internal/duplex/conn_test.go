package duplex

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestCallsGoBothWaysAndEndWithTheCallerOrTheStream(t *testing.T) {
	const hang, outer, inner Method[string, string] = 0, 1, 2
	synctest.Test(t, func(t *testing.T) {
		left, right := net.Pipe()
		a, b, ended := New(left), New(right), make(chan string, 2)
		hang.Serve(b, func(ctx context.Context, name string) (string, error) {
			<-ctx.Done()
			ended <- name
			return "", nil
		})
		outer.Serve(b, func(ctx context.Context, text string) (string, error) { return inner.Call(ctx, b, text+" b") })
		inner.Serve(a, func(_ context.Context, text string) (string, error) { return text + " a", nil })
		go a.Run(t.Context())
		go b.Run(t.Context())
		last := make(chan error)
		go func() {
			_, err := hang.Call(t.Context(), a, "patient")
			last <- err
		}()
		brief, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := hang.Call(brief, a, "brief"); !errors.Is(err, context.DeadlineExceeded) || <-ended != "brief" {
			t.Errorf("a cancelled call: %v", err)
		}
		if got, err := outer.Call(t.Context(), a, "x"); got != "x b a" {
			t.Errorf("a nested call beside one that hangs: %q, %v", got, err)
		}
		if _, err := inner.Call(t.Context(), a, ""); err == nil || err.Error() != "unknown method 2" {
			t.Errorf("a call without a handler: %v", err)
		}
		left.Close()
		if err := <-last; !errors.Is(err, ErrClosed) || <-ended != "patient" {
			t.Errorf("a call on a closed stream: %v", err)
		}
	})
}

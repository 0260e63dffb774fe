package lifecycle

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// journal notes what happens, in order. Stop and the parts that it waits for never write at the same time.
type journal struct{ events []string }

func (j *journal) note(event string) { j.events = append(j.events, event) }

// part runs until it is told to stop.
func (j *journal) part(name string) func(context.Context) error {
	return func(ctx context.Context) error {
		<-ctx.Done()
		j.note("end " + name)
		return ctx.Err()
	}
}

func (j *journal) closer(name string, err error) func() error {
	return func() error {
		j.note("close " + name)
		return err
	}
}

func newParts() *Parts { return New(slog.New(slog.DiscardHandler)) }

func TestStopGoesBackTheWayOfTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var done journal
		parts := newParts()
		parts.OnClose("lock", done.closer("lock", nil))
		parts.Run("metadata", done.part("metadata"))
		parts.OnStop(func() { done.note("drain") })
		parts.OnClose("logs", done.closer("logs", nil))
		parts.Run("server", done.part("server"))
		for range 2 { // the second call does nothing
			if err := parts.Stop(t.Context()); err != nil {
				t.Error(err)
			}
		}
		want := []string{"drain", "end server", "end metadata", "close logs", "close lock"}
		if !slices.Equal(done.events, want) {
			t.Errorf("%q, want %q", done.events, want)
		}
	})
}

func TestTheFirstFailureCounts(t *testing.T) {
	for name, end := range map[string]error{"it exited unexpectedly": nil, "the disk is gone": errors.New("the disk is gone")} {
		synctest.Test(t, func(t *testing.T) {
			parts, stop := newParts(), make(chan struct{})
			parts.Run("logs", func(context.Context) error {
				<-stop
				return end
			})
			if parts.Err() != nil {
				t.Error(parts.Err())
			}
			close(stop)
			<-parts.Failed()
			parts.Fail(errors.New("a failure that follows from it"))
			want := "logs: " + name
			if err := parts.Err(); err == nil || err.Error() != want {
				t.Errorf("it says %v, want %s", err, want)
			}
			for range 2 {
				if err := parts.Stop(t.Context()); err == nil || err.Error() != want {
					t.Errorf("the stop says %v, want %s", err, want)
				}
			}
		})
	}
}

func TestStopSaysWhatCannotBeClosedAndClosesTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var done journal
		parts := newParts()
		parts.OnClose("the lock", done.closer("lock", nil))
		parts.OnClose("the logs", done.closer("logs", errors.New("no room")))
		if err := parts.Stop(t.Context()); err == nil || err.Error() != "close the logs: no room" {
			t.Errorf("it says %v", err)
		}
		if want := []string{"close logs", "close lock"}; !slices.Equal(done.events, want) {
			t.Errorf("%q, want %q", done.events, want)
		}
		parts.Fail(errors.New("too late"))
		if parts.Err() != nil {
			t.Errorf("after the stop there is a failure: %v", parts.Err())
		}
	})
}

// What a part still uses is not taken from it: then the end of the process gives it back, as after a crash.
func TestStopGivesUpWhenItsTimeIsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var done journal
		parts, stuck := newParts(), make(chan struct{})
		parts.OnClose("logs", done.closer("logs", nil))
		parts.Run("first", done.part("first"))
		parts.Run("slow", func(context.Context) error {
			<-stuck
			return nil
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := parts.Stop(ctx)
		if !errors.Is(err, context.DeadlineExceeded) || err.Error() != "slow did not stop in time: "+ctx.Err().Error() {
			t.Errorf("it says %v", err)
		}
		if len(done.events) > 0 {
			t.Errorf("after it gave up: %q", done.events)
		}
		close(stuck)
		parts.running[0].cancel() // the test leaves nothing behind
		synctest.Wait()
	})
}

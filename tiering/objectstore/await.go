package objectstore

import (
	"context"
	"errors"
	"time"
)

// StalledAfter is how long readers wait for an unresponsive store before they get an error. It is well below the 30 s
// request timeout of Kafka clients.
const StalledAfter = 15 * time.Second

var errNoResponse = &Error{Operation: OpGet, Status: "unanswered", Kind: ErrUnavailable,
	Err: errors.New("the object store has not responded for " + StalledAfter.String())}

// Await waits for a store request that another goroutine started at time asked, and that closes done when it ends. It
// returns ctx's error if ctx ends, or ErrUnavailable once the request is older than StalledAfter. The timeout counts
// from asked, not from the call, because a consumer would mistake a series of short, empty fetches for the end of the
// log. Await does not cancel the request.
func Await(ctx context.Context, done <-chan struct{}, asked time.Time) error {
	select {
	case <-done:
		return nil
	default:
	}
	stalled := time.NewTimer(time.Until(asked.Add(StalledAfter)))
	defer stalled.Stop()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-stalled.C:
		return errNoResponse
	}
}

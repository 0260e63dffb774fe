package cli

import (
	"context"
	"fmt"
	"io"
	"time"
)

// followed is the last polled state of a broker's background operation.
type followed interface {
	Busy() bool
	Progress() string // a one-line summary
}

// followPoll is the interval at which Follow polls.
const followPoll = 200 * time.Millisecond

// Follow waits for a broker's background operation to finish, and prints each change in its progress. seen is the
// operation's initial state, and again fetches the current one. Cancelling ctx stops the polling, but not the
// operation.
func Follow[T followed](ctx context.Context, seen T, again func() (T, error), progress io.Writer) (T, error) {
	ticker := time.NewTicker(followPoll)
	defer ticker.Stop()
	for said := ""; seen.Busy(); {
		if now := seen.Progress(); now != said {
			fmt.Fprintln(progress, now)
			said = now
		}
		select {
		case <-ctx.Done():
			return seen, fmt.Errorf("the broker continues in the background: %w", context.Cause(ctx))
		case <-ticker.C:
		}
		var err error
		if seen, err = again(); err != nil {
			return seen, err
		}
	}
	return seen, nil
}

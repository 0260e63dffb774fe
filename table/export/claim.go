package export

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/retry"
)

const (
	claimKey = LedgerDir + "/running.json"
	// beatInterval is how often a running export writes a heartbeat to the lock object at claimKey.
	beatInterval = 2 * time.Second
	// beatTimeout is the time without a heartbeat after which the export that holds the lock is presumed dead.
	beatTimeout = 5 * beatInterval
	// beatPollInterval is how often a waiting run polls the lock object at claimKey.
	beatPollInterval = beatInterval / 8
)

// ErrBusy means that another export is writing to the destination.
var ErrBusy = errors.New("another export is running")

// Runner identifies an export process. It is the content of the destination's lock object.
type Runner struct {
	Host  string `json:"host"`
	PID   int    `json:"pid"`
	Since string `json:"since"` // when the process requested the lock, in RFC 3339
	// The last heartbeat, in Unix nanoseconds; only checked for changes, so clock skew is harmless.
	Beat int64 `json:"beat"`
}

// Alone runs work while holding an advisory lock on the destination. It fails with ErrBusy if a live export holds the
// lock. dead reports whether the holder is known to have exited, which avoids waiting for the heartbeat timeout. The
// lock only prevents duplicate work: two concurrent runs would follow the same plan and write the same files.
func (l Ledger) Alone(ctx context.Context, self Runner, dead func(Runner) bool, work func() error) error {
	self.Since, self.Beat = time.Now().UTC().Format(time.RFC3339), time.Now().UnixNano()
	if err := l.claim(ctx, self, dead); err != nil {
		return err
	}
	beating, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for retry.Sleep(beating, beatInterval) == nil {
			self.Beat = time.Now().UnixNano()
			_ = l.write(beating, claimKey, self) // ignore the error: if the store is failing, work reports it
		}
	})
	err := work()
	stop()
	running.Wait()
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), beatInterval)
	defer cancel()
	_ = l.remove(ending, claimKey) // on failure, the next run waits for the heartbeat timeout
	return err
}

func (l Ledger) claim(ctx context.Context, self Runner, dead func(Runner) bool) error {
	var first Runner
	for begun := time.Now(); time.Since(begun) < beatTimeout; {
		var other Runner
		switch found, err := l.read(ctx, claimKey, &other); {
		case errors.Is(err, errDamaged), errors.Is(err, io.ErrUnexpectedEOF):
			// The lock object was overwritten during the read; poll again.
		case err != nil:
			return err
		case !found:
			if created, err := l.create(ctx, claimKey, self); created || err != nil {
				return err
			}
		case dead(other):
			return l.write(ctx, claimKey, self)
		case first == Runner{}:
			first = other
		case other != first:
			return fmt.Errorf("%w: process %d on %s, since %s; wait for it to finish", ErrBusy, other.PID, other.Host,
				other.Since)
		}
		if retry.Sleep(ctx, beatPollInterval) != nil {
			return context.Cause(ctx)
		}
	}
	return l.write(ctx, claimKey, self)
}

package objectstoretest

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/system/watchdog"
)

// Link is a simulated network link. The transfers in progress share its bandwidth equally.
type Link struct {
	bytesPerSecond int64
	transfers      atomic.Int64
	repaired       atomic.Bool
}

// NewLink returns a link with the given bandwidth, to pass to Over.
func NewLink(bytesPerSecond int64) *Link { return &Link{bytesPerSecond: bytesPerSecond} }

// Repair lifts the bandwidth limit. Transfers in progress, which outlive their rule, end within linkStep.
func (l *Link) Repair() { l.repaired.Store(true) }

// linkStep is the interval at which a simulated transfer reports progress and recomputes its share of a Link.
const linkStep = 250 * time.Millisecond

// carry sleeps for as long as the given number of bytes take to cross the link.
func (l *Link) carry(ctx context.Context, bytes int64) error {
	l.transfers.Add(1)
	defer l.transfers.Add(-1)
	for left := time.Duration(float64(bytes) / float64(l.bytesPerSecond) * float64(time.Second)); left > 0; {
		if l.repaired.Load() {
			return nil
		}
		sharing := l.transfers.Load()
		share := min(left, linkStep/time.Duration(sharing))
		if err := retry.Sleep(ctx, share*time.Duration(sharing)); err != nil {
			return err
		}
		left -= share
		watchdog.Progress(ctx)
	}
	return nil
}

package insync

import (
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// Lag is how far a follower is behind the end of the leader's log.
type Lag struct {
	Follower kafka.BrokerID
	InSync   bool
	// EndOffset is the follower's log end offset; −1 before its first fetch under this leader epoch.
	EndOffset int64
	// Records is the number of offsets that the follower lacks. Before its first fetch, it is assumed to have all
	// committed records.
	Records int64
	// Time is the time since the follower was last considered caught up. It is 0 if the follower is known to have the
	// whole log, and −1 if no such time is known.
	Time time.Duration
	// Idle is the time since the follower last made progress or was fully caught up; 0 if it is caught up now.
	Idle time.Duration
	// Fetched is when the follower's last fetch arrived; zero if there was none in this leader epoch, or since it left
	// the ISR.
	Fetched time.Time
	// CaughtUp is set if the follower has reached both the high watermark and the start of the leader epoch.
	CaughtUp bool
}

// Lags returns the lag of each follower.
func (l *Ledger) Lags(now time.Time) []Lag {
	lags := make([]Lag, len(l.followers))
	for i := range l.followers {
		f := &l.followers[i]
		lag := Lag{
			Follower: f.ID, InSync: l.inSync(f), EndOffset: f.end, Records: max(l.end-f.end, 0),
			Fetched: f.fetched, CaughtUp: f.end >= l.committed && f.end >= l.begin,
		}
		if f.end == unknown {
			lag.Records = l.end - l.committed
		}
		if f.end < l.end {
			lag.Time, lag.Idle = now.Sub(f.caughtUp), min(now.Sub(f.caughtUp), now.Sub(f.advanced))
			if f.caughtUp.IsZero() {
				lag.Time = -1
			}
		}
		lags[i] = lag
	}
	return lags
}

package heavy

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// least is the minimum percentage of time that background work gets on a saturated node, not counting its own pauses.
	// Without a minimum, disks would fill up and followers would never catch up. The share is averaged over longestTurn,
	// so that a short burst of live requests can finish before background work runs.
	least       = 25
	longestTurn = 10 * time.Millisecond
	// maxUtilizationPercent is the CPU utilization, in percent, up to which background work runs under live traffic. A
	// container or VM that exhausts its quota is paused for tens of milliseconds, and the disk and network work of the
	// kernel and the host counts against that quota too.
	maxUtilizationPercent = 60
	// lookEvery is the minimum time that background work runs between pauses, and longestRest is the longest pause.
	lookEvery   = 2 * time.Millisecond
	longestRest = 8 * time.Millisecond
	// creditPerLiveByte is how many bytes of background work each byte of live traffic exempts from the pauses that limit
	// CPU utilization. It is high because an upload passes over the data five times, and followers, consumers and the log
	// cleaner must keep up too. mostOwed caps the accumulated credit.
	creditPerLiveByte = 16
	mostOwed          = 16 << 20
)

// share rations the time of background work under live traffic. The work gets a guaranteed minimum, but uses all idle
// time only when it needs that to keep up with producers.
type share struct {
	busy func() time.Duration
	owed atomic.Int64 // bytes that background work may still process without pausing

	mu      sync.Mutex    // guards the fields below; no other lock is acquired while it is held
	wasBusy time.Duration // the last result of busy
	resume  time.Duration // when the latest pause of background work ends
	claimed time.Duration // when claim was called last
	even    time.Duration // the time until which background work must run to reach its minimum share
}

// appended grants background work credit for bytes that live traffic has appended. See creditPerLiveByte.
func (s *share) appended(bytes int) {
	if s.owed.Load() < mostOwed {
		s.owed.Add(creditPerLiveByte * int64(bytes))
	}
}

// stepped deducts bytes that background work has processed from its credit.
func (s *share) stepped(bytes int) {
	if s.owed.Load() > 0 {
		s.owed.Add(-int64(bytes))
	}
}

// rest returns how long background work must pause to keep CPU utilization within maxUtilizationPercent. A result of
// zero or less means no pause. No new pause starts while there is credit in s.owed.
func (s *share) rest(now time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now >= s.resume+lookEvery && s.owed.Load() <= 0 {
		busy := s.busy()
		// due is the time at which the average CPU utilization since the end of the last pause falls to
		// maxUtilizationPercent.
		due := s.resume + (busy-s.wasBusy)*100/maxUtilizationPercent
		s.wasBusy, s.resume = busy, min(max(due, now), now+longestRest)
		s.even += s.resume - now
	}
	return s.resume - now
}

// claim records that background work has just yielded to live requests for the duration waited. It returns how long
// background work must now run to reach its minimum share of time.
func (s *share) claim(now, waited time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	waited = max(min(waited, now-s.claimed), 0) // count concurrent waits only once
	s.claimed = max(s.claimed, now)
	s.even = min(max(s.even, now-waited-longestTurn)+waited*100/(100-least), now+longestTurn)
	return s.even - max(now, s.resume)
}

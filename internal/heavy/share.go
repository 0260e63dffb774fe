package heavy

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// least is how many percent of the time between its rests heavy work keeps of a node that live requests would fill.
	// With nothing, disks would run full and followers stay behind for ever. It is reckoned over longestTurn, so that a
	// burst of requests goes first as a whole.
	least       = 25
	longestTurn = 10 * time.Millisecond
	// fullest is up to how many percent heavy work fills the processors beside live traffic. A container or a virtual
	// machine that uses all it may is stopped as a whole for tens of milliseconds, and what the kernel and the host do for
	// its disk and its network counts, too.
	fullest = 60
	// lookEvery is how long heavy work runs between two rests at least, and longestRest how long it rests at most.
	lookEvery   = 2 * time.Millisecond
	longestRest = 8 * time.Millisecond
	// followingUp is how many bytes of steps a byte of live traffic allows without a rest: an upload goes over it five
	// times, and followers, consumers and the log cleaner have to keep up as well. mostOwed bounds what is saved up.
	followingUp = 16
	mostOwed    = 16 << 20
)

// share is how much time heavy work has beside live traffic: some at least, and not all that is left, unless it needs
// that to keep up with producers.
type share struct {
	busy func() time.Duration
	owed atomic.Int64 // bytes

	mu      sync.Mutex    // guards the fields below; a leaf
	wasBusy time.Duration // at the last look
	resume  time.Duration // when the last rest is over
	claimed time.Duration // when claim was called last
	even    time.Duration // when heavy work has had its least share
}

// appended counts bytes of live traffic.
func (s *share) appended(bytes int) {
	if s.owed.Load() < mostOwed {
		s.owed.Add(followingUp * int64(bytes))
	}
}

// stepped counts bytes of heavy work.
func (s *share) stepped(bytes int) {
	if s.owed.Load() > 0 {
		s.owed.Add(-int64(bytes))
	}
}

// rest tells how long heavy work has to rest from now on.
func (s *share) rest(now time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now >= s.resume+lookEvery && s.owed.Load() <= 0 {
		busy := s.busy()
		// From when on what was used since the last look is no more than the share, after the rest that was taken then.
		due := s.resume + (busy-s.wasBusy)*100/fullest
		s.wasBusy, s.resume = busy, min(max(due, now), now+longestRest)
		s.even += s.resume - now
	}
	return s.resume - now
}

// claim takes in that live requests have had the processor up to now, and tells how long heavy work has to run to come
// to its least share.
func (s *share) claim(now, waited time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	waited = max(min(waited, now-s.claimed), 0) // several may have waited side by side
	s.claimed = max(s.claimed, now)
	s.even = min(max(s.even, now-waited-longestTurn)+waited*100/(100-least), now+longestTurn)
	return s.even - max(now, s.resume)
}

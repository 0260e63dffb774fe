package replica

import (
	"runtime"
	"time"

	"github.com/firnlog/firn/broker/replica/insync"
)

// FollowerLag is how far a follower is behind, as its leader measures it.
type FollowerLag = insync.Lag

// lagLockAttempts is the number of times that FollowerLags retries locking followers.mu. It is enough to outlast the
// microseconds for which an append or a fetch holds the lock.
const lagLockAttempts = 100

// FollowerLags returns the lag of each follower. It returns nil if the partition has no followers, this broker is not
// the leader, or followers.mu stays locked.
func (p *Partition) FollowerLags() []FollowerLag {
	followers := p.state.Load().followers
	if followers == nil {
		return nil
	}
	// Do not block on the lock: its holder may be waiting for a hung disk, which the health check must still be able to
	// report.
	for attempt := 0; !followers.mu.TryLock(); attempt++ {
		if attempt == lagLockAttempts {
			return nil
		}
		runtime.Gosched()
	}
	defer followers.mu.Unlock()
	if followers.over {
		return nil
	}
	return followers.ledger.Lags(time.Now())
}

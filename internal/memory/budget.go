package memory

import (
	"context"
	"sync"
)

// Free is the largest allocation, in bytes, that needs no reservation, so that heartbeats, commits and lookups never
// wait behind large requests. The number of connections bounds the total of such allocations.
const Free = 1 << 20

const (
	// minRequest is the lowest value that MaxRequest returns. minState is the lowest size from which NewBudget derives the
	// ledgers' limits. They keep a small budget from rejecting ordinary requests and groups.
	minRequest, minState = 128 << 20, 64 << 20
	// maxState caps a ledger's limit so that sums cannot overflow. In practice it means no limit.
	maxState = 1 << 60
)

// Budget bounds the memory that is used to process requests. The raw bytes of Kafka requests and unsent responses are
// counted in separate pools, so that producers never wait for this budget.
type Budget struct {
	// These ledgers limit the memory of state that outlives a request.
	Groups, Transactions, FetchSessions, ShareSessions *Ledger
	// Waiting accounts for the memory of large requests that are waiting for records, or are queued behind such a request.
	Waiting *Ledger

	work      *Pool
	oversized *Pool // admits one reservation at a time that is larger than a user's share of the work pool

	mu    sync.Mutex // guards the field below
	users map[string]*share
}

// share is one user's part of the work pool. It exists while the user holds or waits for memory.
type share struct {
	pool  *Pool
	calls int
}

// NewBudget returns a budget in which reservations share the given number of bytes. The limits of its ledgers are
// derived from the same number.
func NewBudget(bytes int64) *Budget {
	state := min(max(bytes, minState), maxState)
	return &Budget{
		Groups: NewLedger(state), Transactions: NewLedger(state / 2),
		FetchSessions: NewLedger(state / 2), ShareSessions: NewLedger(state / 2), Waiting: NewLedger(state / 2),
		work: NewPool(bytes), oversized: NewPool(1), users: map[string]*share{},
	}
}

// Size is the number of bytes that all reservations share.
func (b *Budget) Size() int64 { return b.work.Limit() }

// MaxRequest returns the maximum number of bytes of memory that a single request is allowed to use.
func (b *Budget) MaxRequest() int64 {
	if b == nil {
		return minRequest
	}
	return max(b.Size(), minRequest)
}

// Reserve waits until user may use the given number of bytes to read, decode or serve a request. It fails only if ctx
// ends. release may be called more than once. Reserve never waits if b is nil or bytes is at most Free.
//
// A user's share is half of the pool, so that no single user can exhaust it. A reservation larger than the share counts
// as the whole share, and only one such reservation is granted at a time; callers must limit its size. Never call
// Reserve while holding a reservation; release it and reserve the sum.
func (b *Budget) Reserve(ctx context.Context, user string, bytes int64) (release func(), err error) {
	if b == nil || bytes <= Free {
		return func() {}, nil
	}
	type claim struct {
		pool  *Pool
		bytes int64
	}
	own := b.enter(user)
	counted := min(bytes, own.Limit())
	claims := []claim{{own, counted}}
	if bytes > counted {
		claims = append(claims, claim{b.oversized, 1})
	}
	claims = append(claims, claim{b.work, counted})
	taken := 0
	release = sync.OnceFunc(func() {
		for _, c := range claims[:taken] {
			c.pool.Adjust(-c.bytes)
		}
		b.leave(user)
	})
	for _, c := range claims {
		if err := c.pool.Take(ctx, c.bytes, nil); err != nil {
			release()
			return nil, err
		}
		taken++
	}
	return release, nil
}

// Reserved is the number of bytes that Reserve has counted against the pool.
func (b *Budget) Reserved() int64 { return b.work.Used() }

func (b *Budget) enter(user string) *Pool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.users[user] == nil {
		b.users[user] = &share{pool: NewPool(max(b.work.Limit()/2, 1))}
	}
	b.users[user].calls++
	return b.users[user].pool
}

func (b *Budget) leave(user string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.users[user].calls--
	if b.users[user].calls == 0 {
		delete(b.users, user)
	}
}

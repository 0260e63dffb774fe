package memory

import (
	"context"
	"sync"
)

// Free is the most work that needs no reservation. The number of connections bounds it, and heartbeats, commits and
// look-ups never wait behind large requests.
const Free = 1 << 20

const (
	// minRequest and minState keep a small budget from rejecting ordinary requests and groups.
	minRequest, minState = 128 << 20, 64 << 20
	// maxState stands for no limit, and keeps sums from overflowing.
	maxState = 1 << 60
)

// Budget bounds the memory for work on requests. Kafka requests and unsent responses have pools of their own, so that
// producers never wait for this one.
type Budget struct {
	// The ledgers bound what stays in memory between requests.
	Groups, Transactions, FetchSessions, ShareSessions *Ledger
	// Waiting counts the large requests that wait for records, or behind a request that does.
	Waiting *Ledger

	work      *Pool
	oversized *Pool // the turn of the one reservation that may exceed a user's share

	mu    sync.Mutex // guards the field below
	users map[string]*share
}

// share is one user's part of the work pool. It exists while the user holds or waits for memory.
type share struct {
	pool  *Pool
	calls int
}

// NewBudget returns a budget of that many bytes.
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

// MaxRequest is the most memory that one request may need.
func (b *Budget) MaxRequest() int64 {
	if b == nil {
		return minRequest
	}
	return max(b.Size(), minRequest)
}

// Reserve waits until a user may use that many bytes to read, decode or serve a request. It fails only if ctx ends.
// release may be called more than once. A nil Budget never waits.
//
// A user gets at most half of the pool, so one user cannot delay another. Reservations of more than that run one at a
// time: callers must limit their size. Never call Reserve while holding a reservation; release it and reserve the sum.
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
	if b.users[user].calls--; b.users[user].calls == 0 {
		delete(b.users, user)
	}
}

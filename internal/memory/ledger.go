package memory

import (
	"errors"
	"sync"
)

// ErrFull is returned by Ledger.Admit if the additional bytes would exceed the total or per-user limit.
var ErrFull = errors.New("the broker's memory limit for them is reached: retry later, or raise " +
	"queued.max.request.bytes")

// Ledger limits the memory of long-lived state, such as groups, sessions and waiting requests. Callers enforce the
// limit by checking Admit or Exceeded before state grows. Set counts existing state even beyond the limit, so that
// stored state can always be loaded. A nil Ledger has no limit in Admit and Set.
type Ledger struct {
	limit int64

	mu     sync.Mutex // guards the fields below; no other lock is taken while it is held
	used   int64
	byUser map[string]int64
}

// Account is the part of a Ledger that one group or session uses. The group or session must synchronize access to it.
type Account struct {
	user  string
	bytes int64
}

// Bytes returns the size that Ledger.Set last recorded for the account.
func (a *Account) Bytes() int64 { return a.bytes }

// NewLedger returns an empty ledger with the given limit in bytes.
func NewLedger(limit int64) *Ledger { return &Ledger{limit: limit, byUser: map[string]int64{}} }

// Admit returns ErrFull unless user may add the given number of bytes. It reserves nothing. One user may hold three
// quarters of the limit.
//
// established means that the client already has state, such as a session or group membership. The total and per-user
// limits are then 50% higher, so that new clients cannot displace it. A user who would hold at most 1/32 of the limit
// is admitted up to a total of twice the limit, so that other users' established clients cannot lock that user out.
func (l *Ledger) Admit(user string, bytes int64, established bool) error {
	if l == nil || bytes <= 0 {
		return nil
	}
	limit := l.limit
	if established {
		limit += limit / 2
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if user != "" && l.byUser[user]+bytes <= l.limit/32 {
		limit = 2 * l.limit
	}
	if l.used+bytes > limit || user != "" && l.byUser[user]+bytes > limit/4*3 {
		return ErrFull
	}
	return nil
}

// Set records the size of an account and charges it to user, which is "" if unknown. It does not enforce the limit. A
// size of 0 releases the account.
func (l *Ledger) Set(a *Account, user string, bytes int64) {
	before := *a
	if *a = (Account{user, bytes}); l == nil || *a == before {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.add(before.user, -before.bytes)
	l.add(user, bytes)
}

func (l *Ledger) add(user string, bytes int64) {
	l.used += bytes
	if l.byUser[user] += bytes; l.byUser[user] == 0 {
		delete(l.byUser, user)
	}
}

// Exceeded reports whether the accounts of user alone add up to more than the ledger's total limit.
func (l *Ledger) Exceeded(user string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.byUser[user] > l.limit
}

// Used is the sum of all accounts.
func (l *Ledger) Used() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.used
}

package insync

import (
	"slices"
	"time"

	"github.com/firnlog/firn/metastore/command"
)

// ISRChange is a new ISR that the leader requests from the controller.
type ISRChange struct {
	PartitionEpoch int32
	ISR            []command.ISRMember
}

// Wants reports whether the leader should request an ISR change now. It is false while a request is in flight. After a
// failed request, whose outcome is unknown, it is true even if the ISR needs no change: a successful request bumps the
// partition epoch, which fences the earlier one.
func (l *Ledger) Wants(now time.Time) bool {
	if l.asked != nil {
		return false
	}
	for i := range l.followers {
		if f := &l.followers[i]; l.inSync(f) != l.belongs(f, now) {
			return true
		}
	}
	return len(l.maybe) > 0
}

// belongs reports whether a follower should be in the ISR: a member stays unless it lags, and any other follower must
// qualify to join.
func (l *Ledger) belongs(f *follower, now time.Time) bool {
	if l.inSync(f) {
		return !l.lags(f, now)
	}
	return l.joins(f, now)
}

// Ask returns the ISR change to request, if any, and marks it as in flight. It returns no further change until Failed
// is called or the ledger learns of a newer partition epoch.
func (l *Ledger) Ask(now time.Time) (ISRChange, bool) {
	if !l.Wants(now) {
		return ISRChange{}, false
	}
	for _, replica := range l.standing.Replicas {
		at := slices.IndexFunc(l.followers, func(f follower) bool { return f.ID == replica.ID })
		if at < 0 || l.belongs(&l.followers[at], now) {
			l.asked = append(l.asked, command.ISRMember{ID: replica.ID, Epoch: replica.Epoch})
		}
	}
	return ISRChange{PartitionEpoch: l.standing.Epoch, ISR: l.asked}, true
}

// Failed records that the ISR change requested in a partition epoch has apparently failed. Even a rejection is not
// conclusive: the request may have been sent twice, and only one copy rejected.
func (l *Ledger) Failed(partitionEpoch int32, now time.Time) {
	if partitionEpoch != l.standing.Epoch {
		return
	}
	for _, member := range l.asked {
		if !slices.Contains(l.maybe, member.ID) {
			l.maybe = append(l.maybe, member.ID)
		}
	}
	l.asked = nil
	l.commit(now)
}

package insync

import (
	"slices"
	"time"

	"github.com/firnlog/firn/metastore/command"
)

// ISRChange is another ISR, for which the leader asks the controller.
type ISRChange struct {
	PartitionEpoch int32
	ISR            []command.ISRMember
}

// Wants reports whether the leader has to ask for another ISR. While it is in doubt about an earlier ISR change it asks
// in any case: what is granted raises the partition epoch, and nothing older holds then.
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

// belongs reports whether a follower ought to be in the ISR, as far as its log is concerned.
func (l *Ledger) belongs(f *follower, now time.Time) bool {
	if l.inSync(f) {
		return !l.lags(f, now)
	}
	return l.joins(f, now)
}

// Ask returns the ISR change that follows from what is known, if there is one. It is under way then, and there is no
// other, until Failed or a newer partition epoch.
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

// Failed says that the ISR change that was asked for under a partition epoch has not come true, as far as anybody
// knows. Even after a refusal that is not sure: the request may have been made twice, and only one of them been
// refused.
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

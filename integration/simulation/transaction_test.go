//go:build integration

package simulation

import (
	"slices"
	"time"
)

// transaction is visible as a whole or not at all.
type transaction struct {
	model      *model
	id         string // the transactional id
	name       string
	begun      time.Time
	finished   time.Time // all its markers were written before this; zero if that is not known
	partitions []*partition

	// reusesEpoch: a coordinator that lost its state has handed out the producer epoch again. Brokers may then take a
	// batch for a retry of an earlier one.
	reusesEpoch bool

	mayCommit          bool   // its producer has asked for a commit
	committed, aborted string // the first evidence of each outcome

	committedAt time.Time // of that evidence
	// inexact: a restore from the backup has named one of its partitions or coordinators, or has left one out.
	inexact bool
}

const (
	offsetsTopic      = "__consumer_offsets"
	transactionsTopic = "__transaction_state"
)

// excused reports whether a record, a marker or the coordinator's state of the transaction was allowed to be lost.
func (t *transaction) excused() bool {
	interrupts := func(l *loss) bool {
		return !l.fromBucket && l.follows(t.begun) && (t.finished.IsZero() || !t.finished.Before(l.permitted))
	}
	takesPart := func(l *loss) bool { return !l.fromBucket && l.overlaps(t.begun, t.finished) }
	return t.reusesEpoch || t.inexact || t.model.coordinatorLost(transactionsTopic, t.id, interrupts) ||
		slices.ContainsFunc(t.partitions, func(p *partition) bool { return p.anyLoss(takesPart) })
}

// decide takes evidence of the outcome. It needs the model's mutex.
func (t *transaction) decide(a *actor, committed bool, evidence string) {
	switch {
	case committed && t.committed == "":
		t.committed, t.committedAt = evidence, time.Now()
	case !committed && t.aborted == "":
		t.aborted = evidence
	default:
		return
	}
	a.tracef("transaction %s: %s", t.name, evidence)
	exemption := "lost-transaction"
	if t.inexact {
		exemption = "inexact-transaction"
	}
	if committed && !t.mayCommit {
		t.model.suspect(a, exemption, t.excused, "nobody has committed transaction %s, but %s", t.name, evidence)
	} else if t.committed != "" && t.aborted != "" {
		t.model.suspect(a, exemption, t.excused, "transaction %s is partial: %s, but %s", t.name, t.committed, t.aborted)
	}
}

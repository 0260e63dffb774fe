package registry

import (
	"errors"

	"github.com/firnlog/firn/internal/schema/subjectname"
)

// ErrStaleDraft means that a draft depends on something that has changed since. The change needs a new draft.
var ErrStaleDraft = errors.New("the subject, its references or the configuration changed during the request")

// Draft is a change whose slow part is done: parsing and the compatibility check. Unlike a decision, it can be made
// while other subjects change.
type Draft struct {
	state    *State
	change   Change
	subjects map[string]bool // that it depends on, besides the global settings
	stale    bool            // State.mu guards it

	// A registration has one of these.
	candidate *candidate
	existing  *Version
	err       error
}

// Draft starts a change. The caller must close it.
func (s *State) Draft(change Change) *Draft {
	d := &Draft{state: s, change: change, subjects: map[string]bool{change.Subject: true}}
	if change.Operation != Register {
		return d
	}
	for _, ref := range change.Schema.targets() { // indirect references cannot change while these exist
		d.subjects[ref.Subject] = true
	}
	s.mu.Lock()
	s.drafts[d] = true
	s.mu.Unlock()
	if d.err = CheckContext(change.Subject); d.err == nil {
		d.candidate, d.existing, d.err = s.examine(change)
	}
	return d
}

// Close releases the draft.
func (d *Draft) Close() {
	d.state.mu.Lock()
	defer d.state.mu.Unlock()
	delete(d.state.drafts, d)
}

// Decide is State.Decide for the drafted change. It fails with ErrStaleDraft if the result could differ from that.
func (d *Draft) Decide(s *State, lastID int64) (Decision, error) {
	if d.change.Operation != Register {
		return s.Decide(d.change, lastID)
	}
	d.state.mu.RLock()
	stale := d.stale
	d.state.mu.RUnlock()
	switch {
	case stale || s != d.state:
		return Decision{}, ErrStaleDraft
	case d.err != nil:
		return Decision{}, d.err
	case d.existing != nil:
		return Decision{Result: d.existing.result()}, nil
	}
	return s.register(d.change, d.candidate, lastID)
}

// invalidateDrafts marks the drafts that depend on a record. The lock is held.
func (s *State) invalidateDrafts(k key) {
	for d := range s.drafts {
		_, name := subjectname.Split(k.Subject)
		d.stale = d.stale || k.Type != keyNoop && (name == "" || d.subjects[k.Subject])
	}
}

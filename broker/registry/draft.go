package registry

import (
	"errors"

	"github.com/firnlog/firn/internal/schema/subjectname"
)

// ErrStaleDraft means that a subject or setting that a Draft depends on has changed since the draft was created. The
// caller must create a new one.
var ErrStaleDraft = errors.New("the subject, its references or the configuration changed during the request")

// Draft is a Change for which the slow work, parsing and the compatibility check, has been done in advance. Unlike
// State.Decide, that work may run concurrently with writes to other subjects.
type Draft struct {
	state    *State
	change   Change
	subjects map[string]bool // the subjects whose changes make the draft stale; changes to global settings also do
	stale    bool            // a dependency has changed; guarded by State.mu

	// For a registration, exactly one of these three fields is set.
	candidate *candidate
	existing  *Version
	err       error
}

// Draft parses and checks a registration in preparation for Draft.Decide. Other operations are not checked until then.
// The caller must close the draft.
func (s *State) Draft(change Change) *Draft {
	d := &Draft{state: s, change: change, subjects: map[string]bool{change.Subject: true}}
	if change.Operation != Register {
		return d
	}
	// Tracking direct references is enough: while they exist, the schemas that they refer to cannot change.
	for _, ref := range change.Schema.targets() {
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

// Decide returns the records for the drafted change, like State.Decide. A registration fails with ErrStaleDraft if
// anything that it depends on has changed, or if s is not the State that created the draft.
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

// invalidateDrafts marks the drafts that depend on the record with key k as stale. The caller holds mu.
func (s *State) invalidateDrafts(k key) {
	for d := range s.drafts {
		_, name := subjectname.Split(k.Subject)
		d.stale = d.stale || k.Type != keyNoop && (name == "" || d.subjects[k.Subject])
	}
}

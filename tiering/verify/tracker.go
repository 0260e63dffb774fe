package verify

import (
	"context"
	"strings"

	"github.com/firnlog/firn/tiering/segment"
)

// Tracker keeps track of damaged objects until they are repaired. repair.Tracker implements it.
type Tracker interface {
	Suspect(key segment.Key, corrupt bool)
	Cleared(key segment.Key) bool
}

// OnRequest sets a function that is called whenever a verification requested with Start begins or resumes. Call it
// before Run.
func (v *Verifier) OnRequest(requested func(context.Context)) { v.requested = requested }

// tracked returns a finding's object key, and whether the Tracker handles the finding: there must be a Tracker, and the
// finding must be about a damaged segment or manifest object.
func (v *Verifier) tracked(finding Finding) (segment.Key, bool) {
	key, err := segment.ParseKey(finding.Key)
	return key, err == nil && v.options.Tracker != nil && finding.Kind != Unknown && finding.Kind != Lost
}

func (v *Verifier) suspect(finding Finding) {
	if key, tracked := v.tracked(finding); tracked {
		v.options.Tracker.Suspect(key, finding.Kind != Size && !strings.HasPrefix(finding.Detail, missingDetail))
	}
}

// missingDetail starts the Detail of a finding for an absent object. Archived objects also have the kind Missing, so
// suspect uses this text to tell them apart.
const missingDetail = "it is listed in the manifest but missing from the bucket"

// Resolved reports whether a finding's object has since been repaired, restored or removed from its log.
func (v *Verifier) Resolved(finding Finding) bool {
	key, tracked := v.tracked(finding)
	return tracked && v.options.Tracker.Cleared(key)
}

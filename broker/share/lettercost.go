package share

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/broker/share/window"
	"github.com/firnlog/firn/internal/retry"
)

// Quota is a member's producer_byte_rate quota, to which the dead letters that it causes are charged.
type Quota interface {
	// Produced charges bytes, and returns the time until the quota is no longer exceeded.
	Produced(bytes int, now time.Time) time.Duration
}

// maxLetterGroup limits the length of the group name in a dead letter's headers. It is the only header whose size a
// client can choose freely.
const maxLetterGroup = 512

// shortGroup shortens a group name to at most maxLetterGroup bytes. It replaces the end with a hash, so that different
// groups keep different names.
func shortGroup(group string) string {
	if len(group) <= maxLetterGroup {
		return group
	}
	suffix := fmt.Sprintf("...%x", sha256.Sum256([]byte(group)))
	return strings.ToValidUTF8(group[:maxLetterGroup-len(suffix)], "") + suffix
}

// billRejections charges the next dead letters to a member's quota if the member holds records and its acknowledgements
// include a rejection.
func (p *partition) billRejections(owner window.Owner, acks []window.Acknowledgement, quota Quota) {
	rejects := func(ack window.Acknowledgement) bool { return slices.Contains(ack.Types, window.Reject) }
	if slices.ContainsFunc(acks, rejects) && p.holds(owner) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.payer = quota
	}
}

// awaitQuota returns the quota to charge for the next dead letters, after waiting until it is no longer exceeded.
func (p *partition) awaitQuota() (payer Quota, err error) {
	p.mu.Lock()
	payer = p.payer
	p.mu.Unlock()
	if payer != nil {
		err = retry.Sleep(p.ctx, payer.Produced(0, time.Now()))
	}
	return payer, err
}

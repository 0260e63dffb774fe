package audit

import (
	"slices"
	"strings"
	"time"
)

// maxRefusals is twice what one client gets lines for in an interval, so that it cannot push out all others at once.
const maxRefusals = 2 * maxOfOneClient

// Refusal is a denial that has had a line, and those like it.
type Refusal struct {
	At                                    time.Time // of the last one
	Times                                 int64
	Principal, Host                       string
	Operation, ResourceType, ResourceName string
	API, Reason                           string // of the last one that had a line
}

// Refusals lists the latest denials, the newest first.
func (l *Log) Refusals() (all []Refusal) {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	for _, refusal := range l.refusals {
		all = append(all, *refusal)
	}
	l.mu.Unlock()
	slices.SortFunc(all, func(a, b Refusal) int { return b.At.Compare(a.At) })
	return all
}

// remember counts a denial. One without a line, which has no reason, counts only if it is known.
func (l *Log) remember(e event, api, reason string) {
	if l == nil {
		return
	}
	e = e.mapped(cut)
	l.mu.Lock()
	defer l.mu.Unlock()
	known := l.refusals[e]
	if known == nil && reason == "" {
		return
	}
	if known == nil {
		l.forgetOldest()
		e = e.mapped(strings.Clone)
		known = &Refusal{
			Principal: e.who.Principal, Host: e.who.host(), Operation: e.texts[0], ResourceType: e.texts[1],
			ResourceName: e.texts[2],
		}
		l.refusals[e] = known
	}
	if known.At, known.Times = time.Now(), known.Times+1; reason != "" {
		known.API, known.Reason = api, reason
	}
}

// forgetOldest makes room for a refusal. It needs the lock.
func (l *Log) forgetOldest() {
	if len(l.refusals) < maxRefusals {
		return
	}
	var oldest event
	for e, refusal := range l.refusals {
		if known := l.refusals[oldest]; known == nil || refusal.At.Before(known.At) {
			oldest = e
		}
	}
	delete(l.refusals, oldest)
}

package audit

import (
	"slices"
	"strings"
	"time"
)

// maxRecentDenials limits the denials kept for RecentDenials. It is twice maxOfOneClient, so that one client cannot
// evict the denials of all other clients within an interval.
const maxRecentDenials = 2 * maxOfOneClient

// RecentDenial is a logged denial with its repetitions.
type RecentDenial struct {
	At                                    time.Time // time of the latest repetition
	Times                                 int64
	Principal, Host                       string
	Operation, ResourceType, ResourceName string
	API, Reason                           string // from the latest repetition that was logged
}

// RecentDenials lists the latest denials, the newest first.
func (l *Log) RecentDenials() (all []RecentDenial) {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	for _, denial := range l.recentDenials {
		all = append(all, *denial)
	}
	l.mu.Unlock()
	slices.SortFunc(all, func(a, b RecentDenial) int { return b.At.Compare(a.At) })
	return all
}

// remember records a denial for RecentDenials. An empty reason means that no log line was written for the denial;
// remember then only updates an existing entry.
func (l *Log) remember(e event, api, reason string) {
	if l == nil {
		return
	}
	e = e.mapped(cut)
	l.mu.Lock()
	defer l.mu.Unlock()
	known := l.recentDenials[e]
	if known == nil && reason == "" {
		return
	}
	if known == nil {
		l.forgetOldest()
		e = e.mapped(strings.Clone)
		known = &RecentDenial{
			Principal: e.who.Principal, Host: e.who.host(), Operation: e.texts[0], ResourceType: e.texts[1],
			ResourceName: e.texts[2],
		}
		l.recentDenials[e] = known
	}
	known.At, known.Times = time.Now(), known.Times+1
	if reason != "" {
		known.API, known.Reason = api, reason
	}
}

// forgetOldest evicts the oldest entry of recentDenials if the map is full. The caller holds l.mu.
func (l *Log) forgetOldest() {
	if len(l.recentDenials) < maxRecentDenials {
		return
	}
	var oldest event
	for e, denial := range l.recentDenials {
		if known := l.recentDenials[oldest]; known == nil || denial.At.Before(known.At) {
			oldest = e
		}
	}
	delete(l.recentDenials, oldest)
}

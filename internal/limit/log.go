package limit

import (
	"sync"
	"time"
)

// Log is a rate limiter for log lines that clients, peers or an outage can trigger. Set its exported fields before
// first use. Its methods may be called concurrently.
type Log struct {
	// Lines is the number of lines that are allowed in each Interval.
	Lines    int
	Interval time.Duration
	// LinesPerHost is the maximum number of lines that AllowOnce allows for one host in each Interval. 0 means no limit.
	LinesPerHost int

	mu         sync.Mutex // guards the fields below; no other lock is acquired while it is held
	start      time.Time  // the start of the current interval
	lines      int
	suppressed int
	logged     map[string]map[string]bool // the lines logged in this interval, by host and text
}

// Allow reports whether a line may be logged. If so, it also returns how many were suppressed since the previous one.
func (l *Log) Allow() (allowed bool, suppressed int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.hasRoom() {
		l.suppressed++
		return false, 0
	}
	l.lines++
	suppressed, l.suppressed = l.suppressed, 0
	return true, suppressed
}

// AllowOnce reports whether a line about a host may be logged. It allows each text once per host and interval.
func (l *Log) AllowOnce(host, text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.hasRoom() || l.logged[host][text] || l.LinesPerHost > 0 && len(l.logged[host]) >= l.LinesPerHost {
		return false
	}
	if l.logged == nil {
		l.logged = map[string]map[string]bool{}
	}
	if l.logged[host] == nil {
		l.logged[host] = map[string]bool{}
	}
	l.logged[host][text] = true
	l.lines++
	return true
}

// hasRoom starts a new interval if the current one has ended, and reports whether another line is allowed in it. The
// caller holds mu.
func (l *Log) hasRoom() bool {
	if now := time.Now(); now.Sub(l.start) >= l.Interval {
		l.start, l.lines, l.logged = now, 0, nil
	}
	return l.lines < l.Lines
}

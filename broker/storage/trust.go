package storage

import (
	"slices"
	"sync"
	"time"
)

const (
	// spansPerWindow sets how precisely checked byte ranges expire. A trustedSpan expires as a whole, so it is only
	// extended during the first trustWindow/spansPerWindow of its life.
	spansPerWindow = 10
	// maxTrustedSpans limits the number of recently written or checked byte ranges that a segment remembers. It suffices
	// for the writer and several readers, and dropping a range only costs another corruption check.
	maxTrustedSpans = 64
)

// trustedSpans are the byte ranges of a segment that were recently written or checked, and so are served without a
// corruption check. They begin and end at batch boundaries.
type trustedSpans struct {
	mu    sync.Mutex // guards spans; no other lock is taken under it
	spans []trustedSpan
}

type trustedSpan struct {
	from, to int64
	since    time.Duration // the environment.uptime at which the span was created
}

// uptime returns the time since the Manager was created. It is monotonic, so changes of the wall clock do not affect
// it.
func (e *environment) uptime() time.Duration { return time.Since(e.started) }

// trust records that the bytes [from, to) have just been written or checked, so that reads skip their corruption check
// for the trust window.
func (s *segment) trust(from, to int64) {
	t, now, window := &s.trusted, s.env.uptime(), s.env.trustWindow
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := len(t.spans) - 1; i >= 0 && now-t.spans[i].since <= window/spansPerWindow; i-- {
		if span := &t.spans[i]; span.from <= from && from <= span.to {
			span.to = max(span.to, to)
			return
		}
	}
	expired := max(0, len(t.spans)+1-maxTrustedSpans)
	for expired < len(t.spans) && now-t.spans[expired].since >= window {
		expired++
	}
	t.spans = append(slices.Delete(t.spans, 0, expired), trustedSpan{from: from, to: to, since: now})
}

// untrusted narrows [from, to) to the part that needs a corruption check, by trimming recently written or checked bytes
// from both ends. If nothing remains, it returns from >= to.
func (s *segment) untrusted(from, to int64) (int64, int64) {
	t, now := &s.trusted, s.env.uptime()
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := len(t.spans) - 1; i >= 0 && from < to && now-t.spans[i].since < s.env.trustWindow; i-- {
		switch span := t.spans[i]; {
		case span.from <= from && from < span.to:
			from, i = span.to, len(t.spans)
		case span.from < to && to <= span.to:
			to, i = span.from, len(t.spans)
		}
	}
	return from, to
}

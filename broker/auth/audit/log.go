package audit

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/retry"
)

const (
	// interval is the period in which repeats of a logged event are only counted.
	interval = time.Minute
	// maxDistinct limits the distinct denials, logins and failed logins logged per interval, separately for each kind.
	// Together with maxText, it bounds the memory to a few megabytes.
	maxDistinct = 1000
	// maxOfOneClient limits one client's lines of each kind per interval, so that it cannot crowd out the events of
	// other clients.
	maxOfOneClient = 100
	// maxChanges limits one user's logged changes per interval. It is enough to log every ACL of two requests of the
	// maximum size. The limit for all users together is twice as high, so that a single user with few permissions cannot
	// crowd ACL changes out of the log.
	maxChanges = 20_000
	// maxText is the length in bytes to which names and reasons are truncated. Topic names, at up to 249 bytes, always
	// fit.
	maxText = 512
)

// kind is a category of audit events. Each kind has its own line limit, so that a flood of one kind does not hide the
// others.
type kind uint8

const (
	denied kind = iota
	loggedIn
	loginFailed
	changed
	read
	kinds
)

func (k kind) String() string {
	return [kinds]string{"denied", "logged in", "login failed", "changed", "read"}[k]
}

// event is the key by which repeated events are deduplicated.
type event struct {
	kind  kind
	who   Who
	texts [3]string
}

// repeats counts the repetitions of a logged event.
type repeats struct {
	attrs []any
	count int // repetitions since it was logged
}

// window holds the events of one interval.
type window struct {
	seen     map[event]*repeats
	reads    map[topicRead]bool
	byClient map[event]int // lines logged per client; see event.client
	lines    [kinds]int
	leftOut  [kinds]int
}

// Log is the audit log of a node. A nil *Log discards all events, but Run must not be called on it.
type Log struct {
	logger    *slog.Logger
	begun     chan struct{} // tells Run that an interval has begun
	logsReads bool

	mu            sync.RWMutex // guards the fields below
	window        *window      // the events of the current interval; nil until the first event after a flush
	recentDenials map[event]*RecentDenial
}

// New makes a Log whose lines have their fields in the group "audit".
func New(logger *slog.Logger) *Log {
	return &Log{logger: logger.WithGroup("audit"), begun: make(chan struct{}, 1), recentDenials: map[event]*RecentDenial{}}
}

// Run logs the counts of repeated and suppressed events at the end of each interval, and once more when ctx ends.
func (l *Log) Run(ctx context.Context) error {
	defer l.flush()
	for {
		select {
		case <-l.begun:
		case <-ctx.Done():
			return nil
		}
		select {
		case <-time.After(interval):
			l.flush()
		case <-ctx.Done():
			return nil
		}
	}
}

// Denial describes a denied operation.
type Denial struct {
	Operation, ResourceType, ResourceName string
	API                                   string
	// Reason returns the explanation of the denial, such as the deciding ACL. It is called only if a log line is written.
	Reason func() string
}

// Denied records a denial. Denials of the same permission count as one event, whatever the API.
func (l *Log) Denied(who Who, denial Denial) {
	texts := [3]string{denial.Operation, denial.ResourceType, denial.ResourceName}
	var api, reason string
	l.note(event{denied, who, texts}, func(t [3]string) []any {
		api, reason = strings.Clone(cut(denial.API)), strings.Clone(cut(denial.Reason()))
		return []any{"operation", t[0], "resource", t[1] + ":" + t[2], "api", api, "reason", reason}
	})
	l.remember(event{denied, who, texts}, api, reason)
}

// Login records a successful authentication.
func (l *Log) Login(who Who, listener, mechanism string) {
	l.note(event{loggedIn, who, [3]string{listener, mechanism}}, func(t [3]string) []any {
		return []any{"listener", t[0], "mechanism", t[1]}
	})
}

// LoginFailed records a failed authentication. who.Principal is the identity that the client claimed, if any.
func (l *Log) LoginFailed(who Who, listener, mechanism, reason string) {
	l.note(event{loginFailed, who, [3]string{listener, mechanism, reason}}, func(t [3]string) []any {
		return []any{"listener", t[0], "mechanism", t[1], "reason", t[2]}
	})
}

// Changed logs an administrative change, such as to topics, ACLs, users, quotas or settings. Changes are not
// deduplicated, but their number per interval is limited (see maxChanges).
func (l *Log) Changed(who Who, what string, attrs ...any) {
	if l == nil {
		return
	}
	l.mu.Lock()
	room := l.current().takeUserLine(changed, who.Principal, maxChanges)
	l.mu.Unlock()
	if room {
		l.logger.Info(what, append(who.attrs(), attrs...)...)
	}
}

func (l *Log) note(e event, describe func(texts [3]string) []any) {
	if l == nil {
		return
	}
	l.mu.Lock()
	attrs := l.current().add(e.mapped(cut), describe)
	l.mu.Unlock()
	if attrs != nil {
		l.logger.Info(e.kind.String(), attrs...)
	}
}

// current returns the current window, and starts one if necessary. The caller holds l.mu.
func (l *Log) current() *window {
	if l.window == nil {
		l.window = &window{seen: map[event]*repeats{}, reads: map[topicRead]bool{}, byClient: map[event]int{}}
		retry.Wake(l.begun)
	}
	return l.window
}

// add counts an event. It returns the attributes to log, or nil if the event is a repetition or over a limit.
func (w *window) add(e event, describe func(texts [3]string) []any) []any {
	if known := w.seen[e]; known != nil {
		known.count++
		return nil
	}
	if w.byClient[e.client()] >= maxOfOneClient {
		w.leftOut[e.kind]++
		return nil
	}
	if !w.takeLine(e.kind, maxDistinct) {
		return nil
	}
	e = e.mapped(strings.Clone) // a truncated string would keep the whole original alive
	attrs := append(e.who.attrs(), describe(e.texts)...)
	w.seen[e] = &repeats{attrs: attrs}
	w.byClient[e.client()]++
	return attrs
}

// takeUserLine counts a line against a user's limit, and against twice that limit for all users together.
func (w *window) takeUserLine(k kind, principal string, limit int) bool {
	user := event{kind: k, who: Who{Principal: cut(principal)}}
	if w.byClient[user] >= limit {
		w.leftOut[k]++
		return false
	}
	if !w.takeLine(k, 2*limit) {
		return false
	}
	w.byClient[user.mapped(strings.Clone)]++
	return true
}

func (w *window) takeLine(k kind, limit int) bool {
	if w.lines[k] >= limit {
		w.leftOut[k]++
		return false
	}
	w.lines[k]++
	return true
}

// client returns the key for the per-client line limit. Failed logins count by address alone, because the client can
// claim any name.
func (e event) client() event {
	if e.kind == loginFailed {
		e.who.Principal = ""
	}
	return event{kind: e.kind, who: e.who}
}

func (e event) mapped(change func(string) string) event {
	e.who.Principal = change(e.who.Principal)
	for i, text := range e.texts {
		e.texts[i] = change(text)
	}
	return e
}

func cut(text string) string { return text[:min(len(text), maxText)] }

func (l *Log) flush() {
	l.mu.Lock()
	w := l.window
	l.window = nil
	l.mu.Unlock()
	if w == nil {
		return
	}
	for e, known := range w.seen {
		if known.count > 0 {
			l.logger.With(known.attrs...).Info(e.kind.String()+" again", "times", known.count)
		}
	}
	for k, count := range w.leftOut {
		if count > 0 {
			l.logger.Warn("suppressed audit events because there are too many", "event", kind(k).String(), "left_out", count)
		}
	}
}

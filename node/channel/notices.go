package channel

import (
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"
)

const (
	// noticeInterval is how often the log says the same of the same host: whoever is refused tries again at once.
	noticeInterval = time.Minute
	// maxNotices bounds the lines of an interval, maxNoticesOfHost those that one host can cause.
	maxNotices       = 200
	maxNoticesOfHost = 10
	// maxReason bounds a reason, which may quote the certificate of a stranger.
	maxReason = 600
)

// notices log what goes wrong with connections.
type notices struct {
	logger *slog.Logger

	mu     sync.Mutex // guards the fields below; a leaf
	since  time.Time
	said   map[notice]bool
	byHost map[string]int
}

type notice struct{ message, listener, host, reason string }

func (n *notices) warn(message, listener string, remote net.Addr, err error, attributes ...any) {
	reason := err.Error()
	if failed, ok := errors.AsType[*net.OpError](err); ok { // it names ports, which are others each time
		reason = strings.Replace(reason, failed.Error(), failed.Err.Error(), 1)
	}
	reason = reason[:min(len(reason), maxReason)]
	if n.isNew(notice{message, listener, hostOf(remote.String()), reason}) {
		n.logger.With("listener", listener, "remote", remote.String(), "reason", reason).Warn(message, attributes...)
	}
}

func (n *notices) isNew(one notice) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if time.Since(n.since) >= noticeInterval {
		n.since, n.said, n.byHost = time.Now(), map[notice]bool{}, map[string]int{}
	}
	if n.said[one] || len(n.said) >= maxNotices || n.byHost[one.host] >= maxNoticesOfHost {
		return false
	}
	n.said[one] = true
	n.byHost[one.host]++
	return true
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

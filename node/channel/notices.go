package channel

import (
	"errors"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/limit"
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
	limit  *limit.Log
}

func newNotices(logger *slog.Logger) *notices {
	return &notices{logger, &limit.Log{Lines: maxNotices, LinesPerHost: maxNoticesOfHost, Interval: noticeInterval}}
}

func (n *notices) warn(message, listener string, remote net.Addr, err error, attributes ...any) {
	reason := err.Error()
	if failed, ok := errors.AsType[*net.OpError](err); ok { // it names ports, which are others each time
		reason = strings.Replace(reason, failed.Error(), failed.Err.Error(), 1)
	}
	reason = reason[:min(len(reason), maxReason)]
	if n.limit.AllowOnce(hostOf(remote.String()), message+" "+listener+" "+reason) {
		n.logger.With("listener", listener, "remote", remote.String(), "reason", reason).Warn(message, attributes...)
	}
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

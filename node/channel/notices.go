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
	// noticeInterval is the period within which a repeated message about a host is logged only once. Rejected clients
	// retry immediately, and would flood the log.
	noticeInterval = time.Minute
	// maxNotices limits the log lines per interval, and maxNoticesOfHost the lines per host.
	maxNotices       = 200
	maxNoticesOfHost = 10
	// maxReason limits the length of a reason, which may quote an untrusted certificate.
	maxReason = 600
)

// notices is a rate-limited logger for connection failures.
type notices struct {
	logger *slog.Logger
	limit  *limit.Log
}

func newNotices(logger *slog.Logger) *notices {
	return &notices{logger, &limit.Log{Lines: maxNotices, LinesPerHost: maxNoticesOfHost, Interval: noticeInterval}}
}

func (n *notices) warn(message, listener string, remote net.Addr, err error, attributes ...any) {
	reason := err.Error()
	if failed, ok := errors.AsType[*net.OpError](err); ok { // omit the ports, which differ for each connection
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

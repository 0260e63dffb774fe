package peer

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/firnlog/firn/internal/limit"
)

const (
	// noticeInterval limits how often a message is logged for one host, since rejected peers retry immediately.
	noticeInterval = time.Minute
	// maxNotices limits the Info-level log lines in one noticeInterval.
	maxNotices = 1000
)

// notices logs rejected connections, with a rate limit.
type notices struct {
	logger *slog.Logger
	limit  *limit.Log
}

func newNotices(logger *slog.Logger) notices {
	return notices{logger, &limit.Log{Lines: maxNotices, Interval: noticeInterval}}
}

// dropped logs a connection that did not start with a valid preamble.
func (n *notices) dropped(from net.Addr, err error) {
	if errors.Is(err, io.EOF) { // a port probe
		n.logger.Debug("controller connection closed before its handshake", "from", from)
		return
	}
	n.log("dropped controller connection", from, err.Error(), "err", err)
}

// rejected logs the rejection of a node's connection.
func (n *notices) rejected(from net.Addr, by Identity, reason string) {
	n.log("rejected controller connection", from, reason, "node", by.Node, "reason", reason)
}

func (n *notices) log(message string, from net.Addr, reason string, args ...any) {
	level := slog.LevelInfo
	if n.repeats(from, reason) {
		level = slog.LevelDebug
	}
	n.logger.Log(context.Background(), level, message, append([]any{"from", from}, args...)...)
}

func (n *notices) repeats(from net.Addr, reason string) bool {
	host, _, err := net.SplitHostPort(from.String())
	if err != nil {
		host = from.String()
	}
	return !n.limit.AllowOnce(host, reason)
}

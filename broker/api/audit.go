package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

// auditChange writes an audit line for a change that succeeded or whose outcome is unknown. Unknown outcomes are
// included because a client could otherwise hide a change by disconnecting.
func (h *Handlers) auditChange(who audit.Who, outcome error, what string, attrs ...any) {
	switch kafka.CodeOf(outcome) {
	case kafka.None:
		h.options.Audit.Changed(who, what, attrs...)
	case kafka.RequestTimedOut, kafka.UnknownServerError:
		h.options.Audit.Changed(who, what, append(attrs, "outcome", "unknown")...)
	}
}

// auditRead records that a client has read a topic. It does not allocate unless it writes a line.
func (h *Handlers) auditRead(conn *wire.Conn, key int16, topic string) {
	log := h.options.Audit
	if !log.LogsReads() || log.HasRead(conn.Principal(), topic) {
		return
	}
	if rights, set := conn.Rights.Load().(*connAuthorization); set && rights == nil {
		return // the node's own table export
	}
	log.Read(whoOf(conn), topic, kmsg.NameForKey(key))
}

// afterwards wraps a deferred reply so that note is called after its response is built, or when the client disconnects
// first.
func afterwards(reply wire.Reply, note func()) wire.Reply {
	finish := reply.Finish
	reply.Cancel = note
	reply.Finish = func() *wire.Response {
		defer note()
		return finish()
	}
	return reply
}

// responseSoFar returns a coordinator's response without blocking, or kafka.RequestTimedOut if it is not ready.
func responseSoFar[R kmsg.Response](promised *promise) (response R, err error) {
	select {
	case <-promised.Done():
		return promised.Value().(R), nil
	default:
		return response, kafka.RequestTimedOut
	}
}

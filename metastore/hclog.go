package metastore

import (
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"strings"

	"github.com/hashicorp/go-hclog"
)

// raftLogger forwards raft's messages to the node's structured log. Raft logs every step of elections and snapshots at
// info level. These become debug messages, because the store logs the important events itself.
type raftLogger struct {
	logger *slog.Logger
	args   []any
	name   string
	// stopping is closed when shutdown begins. Other nodes may be stopping too, so connection failures are expected.
	stopping <-chan struct{}
}

var _ hclog.Logger = raftLogger{}

func (l raftLogger) Log(level hclog.Level, message string, args ...any) {
	target := slogLevel(level)
	if isAboutConnections(message) || isUsual(message) || target == slog.LevelWarn && isClosed(l.stopping) {
		target = slog.LevelDebug
	} else if message == "failed to contact" {
		// Raft also logs this after a peer's clean shutdown, and the controller already warns about a lost broker.
		target = min(target, slog.LevelInfo)
	}
	if !l.logger.Enabled(context.Background(), target) {
		return
	}
	l.logger.Log(context.Background(), target, "raft: "+message, plain(args)...)
}

// isAboutConnections reports whether a message is one that raft logs at every attempt to reach an unavailable node. It
// excludes the leader's "failed to contact", which is repeated only a few times.
func isAboutConnections(message string) bool {
	switch message {
	case "failed to heartbeat to", "failed to appendEntries to", "failed to pipeline appendEntries",
		"failed to start pipeline replication to", "failed to make requestVote RPC", "failed to decode incoming command",
		"failed to flush response", "Election timeout reached, restarting election":
		return true
	}
	return false
}

// isUsual reports whether a raft warning is expected whenever a node joins or the leader changes.
func isUsual(message string) bool {
	for _, begins := range []string{
		"appendEntries rejected", "failed to get previous log", "previous log term mis-match", "clearing log suffix",
		"peer has newer term", "no known peers", "heartbeat timeout reached", "rejecting vote request",
		"rejecting pre-vote request",
	} {
		if strings.HasPrefix(message, begins) {
			return true
		}
	}
	return false
}

func isClosed(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}

func slogLevel(level hclog.Level) slog.Level {
	switch level {
	case hclog.Error:
		return slog.LevelError
	case hclog.Warn:
		return slog.LevelWarn
	default:
		return slog.LevelDebug
	}
}

// plain converts hclog.Format and fmt.Stringer arguments to strings, so that a slog handler does not print their
// internal fields.
func plain(args []any) []any {
	printable := make([]any, len(args))
	for i, arg := range args {
		switch value := arg.(type) {
		case hclog.Format:
			if format, ok := value[0].(string); ok {
				printable[i] = fmt.Sprintf(format, value[1:]...)
			}
		case error:
			printable[i] = value
		case fmt.Stringer:
			printable[i] = value.String()
		default:
			printable[i] = arg
		}
	}
	return printable
}

func (l raftLogger) Trace(message string, args ...any) { l.Log(hclog.Trace, message, args...) }
func (l raftLogger) Debug(message string, args ...any) { l.Log(hclog.Debug, message, args...) }
func (l raftLogger) Info(message string, args ...any)  { l.Log(hclog.Info, message, args...) }
func (l raftLogger) Warn(message string, args ...any)  { l.Log(hclog.Warn, message, args...) }
func (l raftLogger) Error(message string, args ...any) { l.Log(hclog.Error, message, args...) }

func (l raftLogger) enabled(level hclog.Level) bool {
	return l.logger.Enabled(context.Background(), slogLevel(level))
}

func (l raftLogger) IsTrace() bool { return false }
func (l raftLogger) IsDebug() bool { return l.enabled(hclog.Debug) }
func (l raftLogger) IsInfo() bool  { return l.enabled(hclog.Info) }
func (l raftLogger) IsWarn() bool  { return l.enabled(hclog.Warn) }
func (l raftLogger) IsError() bool { return l.enabled(hclog.Error) }

func (l raftLogger) ImpliedArgs() []any { return l.args }

func (l raftLogger) With(args ...any) hclog.Logger {
	l.logger, l.args = l.logger.With(plain(args)...), append(l.args[:len(l.args):len(l.args)], args...)
	return l
}

func (l raftLogger) Name() string { return l.name }

func (l raftLogger) Named(name string) hclog.Logger {
	if l.name != "" {
		name = l.name + "." + name
	}
	return l.ResetNamed(name)
}

func (l raftLogger) ResetNamed(name string) hclog.Logger {
	l.name = name
	return l
}

// SetLevel does nothing: the node's handler decides what is printed.
func (l raftLogger) SetLevel(hclog.Level) {}

func (l raftLogger) GetLevel() hclog.Level { return hclog.NoLevel }

func (l raftLogger) StandardLogger(options *hclog.StandardLoggerOptions) *log.Logger {
	return log.New(l.StandardWriter(options), "", 0)
}

func (l raftLogger) StandardWriter(*hclog.StandardLoggerOptions) io.Writer { return lineWriter{l} }

// lineWriter is an io.Writer that logs each write as a debug message.
type lineWriter struct{ logger raftLogger }

func (w lineWriter) Write(line []byte) (int, error) {
	w.logger.Debug(strings.TrimSuffix(string(line), "\n"))
	return len(line), nil
}

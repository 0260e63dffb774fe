//go:build integration

package simulation

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/metastore"
)

// nodeLog passes the log lines of one process to the run's log and to the parts that watch them.
type nodeLog struct {
	process *process
	attrs   []slog.Attr
}

func (l nodeLog) Enabled(_ context.Context, level slog.Level) bool {
	return (level >= slog.LevelInfo || level == metastore.LevelApplied) && !l.process.crashed.Load()
}

func (l nodeLog) Handle(_ context.Context, record slog.Record) error {
	l.process.awaitResume()
	if l.process.crashed.Load() {
		return nil
	}
	if record.Level == metastore.LevelApplied {
		for attr := range record.Attrs {
			if applied, ok := attr.Value.Any().(metastore.AppliedCommand); ok {
				l.process.owner.s.trace.applied(l.process.owner, applied)
			}
		}
		return nil
	}
	record = record.Clone()
	record.AddAttrs(l.attrs...)
	var attrs strings.Builder
	for attr := range record.Attrs {
		fmt.Fprintf(&attrs, " %s=%v", attr.Key, attr.Value.Resolve())
	}
	n := l.process.owner
	n.s.trace.logf(n.host(), "%v %s%s", record.Level, record.Message, &attrs)
	for _, watch := range n.s.onLog {
		watch(n, record)
	}
	return nil
}

func (l nodeLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	return nodeLog{l.process, slices.Concat(l.attrs, attrs)}
}

func (l nodeLog) WithGroup(string) slog.Handler { return l }

// clientLog passes the log lines of a client to the run's log.
type clientLog struct {
	trace *trace
	name  string
}

// Level does not depend on -log: a run must do the same work with and without it, or it would take another course.
func (l clientLog) Level() kgo.LogLevel { return kgo.LogLevelInfo }

func (l clientLog) Log(_ kgo.LogLevel, message string, pairs ...any) {
	l.trace.logf("client", "%s: %s %v", l.name, message, pairs)
}

package metastore

import (
	"context"
	"log/slog"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/metastore/command"
)

// LevelApplied is the log level at which each applied command is logged. It is below slog.LevelDebug, so ordinary debug
// logging omits these records. The simulation enables it for its trace.
const LevelApplied = slog.LevelDebug - 4

// AppliedCommand describes an applied command. It is the only attribute of a log record at LevelApplied.
type AppliedCommand struct {
	Index   uint64
	Term    uint64
	Data    []byte // the encoded command
	Command command.Command
	Err     error // why the state machine rejected the command, or nil
}

// LogValue implements slog.LogValuer. It omits the command's contents, which may include secrets.
func (a AppliedCommand) LogValue() slog.Value {
	return slog.GroupValue(slog.Uint64("index", a.Index), slog.String("type", a.Command.Type().String()))
}

func (m *machine) logApplied(entry *raft.Log, rejection error) {
	ctx := context.Background()
	if !m.logger.Enabled(ctx, LevelApplied) {
		return
	}
	if cmd, err := command.Decode(entry.Data); err == nil {
		applied := AppliedCommand{Index: entry.Index, Term: entry.Term, Data: entry.Data, Command: cmd, Err: rejection}
		m.logger.LogAttrs(ctx, LevelApplied, "metadata command applied", slog.Any("command", applied))
	}
}

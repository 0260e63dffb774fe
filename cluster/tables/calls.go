package tables

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"log/slog"
	"time"

	"github.com/firnlog/firn/internal/duplex"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
)

// permitTimeout limits a PermitCall, which may wait for the object store. schemaTimeout limits a schema lookup for the
// export process.
const permitTimeout, schemaTimeout = 30 * time.Second, time.Minute

var errWithdrawn = errors.New("this broker no longer exports the table")

// serve sets the handlers for the calls of the export process.
func (m *Manager) serve(conn *duplex.Conn) {
	PermitCall.Serve(conn, m.permit)
	ReportCall.Serve(conn, m.report)
	NoteCall.Serve(conn, m.note)
	SuspectCall.Serve(conn, m.suspect)
	PinCall.Serve(conn, m.pin)
	ErasedCall.Serve(conn, m.erased)
	LocateCall.Serve(conn, m.locate)
	KeptCall.Serve(conn, m.kept)
	RemovedCall.Serve(conn, m.removed)
	serveSchemas(conn, m.options.Schemas)
	conn.Serve(KafkaCall, func(ctx context.Context, request []byte) ([]byte, error) {
		if len(request) < 4 {
			return nil, kafka.InvalidRequest
		}
		ctx, cancel := context.WithTimeout(ctx, rpc.MaxTimeout)
		defer cancel()
		return m.options.Kafka(ctx, kafka.BrokerID(binary.BigEndian.Uint32(request)), request[4:])
	})
}

// update calls change, if it is not nil, on a job's task while holding m.mu. It returns the job's table, or
// errWithdrawn if the job was cancelled.
func (m *Manager) update(job JobID, change func(*task)) (Table, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.jobs[job]
	if t == nil {
		return Table{}, errWithdrawn
	}
	if change != nil {
		change(t)
	}
	return t.table, nil
}

func (m *Manager) permit(ctx context.Context, job JobID) (none struct{}, err error) {
	table, err := m.update(job, func(t *task) { t.running = true })
	if err != nil {
		return none, err
	}
	img := m.options.Image()
	_, hasSchemas := img.SchemasTopic(img.SchemasOf(table.Topic))
	// Without schemas, every record would become a dead letter.
	if table.Schema == "registry" && !hasSchemas && !m.options.Config.NamedRegistry {
		return none, errors.New("the cluster has no schemas: register one, or set firn.console.schema.registry.url")
	}
	ctx, cancel := context.WithTimeout(ctx, permitTimeout)
	defer cancel()
	return none, m.options.Permit(ctx)
}

func (m *Manager) report(_ context.Context, report Report) (none struct{}, err error) {
	var before, after Status
	table, err := m.update(report.Job, func(t *task) {
		before = t.status
		t.apply(report, time.Now())
		after = t.status
	})
	// The reason of an incomplete table has the count of its misfits, which may grow with every run.
	onlyCount := after.State == Incomplete && !before.Waits && !after.Waits
	if before.State == after.State && (before.Reason == after.Reason || onlyCount) {
		return none, err
	}
	switch logger := m.options.Logger.With("topic", table.Topic, "table", table.Table); after.State {
	case Failing:
		logger.Warn("failed to export to a table", "err", report.Err)
	case Incomplete:
		logger.Warn("table is incomplete", "reason", after.Reason, "advice", after.Misfits.Advice)
	default:
		logger.Info("table is current", "location", after.Location)
	}
	return none, nil
}

func (m *Manager) note(ctx context.Context, note Note) (none struct{}, err error) {
	table, err := m.update(note.Job, nil)
	if err != nil {
		return none, err
	}
	level, event := slog.LevelInfo, "table export adjusted its plan"
	if note.Warning {
		level, event = slog.LevelWarn, "table export continued after a problem"
	}
	m.options.Logger.Log(ctx, level, event, "topic", table.Topic, "table", table.Table, "note", note.Text)
	return none, nil
}

func (m *Manager) suspect(_ context.Context, object Suspect) (none struct{}, err error) {
	if _, err := m.update(object.Job, nil); err != nil {
		return none, err
	}
	return none, m.options.Suspect(object)
}

func (m *Manager) pin(ctx context.Context, request PinRequest) (json.RawMessage, error) {
	table, err := m.update(request.Job, nil)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, pinTimeout)
	defer cancel()
	return m.options.Pin(ctx, table.TopicID, request.From)
}

package tables

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// The states of a table.
const (
	Starting   = "starting"
	Current    = "current"
	Incomplete = "incomplete"
	Failing    = "failing"
	Paused     = "paused"
	Unknown    = "unknown"
)

// pausedReason is the Status.Reason of a paused table.
const pausedReason = settings.ExportPaused + " is set, as after a drill; if no other cluster writes to the table, " +
	"resume with `" + settings.ResumeExports + "`"

// maxReason limits the length of Status.Reason, which may quote a catalog's response.
const maxReason = 1000

// StatusRPC returns the status of a topic's table from the broker that exports it.
const StatusRPC = rpc.Method[kafka.TopicID, Status](rpc.TableStatus)

// Status describes the export of a table. Its counters, except Misfits, restart when a broker takes over the export.
// Nodes exchange it as JSON, so its fields must not be renamed.
type Status struct {
	Topic, Table, Location string
	State, Reason          string
	// Lag is the age of the newest high watermarks that the export has reached. Until an export run on this broker has
	// reached any, it is the time since the broker took over the export.
	Lag                                 time.Duration
	Rows, DeadLetters, Missed, Failures int64
	// CompleteThrough is a time in RFC 3339. The table has every record that was committed before it, apart from accepted
	// misfits. It is empty if there is no such time, or until a run has loaded the table.
	CompleteThrough string
	// Waits is true if the table is Incomplete because it waits at hidden records.
	Waits bool
	// Streak is the number of consecutive failed runs.
	Streak int
	// Start maps each partition to the offset at which its export began, omitting offset 0. It is nil if the offsets are
	// unknown.
	Start map[int32]int64
	// Next maps each partition to the offset at which the table continues. It is nil until a run has loaded the table.
	Next    map[int32]int64
	Misfits Misfits
	// Excluded has the fields that the table leaves out. It is nil until a run has loaded the table.
	Excluded []string
	// InheritsSSEC is true if the node's settings make tables inherit the SSE-C key of the cluster's object store.
	InheritsSSEC bool
	// InFormerWarehouse is true if the table stays in a warehouse that the broker's settings no longer name.
	InFormerWarehouse bool
}

// task is the state of one table that this broker exports.
type task struct {
	table   Table
	erasure *Erasure // the details of table.Erasure
	status  Status   // Topic, Table and Lag are unset; describe fills them in
	asOf    time.Time

	job     JobID // 0 while the table is not assigned to the export process
	cancel  context.CancelCauseFunc
	running bool // true if an export run has started and not yet reported its outcome
	crashes int  // the number of consecutive export runs during which the export process died
}

func (t *task) apply(r Report, now time.Time) {
	s := &t.status
	t.running, t.crashes = false, 0
	s.Rows, s.DeadLetters, s.Missed = s.Rows+r.Rows, s.DeadLetters+r.DeadLetters, s.Missed+r.Missed
	s.Location = cmp.Or(r.Location, s.Location)
	if r.Start != nil {
		s.Start = r.Start
	}
	if r.Next != nil {
		s.Next = r.Next
	}
	if r.Location != "" {
		s.Excluded = r.Excluded
	}
	if r.Misfits != nil {
		s.Misfits, s.CompleteThrough = *r.Misfits, r.CompleteThrough
	}
	if r.Complete {
		t.asOf = now.Add(-r.Age)
	}
	if r.Err != "" {
		t.fail(r.Err)
		return
	}
	s.State, s.Reason, s.Streak, s.Waits = Current, cmp.Or(r.Waiting, r.Incomplete), 0, r.Waiting != ""
	if s.Reason != "" {
		s.State = Incomplete
	}
}

// change gives the task other settings or another erasure, and forgets the status that these may outdate.
func (t *task) change(table Table) {
	s := &t.status
	s.Next, s.CompleteThrough = nil, "" // a relocated table starts again
	// The user may have accepted the misfits, and must not be told otherwise before the next run.
	if s.State == Incomplete && t.table.Export != table.Export {
		s.State, s.Reason, s.Waits = Starting, "", false
	}
	t.table = table
}

// fail marks the table as failing. The status keeps only the first line of the reason; the log has all of it.
func (t *task) fail(reason string) {
	reason, _, _ = strings.Cut(reason[:min(len(reason), maxReason)], "\n")
	s := &t.status
	s.State, s.Reason, s.Failures, s.Streak, s.Waits = Failing, reason, s.Failures+1, s.Streak+1, false
}

func (t *task) describe() Status {
	s := t.status
	s.Topic, s.Table, s.Lag = t.table.Topic, t.table.Table, time.Since(t.asOf)
	s.InFormerWarehouse = t.table.FormerWarehouse != ""
	return s
}

// Statuses returns the status of each table that this broker exports.
func (m *Manager) Statuses() (statuses []Status) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, t := range m.tasks {
		statuses = append(statuses, t.describe())
	}
	return statuses
}

// Status handles StatusRPC.
func (m *Manager) Status(_ context.Context, topic kafka.TopicID) (Status, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, t := range m.tasks {
		if t.table.TopicID == topic {
			return t.describe(), nil
		}
	}
	return Status{}, nil
}

// Describe fetches the status of a topic's table from the broker that exports it. It returns false if the topic has no
// table.
func Describe(ctx context.Context, brokers rpc.Brokers, img *image.Image, topic *image.Topic) (Status, bool) {
	status := Status{Topic: topic.Name, Table: settings.ExportOf(topic.Configs).Table, State: Unknown}
	if status.Table != "" && ArePaused(img) {
		status.State, status.Reason = Paused, pausedReason
		return status, true
	}
	broker := Exporter(img, topic.ID)
	if status.Table == "" || broker == kafka.NoBroker {
		status.Reason = "partition 0 has no leader"
		return status, status.Table != ""
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultTimeout)
	defer cancel()
	switch reported, err := StatusRPC.Call(ctx, brokers, broker, topic.ID); {
	case err != nil:
		status.Reason = err.Error()
	case reported.Table != status.Table: // the exporting broker's metadata briefly differs from ours
		status.State = Starting
	default:
		status = reported
	}
	return status, true
}

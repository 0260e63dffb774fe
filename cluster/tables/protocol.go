package tables

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/firnlog/firn/internal/duplex"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// KeepCall asks the export process to keep a table up to date. The node makes the call, which runs until it is
// cancelled.
const KeepCall duplex.Method[Job, struct{}] = 0

// The calls from the export process to its node. A call that names a job fails once the node has cancelled that job.
// The call numbers 6 to 12 and 14 to 16 are defined in schemas.go, erase.go, locations.go and positions.go.
const (
	// PermitCall fails unless the job may write to its table now. The export process calls it before each export run and
	// each table commit.
	PermitCall duplex.Method[JobID, struct{}] = 1
	// ReportCall reports the outcome of an export run.
	ReportCall duplex.Method[Report, struct{}] = 2
	// NoteCall writes a line to the node's log.
	NoteCall duplex.Method[Note, struct{}] = 3
	// PinCall replaces the job's pin. It returns a view.Pin, or null if the bucket has none of the requested offsets.
	PinCall duplex.Method[PinRequest, json.RawMessage] = 4
	// KafkaCall forwards a Kafka request to a broker. Its payload is a four-byte broker id, followed by a request that
	// api.TableReader accepts. It returns the response frame.
	KafkaCall byte = 5
	// SuspectCall asks the node to check an object in the bucket, and to repair it if it is damaged.
	SuspectCall duplex.Method[Suspect, struct{}] = 13
)

// JobID identifies one assignment of a table to the export process.
type JobID uint64

// Config is a node's export configuration. It is the same for all tables, except that an attached topic may override
// Store and NamedRegistry, and any table Warehouse.
type Config struct {
	// Warehouse is the URL under which tables are stored. It may be empty if Catalog names an Iceberg catalog.
	Warehouse, Catalog string
	// Store is the URL of the cluster's object store.
	Store string
	// NamedRegistry is true if the node reads schemas from a configured registry URL instead of the cluster's own
	// registry.
	NamedRegistry bool
	// Scratch is the directory for temporary files, on whose disk LeaveBytes must stay free.
	Scratch    string
	LeaveBytes int64
	// Jobs is the number of files that one table writes in parallel.
	Jobs int
}

// Table is a topic and its table.
type Table struct {
	Topic   string
	TopicID kafka.TopicID
	settings.Export
	Erasure kafka.UUID // the id of the erasure that must be applied to the table, or zero
	// KeepsTombstones is true if the table upserts, and compaction removes no tombstone that it lacks.
	KeepsTombstones bool
	// FormerWarehouse replaces Config.Warehouse if the table stays in a warehouse that the broker's settings no longer
	// name.
	FormerWarehouse string
	// Source and SourceStore are the cluster id and the object store URL of an attached topic's source. SourceSchemas is
	// true if that cluster's schemas are attached too.
	Source        kafka.UUID
	SourceStore   string
	SourceSchemas bool
}

// of returns the configuration for one table.
func (c Config) of(table Table) Config {
	c.Store, c.NamedRegistry = cmp.Or(table.SourceStore, c.Store), c.NamedRegistry && !table.SourceSchemas
	c.Warehouse = cmp.Or(table.FormerWarehouse, c.Warehouse)
	return c
}

// Job assigns a table to the export process.
type Job struct {
	ID      JobID
	Table   Table
	Config  Config
	Erasure *Erasure // the erasure that must be applied to the table, or nil
}

// Report is the outcome of one export run. It counts what was committed, even if the run failed afterwards.
type Report struct {
	Job                       JobID
	Rows, DeadLetters, Missed int64
	// Complete is true if the run caught up with the topic's committed records. Age is how long ago that was.
	Complete bool
	Age      time.Duration
	Waiting  string // why the export cannot continue yet
	Err      string
	Location string
	Start    map[int32]int64 // see Status.Start
	Next     map[int32]int64 // see Status.Next
	Excluded []string        // see Status.Excluded
	Misfits  *Misfits        // nil if unknown, for example because the run failed to load the table
	// CompleteThrough is as in Status, and Incomplete says why the misfits are not accepted. Both are known if Misfits is.
	CompleteThrough, Incomplete string
}

// Misfits counts all that a table lacks, over all export runs and whether or not it is accepted: values that fit no
// column, change events that were not applied, dead letters, and offsets that are in gaps, diverged or unverified.
type Misfits struct {
	Count int64
	// Advice describes the misfits and what to do about them. It is empty if the table's options tolerate them.
	Advice []string
}

// Note is a message about a job for the node's log. It is the request of NoteCall.
type Note struct {
	Job     JobID
	Text    string
	Warning bool
}

// Suspect is an object that a job has found missing or corrupt.
type Suspect struct {
	Job     JobID
	Key     string
	Corrupt bool
}

// PinRequest is the request of PinCall. From holds the first offset to pin in each partition; if it is empty, the pin
// is released.
type PinRequest struct {
	Job  JobID
	From map[int32]int64
}

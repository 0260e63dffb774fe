package tables

import (
	"context"
	"encoding/json"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// The backoff before the export process is restarted grows between these bounds. It is reset once a process has run
	// for restartMax.
	restartMin, restartMax = time.Second, 30 * time.Second
	// pinTimeout limits the wait for the metadata quorum when a pin, an erasure or a table's location is changed.
	pinTimeout = 15 * time.Second
)

// Launcher starts the export process, and returns the connection to it. The process ends when the connection is closed;
// wait then returns its error, if it failed.
type Launcher func() (conn net.Conn, wait func() error, err error)

// Options are the dependencies of a Manager.
type Options struct {
	Logger  *slog.Logger
	NodeID  kafka.BrokerID
	Image   func() *image.Image
	Layers  func(*image.Image) settings.BrokerLayers
	Config  Config
	Launch  Launcher // nil on an embedded node
	Rand    *rand.Rand
	Heavy   *heavy.Budget
	Schemas func(Table) schema.Source
	// InheritsSSEC is true if tables inherit the SSE-C key of the cluster's object store. It is reported in each table's
	// Status.
	InheritsSSEC bool
	// Permit returns an error if this cluster must not write to its tables now.
	Permit func(ctx context.Context) error
	// Kafka handles KafkaCall, and Pin handles PinCall.
	Kafka func(ctx context.Context, broker kafka.BrokerID, request []byte) ([]byte, error)
	Pin   func(ctx context.Context, topic kafka.TopicID, from map[int32]int64) (json.RawMessage, error)
	// Suspect handles SuspectCall, by which the export process reports a missing or corrupt object.
	Suspect func(Suspect) error
	// Propose applies a command to the metadata, and CatchUp waits until Image has all earlier ones.
	Propose func(ctx context.Context, cmd command.Command) error
	CatchUp func(ctx context.Context) error
	// FirstWarehouse returns the location of the warehouse that this broker exported to before the metadata recorded
	// locations, or "".
	FirstWarehouse func() string
}

// Manager exports the tables of one broker.
type Manager struct {
	options Options
	changed chan struct{}

	mu       sync.Mutex // guards the fields below, and the tasks
	tasks    []*task    // in the order of their topics
	jobs     map[JobID]*task
	lastJob  JobID
	restarts int64
}

// New returns a Manager that does nothing until it runs.
func New(options Options) *Manager {
	return &Manager{options: options, changed: make(chan struct{}, 1), jobs: map[JobID]*task{}}
}

// Apply updates this broker's tables after a metadata change.
func (m *Manager) Apply(img *image.Image, delta image.Delta) {
	changed := len(delta.ConfigsChanged)+len(delta.TopicsDeleted)+len(delta.ErasuresChanged) > 0 || delta.FeaturesChanged
	if mayAssign(img, delta) || changed && m.hasTasks() {
		m.assign(img)
	}
}

func (m *Manager) hasTasks() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.tasks) > 0
}

// assign updates m.tasks to match the tables that img assigns to this broker. A task keeps its status when export
// settings change, unless the table's name changes.
func (m *Manager) assign(img *image.Image) {
	wanted := assigned(img, m.options.NodeID, m.options.Config)
	for i, table := range wanted {
		wanted[i].KeepsTombstones = table.Upserts() && keepsTombstones(img, table.TopicID, m.options.Layers(img))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	before, left := m.tasks, map[kafka.TopicID]*task{}
	for _, t := range before {
		left[t.table.TopicID] = t
	}
	m.tasks = nil
	for _, table := range wanted {
		t := left[table.TopicID]
		if t != nil && t.table.Table == table.Table {
			delete(left, table.TopicID)
		} else {
			t = &task{table: table, asOf: time.Now(), status: Status{State: Starting, InheritsSSEC: m.options.InheritsSSEC}}
		}
		if t.table != table {
			m.withdraw(t, nil)
			t.change(table)
		}
		t.erasure = erasureOf(img, table.Erasure)
		m.tasks = append(m.tasks, t)
	}
	for _, t := range before {
		switch id := t.table.TopicID; {
		case left[id] == nil:
		case hasTable(img.TopicInfoByID(id)):
			m.withdraw(t, nil)
		default:
			m.withdraw(t, errNoTable)
		}
	}
	retry.Wake(m.changed)
}

// withdraw cancels the job of a task, if it has one. The caller holds the lock.
func (m *Manager) withdraw(t *task, cause error) {
	if t.job != 0 {
		t.cancel(cause)
		delete(m.jobs, t.job)
		t.job, t.running = 0, false
	}
}

// Run runs the export process whenever this broker has tables, until ctx ends.
func (m *Manager) Run(ctx context.Context) error {
	backoff := retry.Backoff{Min: restartMin, Max: restartMax}
	for ctx.Err() == nil {
		if !m.hasTasks() {
			select {
			case <-m.changed:
			case <-ctx.Done():
			}
			continue
		}
		started := time.Now()
		err := m.supervise(ctx)
		if err == nil || time.Since(started) > restartMax {
			backoff.Reset()
		}
		if err != nil && ctx.Err() == nil {
			pause := backoff.Next()
			m.options.Logger.Warn("failed to run the export process", "err", err, "retry_after", pause)
			m.processFailed(err)
			_ = retry.Sleep(ctx, pause) // the loop condition checks ctx
		}
	}
	return nil
}

func (m *Manager) processFailed(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.restarts++
	for _, t := range m.tasks {
		if t.running {
			t.crashes++
		}
		m.withdraw(t, nil)
		t.fail(err.Error())
	}
}

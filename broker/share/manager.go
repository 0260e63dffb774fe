package share

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/share/window"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/memory"
	"github.com/firnlog/firn/internal/settings"
)

// Options are the dependencies and settings of a Manager. All fields but Memory are required.
type Options struct {
	Logger   *slog.Logger
	Replicas *replica.Manager
	// Coordinator sends ReadShareGroupState or WriteShareGroupState to a group's coordinator. It fails with
	// kafka.GroupIDNotFound if the cluster has no groups yet.
	Coordinator func(ctx context.Context, group string, request kmsg.Request) (kmsg.Response, error)
	DeadLetters DeadLetters
	Memory      *memory.Ledger // limits the memory of the sessions
	// Settings returns the current settings of a group. It takes no lock.
	Settings func(group string) settings.Delivery
	// CatchUp waits briefly until Settings reflects all acknowledged changes.
	CatchUp            func(context.Context) error
	MaxSessions        int                  // group.share.max.share.sessions
	WriteTimeout       time.Duration        // share.coordinator.write.timeout.ms
	RemoteFetchMaxWait func() time.Duration // remote.fetch.max.wait.ms
	Now                func() time.Time     // the wall clock, for timestamps
}

// Manager holds the share sessions and share partitions of a broker. It starts goroutines and timers on demand.
type Manager struct {
	options    Options
	started    time.Time
	failureLog limit.Log
	saver      saver
	groups     groupStats
	buffers    sync.Pool // holds *headerBuffer values

	ctx      context.Context // ends with Close
	cancel   context.CancelFunc
	spawning sync.RWMutex // keeps spawn from racing with Close; no other lock is taken under it
	running  sync.WaitGroup

	mu         sync.Mutex // guards the fields below, and all sessions
	sessions   map[Member]*session
	partitions map[partitionKey]*partition
	lastOwner  window.Owner
	draining   bool
}

type partitionKey struct {
	group string
	id    kafka.TopicIDPartition
}

// New returns a Manager without sessions.
func New(options Options) *Manager {
	m := &Manager{
		options: options, started: time.Now(), failureLog: limit.Log{Lines: 1, Interval: 10 * time.Second},
		sessions: map[Member]*session{}, partitions: map[partitionKey]*partition{},
		groups: groupStats{byName: map[string]*stats{}},
	}
	m.buffers.New = func() any { return new(headerBuffer) }
	m.saver = saver{manager: m, waiting: map[string][]*partition{}, running: map[string]bool{}}
	m.ctx, m.cancel = context.WithCancel(context.Background()) //nolint:gosec,nolintlint // Close cancels it
	return m
}

// Drain completes waiting fetches and hands out no more records. Connections that close from now on do not count as
// failed deliveries.
func (m *Manager) Drain() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.draining = true
	for _, s := range m.sessions {
		s.stopFetch()
	}
}

// Close drains the manager, closes all share partitions and waits for its goroutines to exit.
func (m *Manager) Close() error {
	m.Drain()
	m.spawning.Lock()
	m.cancel()
	m.spawning.Unlock()
	for _, p := range m.allPartitions() {
		p.fail(kafka.NotLeaderOrFollower)
	}
	m.running.Wait()
	return nil
}

// spawn runs work in a goroutine that Close waits for. It reports false after Close.
func (m *Manager) spawn(work func()) bool {
	m.spawning.RLock()
	defer m.spawning.RUnlock()
	if m.ctx.Err() != nil {
		return false
	}
	m.running.Go(work)
	return true
}

// now returns the monotonic time since the manager started. Lock deadlines use it, so that changes of the wall clock do
// not affect them.
func (m *Manager) now() time.Duration { return time.Since(m.started) }

func (m *Manager) allPartitions() []*partition {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Values(m.partitions))
}

// join returns a group's share partition for queue, and increments its session count. It creates the partition if there
// is none, or if the existing one is closed or from another leader epoch. The caller holds mu.
func (m *Manager) join(group string, queue replica.Queue) *partition {
	key := partitionKey{group, queue.ID()}
	p := m.partitions[key]
	if p != nil && p.queue != queue {
		p.mu.Lock()
		p.close(kafka.NotLeaderOrFollower) // no Wake is needed: the change of leader epoch wakes the old partition's waiters
		p.mu.Unlock()
	}
	if p == nil || p.ctx.Err() != nil {
		p = newPartition(m, group, queue)
		m.partitions[key] = p
	}
	p.sessions++
	return p
}

// evict removes a share partition from the manager if it is closed, or if it has no sessions and no state or dead
// letters left to write. Otherwise it does nothing.
func (m *Manager) evict(p *partition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sessions == 0 && (p.window == nil || p.saved >= p.needed && p.saveBy == 0 && !p.writingLetters) {
		p.close(kafka.NotLeaderOrFollower)
	}
	if key := (partitionKey{p.group, p.queue.ID()}); p.ctx.Err() != nil && m.partitions[key] == p {
		delete(m.partitions, key)
	}
}

func (m *Manager) logFailure(message string, p *partition, err error) {
	if allowed, _ := m.failureLog.Allow(); allowed && m.ctx.Err() == nil {
		m.options.Logger.Warn(message, "group", p.group, "partition", p.queue.TopicPartition().String(), "err", err)
	}
}

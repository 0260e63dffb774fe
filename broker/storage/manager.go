package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/thresholds"
	"github.com/firnlog/firn/internal/vfs"
)

// ManagerOptions configure a Manager.
type ManagerOptions struct {
	FS    vfs.FS
	Dirs  []Directory
	Owner Owner // the expected owner of the log directories
	Store Store
	// SyncStore makes all writes to Store durable. It is called, for example, after the logs' offsets are periodically
	// saved, and before deleting files that Store must no longer refer to. Nil means that Set is durable on return.
	SyncStore    func() error
	Policy       FlushPolicy // the initial policy of each log; see Log.SetPolicy
	ReserveBytes int64       // firn.log.dirs.reserve.bytes; 0 = none
	// Journal gives each log directory a journal, which lets logs share a sync. Load replays an existing one in any case.
	Journal bool
	// MetadataDir is the directory of the node's databases; ReserveBytes applies to it too. MetadataFull, which may be
	// nil, reports whether the databases have run out of disk space.
	MetadataDir        string
	MetadataFull       func() bool
	ProducerExpiration time.Duration // producer.id.expiration.ms; 0 = Kafka's default of a day
	MaxOpenFiles       int           // limit on open files of sealed segments; 0 = 1024
	MaxOpenIndexes     int           // limit on sealed segments with mapped indexes (up to three maps each); 0 = 1024
	// LookupsCountMarkers makes lookups by timestamp find transaction markers too (firn.timestamp.lookup=kafka).
	LookupsCountMarkers bool
	// Remote returns the range of a tiered partition's offsets that is in the bucket. Records in that range need not be on
	// the local disk. Nil means that no partition is tiered.
	Remote func(id kafka.TopicIDPartition) (remote RemoteRange, tiered bool)
	// Assigned returns the id of a partition's assigned log directory. It decides which copy to keep if the partition
	// exists in two log directories, because it was recreated while the first was offline. Nil, or a zero id, means
	// unknown.
	Assigned func(id kafka.TopicIDPartition) kafka.UUID
	// Expected returns the id of the log directory that the metadata lists for a partition. If Load finds the log only in
	// a different log directory, it is served from there. Nil means unknown.
	Expected func(id kafka.TopicIDPartition) kafka.UUID
	// Deleted reports whether a replica that is unknown to Load was deleted or reassigned. Its log is then deleted instead
	// of kept as a stray. Nil means unknown.
	Deleted func(id kafka.TopicIDPartition) bool
	// Deletion returns the deletion state of a partition's topic. If it is nil, the logs of deleted topics are not kept
	// for upload (see parked.go).
	Deletion func(id kafka.TopicIDPartition) Deletion
	// Recalls is set if RunRecalls will run. A log that restarts empty at the end of its remote segments then rejects
	// appends until it has read the leader epochs and producer state from the bucket. Otherwise it starts without that
	// state.
	Recalls bool
	// TrustWindow is how long segment data is served without a check for corruption after it was written or last checked.
	// Zero means ten minutes.
	TrustWindow time.Duration
	// Heavy throttles reads and rewrites of whole segments, and the removal of their files. It may be nil.
	Heavy      *heavy.Budget
	Now        func() time.Time // the wall clock; nil: time.Now
	Events     *Events          // initial callbacks; Subscribe replaces them
	Logger     *slog.Logger
	Registerer prometheus.Registerer // nil registers nothing
}

// RemoteRange is the range [StartOffset, EndOffset) of a log's offsets that is stored in the bucket.
type RemoteRange struct {
	StartOffset int64
	EndOffset   int64
}

const (
	defaultProducerExpiration = 24 * time.Hour
	defaultOpenFiles          = 1024
	defaultOpenIndexes        = 1024 // far below the kernel's limit of 65,530 maps per process
)

// Manager owns the log directories of a broker and all logs in them.
type Manager struct {
	env      *environment
	policy   FlushPolicy
	dirs     []*directory
	deleted  func(kafka.TopicIDPartition) bool     // ManagerOptions.Deleted; may be nil
	deletion func(kafka.TopicIDPartition) Deletion // ManagerOptions.Deletion; may be nil
	changed  chan struct{}                         // signals a new entry in removal
	moveRate *limit.Bytes
	toMove   chan struct{} // signals a move that has no goroutine yet
	// requestingMove is a semaphore held while the destination of a move is changed in memory and in the state
	// database. It is taken before mu.
	requestingMove chan struct{}
	// parking is a semaphore held while a parked log (a deleted topic's log that is kept for upload) is opened, closed or
	// deleted. It is taken before the locks of that log.
	parking chan struct{}
	// brokerEpoch is the current broker epoch, or −1. A clean shutdown saves it in the log directories.
	brokerEpoch atomic.Int64

	mu      sync.Mutex // guards the fields below; taken before Log.mu
	logs    map[kafka.TopicPartition]*Log
	offline map[kafka.TopicPartition]OfflineLog
	// busy holds a channel for each partition whose directory is being created or renamed. The channel is closed when that
	// operation ends.
	busy      map[kafka.TopicPartition]chan struct{}
	removal   []removal
	moves     map[kafka.TopicIDPartition]*move
	preferred map[kafka.TopicPartition]*directory // requested log directories of logs not yet created
	// damaged maps the directory name of each corrupt log that is being kept to its log directory.
	damaged map[string]*directory
	unkept  []kafka.TopicPartition // partitions whose lost records have no complete copy
	lost    []string               // paths of the directories with lost records
	parked  map[kafka.TopicIDPartition]*parked
	loaded  bool
	closed  bool
}

// OfflineLog is a log that could not be opened.
type OfflineLog struct {
	TopicPartition kafka.TopicPartition
	TopicID        kafka.TopicID
	Dir            string
	Err            error
	sealed         *Sealed // nil if nothing is readable
}

// removal is a partition directory that is scheduled for deletion.
type removal struct {
	partitionDir string
	at           time.Time
}

// NewManager locks the log directories and checks their owner. Load opens the logs.
func NewManager(opts ManagerOptions) (*Manager, error) {
	if len(opts.Dirs) == 0 {
		return nil, errors.New("no log directory is configured")
	}
	env, err := newEnvironment(opts)
	if err != nil {
		return nil, err
	}
	m := &Manager{
		env:     env,
		policy:  opts.Policy,
		deleted: opts.Deleted,
		logs:    map[kafka.TopicPartition]*Log{},
		offline: map[kafka.TopicPartition]OfflineLog{},
		busy:    map[kafka.TopicPartition]chan struct{}{},
		changed: make(chan struct{}, 1),

		moveRate:       limit.NewBytes(0),
		toMove:         make(chan struct{}, 1),
		requestingMove: make(chan struct{}, 1),
		moves:          map[kafka.TopicIDPartition]*move{},
		preferred:      map[kafka.TopicPartition]*directory{},
		damaged:        map[string]*directory{},

		deletion: opts.Deletion,
		parking:  make(chan struct{}, 1),
		parked:   map[kafka.TopicIDPartition]*parked{},
	}
	m.brokerEpoch.Store(-1)
	for _, wanted := range opts.Dirs {
		dir, err := openDirectory(env, wanted, opts.Owner)
		if err != nil {
			return nil, errors.Join(err, m.unlock())
		}
		m.dirs = append(m.dirs, dir)
	}
	if err := m.someDirectory(); err != nil {
		return nil, errors.Join(err, m.unlock())
	}
	if opts.Registerer != nil {
		if err := m.registerSpace(opts.Registerer, opts.MetadataDir); err != nil {
			return nil, errors.Join(err, m.unlock())
		}
	}
	return m, nil
}

// someDirectory returns an error if all log directories are offline.
func (m *Manager) someDirectory() error {
	var errs []error
	for _, dir := range m.dirs {
		if dir.err() == nil {
			return nil
		}
		errs = append(errs, dir.err())
	}
	return fmt.Errorf("no usable log directory: %w", errors.Join(errs...))
}

func newEnvironment(opts ManagerOptions) (*environment, error) {
	metrics, err := newMetrics(opts.Registerer)
	if err != nil {
		return nil, err
	}
	if opts.Now == nil {
		opts.Now = time.Now
	}
	env := &environment{
		now:       opts.Now,
		direct:    opts.FS,
		heavy:     opts.Heavy,
		store:     opts.Store,
		syncStore: opts.SyncStore,
		logger:    opts.Logger,
		metrics:   metrics,
		reserve:   opts.ReserveBytes,
		metadata:  spaceWatch{path: opts.MetadataDir},
		files:     newOpenCache[vfs.File](cmp.Or(opts.MaxOpenFiles, defaultOpenFiles)),
		maps:      newOpenCache[*indexMaps](cmp.Or(opts.MaxOpenIndexes, defaultOpenIndexes)),
		remote:    opts.Remote,
		assigned:  opts.Assigned,
		expected:  opts.Expected,
		recalls:   opts.Recalls,
		damaged:   make(chan struct{}, 1),
		recall:    make(chan struct{}, 1),
	}
	env.countMarkers = opts.LookupsCountMarkers
	env.started, env.trustWindow = time.Now(), cmp.Or(opts.TrustWindow, thresholds.DefaultTrustWindow)
	env.fs = vfs.NewRetrying(opts.FS, env.relieve)
	env.fewDescriptors = func() error { return vfs.LeaveDescriptors(vfs.ShareOfFlushes) }
	env.expireMs.Store(cmp.Or(opts.ProducerExpiration, defaultProducerExpiration).Milliseconds())
	if env.syncStore == nil {
		env.syncStore = func() error { return nil }
	}
	if env.metadataFull = opts.MetadataFull; env.metadataFull == nil {
		env.metadataFull = func() bool { return false }
	}
	env.hasJournal = opts.Journal
	if env.remote == nil {
		env.remote = func(kafka.TopicIDPartition) (RemoteRange, bool) { return RemoteRange{}, false }
	}
	if env.logger == nil {
		env.logger = slog.New(slog.DiscardHandler)
	}
	if opts.Events != nil {
		env.events = *opts.Events
	}
	return env, nil
}

// DirectoryState is a log directory, with the error that took it offline, if any.
type DirectoryState struct {
	Directory
	Err error
}

// Directories returns the state of each log directory. The id of a directory that could not be opened may be zero.
func (m *Manager) Directories() []DirectoryState {
	dirs := make([]DirectoryState, 0, len(m.dirs))
	for _, dir := range m.dirs {
		dirs = append(dirs, DirectoryState{Directory: Directory{Path: dir.path, ID: dir.id}, Err: dir.err()})
	}
	return dirs
}

// Log returns the log of a partition. KAFKA_STORAGE_ERROR means that it exists and is offline.
func (m *Manager) Log(tp kafka.TopicPartition) (*Log, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if l := m.logs[tp]; l != nil {
		return l, l.Err()
	}
	if offline, found := m.offline[tp]; found {
		return nil, offline.Err
	}
	return nil, fmt.Errorf("this broker has no log for %s: %w", tp, kafka.UnknownTopicOrPartition)
}

// SetBrokerEpoch sets the epoch of the broker's registration. A clean shutdown saves it for the next start.
func (m *Manager) SetBrokerEpoch(epoch int64) {
	m.brokerEpoch.Store(epoch)
	m.clearTruncated() // the registration has reported any truncation to the controller
}

// Logs returns all open logs, sorted by topic and partition.
func (m *Manager) Logs() []*Log {
	m.mu.Lock()
	logs := make([]*Log, 0, len(m.logs))
	for _, l := range m.logs {
		logs = append(logs, l)
	}
	m.mu.Unlock()
	slices.SortFunc(logs, func(a, b *Log) int {
		return cmp.Or(cmp.Compare(a.topicPartition.Topic, b.topicPartition.Topic),
			cmp.Compare(a.topicPartition.Partition, b.topicPartition.Partition))
	})
	return logs
}

// directoryAt returns the log directory with a path, which must be one of log.dirs.
func (m *Manager) directoryAt(path string) *directory {
	return m.dirs[slices.IndexFunc(m.dirs, func(dir *directory) bool { return dir.path == path })]
}

// OfflineLogs returns the logs that could not be opened, in no particular order.
func (m *Manager) OfflineLogs() []OfflineLog {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Values(m.offline))
}

// Subscribe sets the event callbacks. Call it after Load and before Run. Earlier events are not replayed, so
// subscribers must inspect the logs.
func (m *Manager) Subscribe(events Events) { m.env.events = events }

// Run does the manager's periodic work until ctx is done: it flushes logs, saves their offsets, expires producers,
// removes the directories of deleted logs and watches for missing partition directories.
func (m *Manager) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, dir := range m.dirs {
		group.Go(func() error { return dir.committer.run(ctx) })
		group.Go(func() error { return dir.journal.run(ctx) })
	}
	group.Go(func() error { return m.checkpointRegularly(ctx) })
	group.Go(func() error { return m.removeDeletedDirs(ctx) })
	group.Go(func() error { return m.watchPartitionDirs(ctx) })
	return group.Wait()
}

// SetProducerExpiration changes how long a producer is remembered after its last batch (producer.id.expiration.ms).
func (m *Manager) SetProducerExpiration(expiration time.Duration) {
	m.env.expireMs.Store(expiration.Milliseconds())
}

// checkpointInterval is how often the logs' offsets are saved in the state database.
const checkpointInterval = time.Second

// producerCheckInterval is how often expired producers are removed. It is Kafka's default for
// producer.id.expiration.check.interval.ms.
const producerCheckInterval = 10 * time.Minute

func (m *Manager) checkpointRegularly(ctx context.Context) error {
	checkpoints := time.NewTicker(checkpointInterval)
	defer checkpoints.Stop()
	expiry := time.NewTicker(producerCheckInterval)
	defer expiry.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-checkpoints.C:
			if err := m.checkpoint(); err != nil {
				return err
			}
		case <-expiry.C:
			for _, l := range m.Logs() {
				l.expireProducers(l.NowMs())
			}
		}
	}
}

// checkpoint saves the offsets of all changed logs, and syncs the state database, which may otherwise buffer them for a
// long time. With a stale flushed offset, recovery could mistake corruption of flushed data for a torn write.
func (m *Manager) checkpoint() error {
	m.mu.Lock()
	var logs []*Log
	for _, l := range m.logs {
		if l.unsaved.Load() || len(l.saving) > 0 { // the sync below must include a save that is in progress
			logs = append(logs, l)
		}
	}
	m.mu.Unlock()
	for _, l := range logs {
		if err := l.saveCheckpoint(); err != nil {
			return err
		}
	}
	if !m.env.unsynced.Swap(false) {
		return nil
	}
	if err := m.env.syncStore(); err != nil {
		return fmt.Errorf("sync the log checkpoints: %w", err)
	}
	return nil
}

// removeDeletedDirs removes the directories of deleted logs when their delay has expired.
func (m *Manager) removeDeletedDirs(ctx context.Context) error {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		if next, found := m.removeDue(time.Now()); found {
			timer.Reset(time.Until(next))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-m.changed:
		case <-timer.C:
		}
	}
}

func (m *Manager) removeDue(now time.Time) (next time.Time, found bool) {
	var due []removal
	m.mu.Lock()
	m.removal = slices.DeleteFunc(m.removal, func(r removal) bool {
		if !r.at.After(now) {
			due = append(due, r)
			return true
		}
		if !found || r.at.Before(next) {
			next, found = r.at, true
		}
		return false
	})
	m.mu.Unlock()
	for _, r := range due {
		if err := m.env.fs.RemoveAll(r.partitionDir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			m.env.logger.Error("failed to remove the directory of a deleted log; retrying at the next start",
				"directory", r.partitionDir, "err", err)
		}
	}
	return next, found
}

// Close flushes all logs, saves their state, writes the clean shutdown markers and unlocks the directories. All appends
// and Run must have returned.
func (m *Manager) Close() error {
	m.mu.Lock()
	if m.closed {
		m.mu.Unlock()
		return nil
	}
	m.closed = true
	loaded, damaged := m.loaded, map[string]bool{}
	for _, offline := range m.offline {
		damaged[offline.Dir] = true
		offline.sealed.close()
	}
	m.mu.Unlock()

	errs := m.closeLogs(damaged)
	for _, dir := range m.dirs {
		if err := dir.journal.close(); err != nil {
			errs, damaged[dir.path] = append(errs, err), true
		}
	}
	if err := m.env.syncStore(); err != nil {
		return errors.Join(append(errs, err, m.unlock())...)
	}
	for _, dir := range m.dirs {
		// A log directory gets no clean shutdown marker if one of its logs is offline or failed to close, so that the next
		// startup recovers its logs.
		if loaded && !damaged[dir.path] && dir.err() == nil {
			errs = append(errs, dir.leaveCleanMarker(m.brokerEpoch.Load()))
		}
	}
	return errors.Join(append(errs, m.unlock())...)
}

// closeLogs closes all logs. If a log fails to close, its log directory is added to damaged.
func (m *Manager) closeLogs(damaged map[string]bool) (errs []error) {
	var (
		mu    sync.Mutex // guards damaged and errs
		group errgroup.Group
	)
	group.SetLimit(flushWorkers)
	for _, l := range m.Logs() {
		group.Go(func() error {
			if err := l.close(); err != nil {
				mu.Lock()
				defer mu.Unlock()
				damaged[l.dir().path] = true
				errs = append(errs, err)
			}
			return nil
		})
	}
	_ = group.Wait() // the errors are in errs
	return errs
}

func (m *Manager) unlock() error {
	var errs []error
	for _, dir := range m.dirs {
		errs = append(errs, dir.lock.Close())
	}
	return errors.Join(errs...)
}

package merge

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/rewrite"
)

// Metadata is the cluster metadata that merges need.
type Metadata interface {
	Image() *image.Image
	GarbageFrom(first command.CollectedObject) iter.Seq2[command.Garbage, error]
}

// Partition is a partition of this broker. Its methods return the current state.
type Partition interface {
	ID() kafka.TopicIDPartition
	TopicPartition() kafka.TopicPartition
	Config() *settings.TopicConfig
	// Cleaned returns the offset below which the log cleaner manages the objects, and whether it is cleaning the log now.
	// cleaning is also true if a compacted partition's log is unavailable.
	Cleaned() (offset int64, cleaning bool)
}

// Options configure a Merger.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer // nil registers nothing
	BrokerID   kafka.BrokerID
	Metadata   Metadata
	Manifests  *manifest.Manifests
	Rewriter   *rewrite.Rewriter
	Partitions func() []Partition
	MaxBytes   func() int64  // the maximum size of a merged object's batches; 0 disables merging
	Interval   time.Duration // the time between checks for due merges
}

const (
	// maxRest caps a partition's exponential backoff after failed merges.
	maxRest = time.Hour
	// lookTimeout is how long the planning of a merge may make no progress, so that one partition does not hold up the
	// others forever.
	lookTimeout = 5 * time.Minute
)

// Merger merges the small objects of the partitions that this broker leads.
type Merger struct {
	options Options
	metrics metrics
	room    *rewrite.Room

	// Only Run's goroutine assigns the fields below, while no merge is running.

	tasks   map[kafka.TopicIDPartition]*task
	backlog *rewrite.Backlog
}

// flow is the objectstore.WithFlow key of the requests of merges.
type flow struct{}

// task holds a partition's merge state in memory while its leader epoch and limits are unchanged. It is safe to
// discard.
type task struct {
	partition Partition
	epoch     kafka.LeaderEpoch
	limits    limits
	cursor    cursor
	checked   int64          // the last tier state version in which no merge was due
	damaged   map[int64]bool // base offsets of objects that cannot be merged; grows by at most one per round
	backoff   retry.Backoff  // after failures
	again     time.Time      // earliest time of the next attempt
}

// New returns a Merger, which is idle until Run is called.
func New(options Options) *Merger {
	return &Merger{options: options, metrics: newMetrics(options.Registerer), room: rewrite.NewRoom(1)}
}

// Run merges until ctx ends.
func (m *Merger) Run(ctx context.Context) error {
	ctx = objectstore.WithFlow(ctx, flow{})
	for {
		if retry.Sleep(ctx, m.options.Interval) != nil {
			return nil
		}
		m.backlog = rewrite.NewBacklog(m.options.Metadata.GarbageFrom)
		for due := m.due(); len(due) > 0; {
			due = m.turns(ctx, due)
		}
	}
}

// turns performs at most one merge per partition, so that one partition's backlog does not delay the others. It returns
// the tasks that performed a merge.
func (m *Merger) turns(ctx context.Context, due []*task) []*task {
	var group errgroup.Group
	group.SetLimit(objectstore.MaxRequests)
	for i, t := range due {
		group.Go(func() error {
			if ctx.Err() != nil || !m.turn(ctx, t) {
				due[i] = nil
			}
			return nil
		})
	}
	_ = group.Wait() // turn handles its own errors
	return slices.DeleteFunc(due, func(t *task) bool { return t == nil })
}

// due updates m.tasks for the partitions that this broker leads, and returns the tasks that may have a merge due and
// are not backing off.
func (m *Merger) due() (due []*task) {
	img, maxBytes := m.options.Metadata.Image(), m.maxBytes()
	tasks := make(map[kafka.TopicIDPartition]*task, len(m.tasks))
	for _, partition := range m.options.Partitions() {
		l := limitsOf(partition.Config(), maxBytes)
		known, found := img.PartitionByID(partition.ID())
		if l == (limits{}) || !found || known.Tier == nil || known.Leader != m.options.BrokerID {
			continue
		}
		t := m.tasks[partition.ID()]
		if t == nil || t.limits != l || t.epoch != known.Epoch || t.cursor.offset > known.Tier.End {
			t = &task{epoch: known.Epoch, limits: l, checked: -1, damaged: map[int64]bool{}}
		}
		t.partition, tasks[partition.ID()] = partition, t
		if t.checked != known.Tier.Version && !time.Now().Before(t.again) {
			due = append(due, t)
		}
	}
	m.tasks = tasks
	return due
}

// turn performs a partition's next merge if one is due, and reports whether it merged anything.
func (m *Merger) turn(ctx context.Context, t *task) bool {
	var next step
	leave, err := m.room.Enter(ctx, func() (weight int64, err error) {
		next, err = m.look(ctx, t)
		for _, object := range next.run {
			weight += rewrite.Weight(object.DataBytes)
		}
		return weight, err
	})
	if err == nil {
		if next.run != nil {
			err = m.merge(ctx, t, next.run)
		}
		leave()
	}
	if err != nil && ctx.Err() == nil {
		m.failed(t, err)
	}
	if err != nil {
		return false
	}
	t.cursor = next.after
	t.backoff.Reset()
	return next.run != nil
}

// look plans a partition's next merge. If it succeeds, the step's run is nil when no merge is due or merging must wait.
func (m *Merger) look(ctx context.Context, t *task) (step, error) {
	later := step{after: t.cursor}
	cleaned, cleaning := t.partition.Cleaned()
	topic, rewriter := t.partition.ID().ID, m.options.Rewriter
	if rewriter.Admit(ctx, topic, rewrite.Checks{SharedBucket: true, Cleaning: cleaning}) != nil || !m.holds(t) {
		return later, nil
	}
	ctx, cancel := watchdog.WithTimeout(ctx, lookTimeout)
	defer cancel()
	tree, err := m.options.Manifests.Get(ctx, t.partition.ID())
	if err != nil {
		return later, err
	}
	h := &history{ctx: ctx, tree: tree, limits: t.limits, floor: max(tree.VisibleStart, cleaned), damaged: t.damaged}
	next := plan(h.from, t.cursor, t.limits)
	if h.err != nil {
		return later, h.err
	}
	if next.run == nil {
		t.checked = tree.Version
		return next, nil
	}
	err = rewriter.Admit(ctx, topic, rewrite.Checks{Backlog: m.backlog, Checkpoint: true})
	if errors.Is(err, rewrite.ErrBacklog) {
		return later, nil
	}
	return next, err
}

// maxBytes returns the size limit for merged objects. It is 0 while the bucket is not shared, which also aborts running
// merges.
func (m *Merger) maxBytes() int64 {
	if !m.options.Rewriter.SharesBucket() {
		return 0
	}
	return m.options.MaxBytes()
}

// holds reports whether t is still valid: its partition's leader epoch and merge limits are unchanged.
func (m *Merger) holds(t *task) bool {
	known, found := m.options.Metadata.Image().PartitionByID(t.partition.ID())
	return found && known.Epoch == t.epoch && limitsOf(t.partition.Config(), m.maxBytes()) == t.limits
}

func (m *Merger) merge(ctx context.Context, t *task, run []command.Summary) error {
	log, err := m.options.Rewriter.Log(t.partition.ID())
	if err != nil {
		return err
	}
	base, end := run[0].BaseOffset, run[len(run)-1].EndOffset
	err = log.Merge(ctx, base, end, func() bool {
		cleaned, cleaning := t.partition.Cleaned()
		return !cleaning && cleaned <= base && m.holds(t)
	})
	if err != nil {
		return err
	}
	var bytes int64
	for _, s := range run {
		bytes += s.DataBytes
	}
	m.backlog.Add(len(run))
	m.metrics.merges.Inc()
	m.metrics.objects.Add(float64(len(run)))
	m.metrics.bytes.Add(float64(bytes))
	m.options.Logger.Info("merged small remote segments", "partition", t.partition.TopicPartition().String(),
		"base", base, "end", end, "objects", len(run), "bytes", bytes)
	return nil
}

// failed handles a partition's merge error, by skipping the damaged object or backing off.
func (m *Merger) failed(t *task, err error) {
	if errors.Is(err, storage.ErrSegmentsChanged) || !m.holds(t) {
		return // a concurrent change won; the next round plans again
	}
	logger := m.options.Logger.With("partition", t.partition.TopicPartition().String(), "err", err)
	var damaged *rewrite.DamagedError
	if errors.As(err, &damaged) && errors.Is(damaged.Err, rewrite.ErrUnmarkedAbort) {
		t.damaged[damaged.BaseOffset] = true
		logger.Info("remote segment stays separate; merging the adjacent segments without it",
			"base", damaged.BaseOffset)
		return
	}
	m.metrics.errors.Inc()
	if damaged != nil {
		t.damaged[damaged.BaseOffset] = true
		logger.Warn("remote segment is corrupt or missing; merging the adjacent segments without it")
		return
	}
	t.backoff.Min, t.backoff.Max = m.options.Interval, maxRest
	t.again = time.Now().Add(t.backoff.Next())
	logger.Warn("failed to merge small remote segments, retrying")
}

package retention

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/retry"
)

const (
	// spaceInterval is the time between two reads of a disk's free space.
	spaceInterval = time.Second
	// An eviction pass lists all segments of a disk, so it does not run at every check. It runs when the disk has lost
	// 1/passFraction of its free space, and every shortInterval while the disk is short of space.
	passFraction, shortInterval = 32, 10 * time.Second
	// confirmationDelay is the wait after the object store confirms a partition's objects, so that one eviction pass
	// covers the confirmations of many partitions.
	confirmationDelay = 100 * time.Millisecond
)

// Cache is eviction's interface to the local logs. No method waits for the object store.
type Cache interface {
	// CachedLogs returns the logs in dir from which segments may currently be evicted, and the total size of all logs in
	// dir.
	CachedLogs(dir string) (logs []CachedLog, logBytes int64)
	// Evict deletes uploaded local segments below offset, and returns their size. The object store must first confirm that
	// their objects exist, unless the store is failing and the disk is nearly full. Evict calls confirmed later if more
	// segments may have become evictable.
	Evict(tp kafka.TopicPartition, offset int64, confirmed func()) (bytes int64, err error)
	// Roll seals the active segment of a log.
	Roll(tp kafka.TopicPartition) error
}

// EvictorOptions are the dependencies and settings of an Evictor.
type EvictorOptions struct {
	Logger       *slog.Logger
	Registerer   prometheus.Registerer // nil registers nothing
	Cache        Cache
	Directories  []string // the log directories to watch; an empty list disables eviction
	FreeBytes    func(dir string) (int64, error)
	ReserveBytes int64
	// WaitingCopies returns the sizes of the logs that are waiting for free space in dir, for a repair or a move.
	WaitingCopies func(dir string) []int64
	// Hurry asks the leaders of some partitions to upload them now.
	Hurry func(context.Context, []kafka.TopicPartition)
}

// Evictor deletes the oldest uploaded segments from disks that are short of space, regardless of local.retention.*.
type Evictor struct {
	options      EvictorOptions
	evictedBytes prometheus.Counter
	warnings     limit.Log
}

// NewEvictor returns an Evictor. Call Run to start it.
func NewEvictor(options EvictorOptions) *Evictor {
	return &Evictor{
		options: options, evictedBytes: newEvictedBytes(options.Registerer),
		warnings: limit.Log{Lines: 1, Interval: time.Minute},
	}
}

// EvictableBytes returns how much space eviction can free in a directory.
func (e *Evictor) EvictableBytes(dir string) int64 {
	if !slices.Contains(e.options.Directories, dir) {
		return 0
	}
	logs, _ := e.options.Cache.CachedLogs(dir)
	return Disk{Logs: logs}.evictableBytes()
}

// Run evicts until ctx ends. A disk that hangs does not delay the others.
func (e *Evictor) Run(ctx context.Context) error {
	var group sync.WaitGroup
	for _, dir := range e.options.Directories {
		group.Go(func() { e.watch(ctx, dir) })
	}
	<-ctx.Done()
	group.Wait()
	return nil
}

func (e *Evictor) watch(ctx context.Context, dir string) {
	ticker, confirmed := time.NewTicker(spaceInterval), make(chan struct{}, 1)
	defer ticker.Stop()
	var (
		mostFree int64 // the most free space seen since the last pass
		passedAt time.Time
		short    = true
	)
	for {
		waiting := e.options.WaitingCopies(dir)
		due := (short || len(waiting) > 0) && time.Since(passedAt) >= shortInterval
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-confirmed:
			due = retry.Sleep(ctx, confirmationDelay) == nil
		}
		free, err := e.options.FreeBytes(dir)
		if err != nil { // a failed disk is reported by the partition logs on it
			continue
		}
		if mostFree = max(mostFree, free); !due && free >= mostFree-mostFree/passFraction {
			continue
		}
		disk := Disk{FreeBytes: free, ReserveBytes: e.options.ReserveBytes, WaitingCopies: waiting}
		disk.Logs, disk.LogBytes = e.options.Cache.CachedLogs(dir)
		mostFree, passedAt, short = free, time.Now(), disk.isShort()
		if err := e.pass(ctx, disk, func() { retry.Wake(confirmed) }); err != nil {
			if allowed, _ := e.warnings.Allow(); allowed {
				e.options.Logger.Warn("failed to free disk space by eviction; retrying", "directory", dir, "err", err)
			}
		}
	}
}

// pass evicts segments, rolls active segments and requests overdue uploads on one disk. After an error it continues
// with the other logs, and returns the first error.
func (e *Evictor) pass(ctx context.Context, disk Disk, confirmed func()) (first error) {
	note := func(tp kafka.TopicPartition, err error) {
		if first == nil && err != nil && !errors.Is(err, ErrUnknown) {
			first = fmt.Errorf("partition %s: %w", tp, err)
		}
	}
	for i, start := range disk.evictions() {
		if tp := disk.Logs[i].Partition; start > 0 && ctx.Err() == nil {
			bytes, err := e.options.Cache.Evict(tp, start, confirmed)
			e.evictedBytes.Add(float64(bytes))
			note(tp, err)
		}
	}
	for _, tp := range disk.rolls() {
		if ctx.Err() == nil {
			note(tp, e.options.Cache.Roll(tp))
		}
	}
	if due := disk.overdue(); len(due) > 0 {
		e.options.Hurry(ctx, due)
	}
	return first
}

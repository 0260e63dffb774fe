package copier

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/broker/fetcher"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// connections is the number of connections to each broker of the source. One receives while the other's response is
	// written to disk.
	connections = 2
	// fetchWait is the maximum wait time of a fetch from the source. A new partition may have to wait this long for the
	// current fetch to return before it joins the fetch session.
	fetchWait = 500 * time.Millisecond
	// requestTimeout bounds a request to the source or the controller.
	requestTimeout = 30 * time.Second
	// minRound and idleRound bound the interval between two passes over a task's partitions.
	minRound, idleRound = 10 * time.Millisecond, 5 * time.Second
	// startRetry is the retry delay when advancing a log start offset must wait for the high watermark or the
	// controller.
	startRetry = 250 * time.Millisecond
	// maxFloors limits the number of partitions in one RaiseLeaderEpochs command.
	maxFloors = 1000
)

// task copies the partitions of one link that this broker leads.
type task struct {
	options          *Options
	name             string
	logger           *slog.Logger
	warnings         limit.Log
	bytes, truncated prometheus.Counter
	stop             context.CancelFunc // cancels the task; only Copier.Run uses it
	rate             *limit.Bytes
	perSecond        atomic.Int64 // the current setting of the rate limiter, in bytes per second; 0 is unlimited
	// These channels wake run, followStarts and the fetcher, respectively.
	wake, startMoved, changed chan struct{}

	mu         sync.Mutex // guards the fields below; a leaf lock
	partitions map[*partition]struct{}
	sorted     []*partition // the cached result of task.all; reset to nil when partitions changes
	streams    map[kafka.TopicIDPartition]*stream
	untold     []fetcher.Partition
	floors     []command.EpochFloor
	brokers    map[kafka.BrokerID]*broker
	topics     map[kafka.TopicID]sourceTopic // keyed by local topic id
	// byName makes fetches identify topics by name. It is set once the source has reported a topic without a topic id.
	byName bool
}

func newTask(c *Copier, name string) *task {
	return &task{
		options: &c.options, name: name, logger: c.options.Logger.With("link", name), rate: limit.NewBytes(0),
		warnings: limit.Log{Lines: 1, Interval: 5 * time.Minute},
		bytes:    c.bytes.WithLabelValues(name), truncated: c.truncated.WithLabelValues(name),
		wake: make(chan struct{}, 1), startMoved: make(chan struct{}, 1), changed: make(chan struct{}, 1),
		partitions: map[*partition]struct{}{}, streams: map[kafka.TopicIDPartition]*stream{},
		brokers: map[kafka.BrokerID]*broker{}, topics: map[kafka.TopicID]sourceTopic{},
	}
}

func (t *task) run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	fetching := fetcher.New(fetcher.Options{
		Logger: t.logger, Broker: kafka.NoBroker, BrokerEpoch: func() int64 { return -1 },
		Open: t.openLine, Changed: t.changed, Take: t.takeUntold,
		Config: fetcher.Config{
			Threads: connections, MinBytes: 1, MaxWait: fetchWait, MaxBytes: maxFetchBytes,
			MaxPartitionBytes: maxFetchBytes, Backoff: time.Second, Timeout: requestTimeout,
		},
	})
	running.Go(func() { _ = fetching.Run(ctx) }) // Run always returns nil
	running.Go(func() { t.followStarts(ctx) })
	for {
		t.applyRate()
		var due []*partition
		now, next := time.Now(), idleRound
		for _, p := range t.all() {
			isDue, wait := p.beginComparison(now)
			next = min(next, wait)
			if isDue {
				due = append(due, p)
			}
		}
		// Compare in the background, so that an unreachable source broker does not delay the remaining partitions.
		if len(due) > 0 {
			running.Go(func() { t.compareAll(ctx, due) })
		}
		t.raiseEpochs(ctx)
		if retry.Sleep(ctx, minRound) != nil || retry.SleepUntil(ctx, max(next-minRound, minRound), t.wake) != nil {
			return
		}
	}
}

func (t *task) isEmpty() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.partitions) == 0
}

// all returns the partitions, ordered by topic. The caller must not change the slice.
func (t *task) all() []*partition {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.sorted == nil {
		t.sorted = slices.SortedFunc(maps.Keys(t.partitions), func(a, b *partition) int {
			return a.TopicPartition().Compare(b.TopicPartition())
		})
	}
	return t.sorted
}

func (t *task) source() (*source.Client, error) {
	link, found := t.options.Metadata.Image().Link(t.name)
	if !found {
		return nil, fmt.Errorf("link %q was deleted", t.name)
	}
	return t.options.Source(link), nil
}

func (t *task) applyRate() {
	img, share := t.options.Metadata.Image(), int64(0)
	if link, found := img.Link(t.name); found && link.Rate > 0 {
		share = max(link.Rate/int64(leaderCount(img, t.name)), 1)
	}
	if t.perSecond.Swap(share) != share {
		t.rate.SetRate(float64(share))
	}
}

// tellFetcher notifies the fetcher that a stream has begun or ended. It ignores the end of a stream that a newer one
// has replaced.
func (t *task) tellFetcher(s *stream, begun bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case begun:
		t.streams[s.ID()] = s
	case t.streams[s.ID()] == s:
		delete(t.streams, s.ID())
	default:
		return
	}
	t.untold = append(t.untold, s)
	retry.Wake(t.changed)
}

func (t *task) takeUntold() []fetcher.Partition {
	t.mu.Lock()
	defer t.mu.Unlock()
	untold := t.untold
	t.untold = nil
	return untold
}

// needEpoch queues a request for the controller to raise the partition's leader epoch to atLeast. It always returns an
// error, which describes what the partition is waiting for.
func (p *partition) needEpoch(atLeast kafka.LeaderEpoch) error {
	p.task.mu.Lock()
	defer p.task.mu.Unlock()
	p.task.floors = append(p.task.floors, command.EpochFloor{Partition: p.ID(), AtLeast: atLeast})
	return fmt.Errorf("waiting for the controller to start leader epoch %d", atLeast)
}

// raiseEpochs sends the controller the leader epoch requests that needEpoch has queued. It does not retry after a
// failure, because the partitions queue their requests again.
func (t *task) raiseEpochs(ctx context.Context) {
	t.mu.Lock()
	floors := t.floors
	t.floors = nil
	t.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for some := range slices.Chunk(floors, maxFloors) {
		if _, err := t.options.Metadata.Propose(ctx, command.RaiseLeaderEpochs{Partitions: some}); err != nil {
			t.logger.Info("failed to raise the leader epochs of linked partitions, retrying", "err", err)
			return
		}
	}
}

// followStarts advances the partitions' log start offsets to the source's, until ctx ends. It has its own goroutine,
// because it waits for the disk or the controller.
func (t *task) followStarts(ctx context.Context) {
	for {
		next := idleRound
		for _, p := range t.all() {
			if !p.followStart(ctx) {
				next = startRetry
			}
		}
		if retry.Sleep(ctx, minRound) != nil || retry.SleepUntil(ctx, next, t.startMoved) != nil {
			return
		}
	}
}

// followStart advances the partition's log start offset to the source's. It returns false if it must be retried soon.
func (p *partition) followStart(ctx context.Context) bool {
	p.mu.Lock()
	start, verified := p.sourceStart, p.stream != nil && p.stream.verified
	p.mu.Unlock()
	if !verified || start <= p.Local.VisibleStartOffset() || p.Link.Keep && start <= p.followedStart ||
		p.Forbids(image.RemoveRecords) {
		return true
	}
	if start > p.Local.HighWatermark() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := p.FollowStart(ctx, start); err != nil {
		if allowed, _ := p.task.warnings.Allow(); allowed {
			p.task.logger.Info("failed to follow the log start offset of the source, retrying",
				"partition", p.TopicPartition().String(), "err", err)
		}
		return false
	}
	p.followedStart = start
	return true
}

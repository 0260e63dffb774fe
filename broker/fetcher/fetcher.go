package fetcher

import (
	"context"
	"encoding/binary"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
)

// Partition is the fetcher's interface to a follower replica on this broker.
type Partition interface {
	ID() kafka.TopicIDPartition
	TopicPartition() kafka.TopicPartition
	// NextFetch returns what to fetch from the leader.
	NextFetch() (replica.NextFetch, error)
	// TakeFetched applies the leader's response to a fetch that was sent in the given leader epoch.
	TakeFetched(epoch kafka.LeaderEpoch, response replica.Fetched) error
}

// Line is a connection to a leader. The byte slices of a response are valid until the next request.
type Line interface {
	// Send sends a request, and waits up to timeout for the response. Canceling calm asks the leader to respond early
	// instead of waiting for records. Canceling ctx abandons the request.
	Send(ctx, calm context.Context, request kmsg.Request, timeout time.Duration) (kmsg.Response, error)
	Close()
}

// Config holds the replica fetcher's settings. Field comments give the setting and its default in parentheses.
type Config struct {
	// Threads is the number of connections to each leader (num.replica.fetchers, 1).
	Threads int
	// The leader delays its response until MinBytes are available, for at most MaxWait (replica.fetch.min.bytes, 1;
	// replica.fetch.wait.max.ms, 500 ms).
	MinBytes int32
	MaxWait  time.Duration
	// MaxBytes limits a response, and MaxPartitionBytes each partition in it (replica.fetch.response.max.bytes, 10
	// MiB; replica.fetch.max.bytes, 1 MiB). A larger batch is returned on its own.
	MaxBytes, MaxPartitionBytes int32
	// Backoff is the longest delay after a failure (replica.fetch.backoff.ms, 1 s).
	Backoff time.Duration
	// Timeout is how long a response may take beyond MaxWait (replica.socket.timeout.ms, 30 s).
	Timeout time.Duration
}

// Options configure a Fetcher. All fields except Registerer are required.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer
	Config     Config
	// Broker is this broker's id, and BrokerEpoch returns its current broker epoch.
	Broker      kafka.BrokerID
	BrokerEpoch func() int64
	// Open connects to a leader.
	Open func(ctx context.Context, leader kafka.BrokerID) (Line, error)
	// Changed signals that Take should be called. Take returns the partitions that the Fetcher must look at again, for
	// example because their leader has changed since the previous call.
	Changed <-chan struct{}
	Take    func() []Partition
}

// Fetcher replicates this broker's follower partitions from their leaders.
type Fetcher struct {
	options   Options
	threads   atomic.Int32
	rethread  chan struct{} // signals that threads has changed
	partition map[kafka.TopicIDPartition]*place
	workers   map[workerKey]*worker
	counts    counts
}

// place is a partition and the worker that fetches it.
type place struct {
	partition Partition
	worker    *worker
}

type workerKey struct {
	leader kafka.BrokerID
	thread int32
}

// New returns a Fetcher without partitions.
func New(options Options) *Fetcher {
	f := &Fetcher{
		options: options, rethread: make(chan struct{}, 1),
		partition: map[kafka.TopicIDPartition]*place{}, workers: map[workerKey]*worker{},
	}
	f.threads.Store(int32(options.Config.Threads))
	if options.Registerer != nil {
		f.counts.register(options.Registerer)
	}
	return f
}

// SetThreads changes the number of connections to each leader.
func (f *Fetcher) SetThreads(threads int) {
	if f.threads.Swap(int32(threads)) != int32(threads) {
		retry.Wake(f.rethread)
	}
}

// Run replicates from the leaders until ctx ends.
func (f *Fetcher) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		f.follow(ctx)
	}
	return nil
}

// follow runs the workers until ctx ends or the number of threads changes. It waits for all of them to end, so that
// they do not overlap with the workers that the next call starts.
func (f *Fetcher) follow(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	clear(f.workers)
	threads := f.threads.Load()
	for _, at := range f.partition {
		at.worker = nil
		f.assign(ctx, &running, at, threads)
	}
	f.tell()
	for {
		select {
		case <-f.options.Changed:
			for _, p := range f.options.Take() {
				f.assign(ctx, &running, f.placeOf(p), threads)
			}
			f.tell()
		case <-f.rethread:
			return
		case <-ctx.Done():
			return
		}
	}
}

// placeOf finds or creates the entry for a partition's id. It always stores p in the entry, because reopening a log
// creates a new Partition with the same id.
func (f *Fetcher) placeOf(p Partition) *place {
	at := f.partition[p.ID()]
	if at == nil {
		at = &place{partition: p}
		f.partition[p.ID()] = at
	}
	at.partition = p
	return at
}

// assign moves a partition to the worker for its current leader, or drops it if there is no leader to fetch from. The
// workers learn of the change when tell is called.
func (f *Fetcher) assign(ctx context.Context, running *sync.WaitGroup, at *place, threads int32) {
	id := at.partition.ID()
	next, _ := at.partition.NextFetch() // the worker will see the error, too
	key := workerKey{next.Leader, int32((binary.BigEndian.Uint32(id.ID[:4]) + uint32(id.Partition)) % uint32(threads))}
	if at.worker != nil && at.worker.key != key {
		at.worker.pendingOrders = append(at.worker.pendingOrders, order{id: id})
		at.worker.partitions--
		at.worker = nil
	}
	if next.Leader == kafka.NoBroker {
		delete(f.partition, id)
		return
	}
	if at.worker == nil {
		at.worker = f.worker(ctx, running, key)
		at.worker.partitions++
	}
	at.worker.pendingOrders = append(at.worker.pendingOrders, order{id, at.partition})
}

// tell sends the workers their pending partition changes, and stops the workers without partitions.
func (f *Fetcher) tell() {
	for key, w := range f.workers {
		if w.partitions == 0 {
			w.stop()
			delete(f.workers, key)
		} else if len(w.pendingOrders) > 0 {
			w.tell()
		}
	}
}

func (f *Fetcher) worker(ctx context.Context, running *sync.WaitGroup, key workerKey) *worker {
	w := f.workers[key]
	if w == nil {
		w = newWorker(f.options, key, &f.counts)
		f.workers[key] = w
		ctx, w.stop = context.WithCancel(ctx)
		running.Go(func() { w.run(ctx) })
	}
	return w
}

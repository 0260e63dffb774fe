package replica

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	// coldWorkers limits concurrent disk reads: enough to fill the disk's queue, but too few to starve writes.
	coldWorkers = 8
	// maxColdBytes limits the size of one disk read of records that are not in the page cache. A single batch may exceed
	// it.
	maxColdBytes = 4 << 20
	// maxColdReads limits the queued reads. Beyond it, a fetch gets an empty result and the client retries.
	maxColdReads = 4096
)

// coldLane is a worker pool that loads local records into the page cache. Sending uncached records directly from the
// file would block a thread on the disk, and delay the request's other partitions. If a fetch does not wait for the
// load, the next fetch finds the records cached.
type coldLane struct {
	jobs  chan *coldJob
	reads prometheus.Counter
	bytes prometheus.Counter

	mu      sync.Mutex // guards the fields below
	running bool
	known   map[coldKey]*coldJob // jobs that are queued or running
}

type coldKey struct {
	partition *Partition
	offset    int64
}

// coldJob is one disk read, shared by all readers of the same offset.
type coldJob struct {
	coldKey
	request   storage.RemoteReadRequest
	isolation Isolation
	recheck   bool
	ctx       context.Context
	done      func(storage.RemoteReadResult, error)
	// others are the callbacks of further readers. When the read ends, they get an empty result and the read's error, if
	// any.
	others []func(storage.RemoteReadResult, error)
}

func newColdLane(registerer prometheus.Registerer) *coldLane {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	l := &coldLane{
		jobs:  make(chan *coldJob, maxColdReads),
		known: map[coldKey]*coldJob{},
		reads: counter("firn_fetch_cold_reads_total", "Local disk reads of records that were not in the page cache."),
		bytes: counter("firn_fetch_cold_bytes_total", "Bytes of records that those reads loaded into the page cache."),
	}
	if registerer != nil {
		registerer.MustRegister(l.reads, l.bytes)
	}
	return l
}

// Run does the manager's background work until ctx ends: it loads records that are not in the page cache, retries
// partitions that failed to open, maintains the ISRs and handles corrupt logs. Before and after Run, fetches read from
// the disk on their own goroutines.
func (m *Manager) Run(ctx context.Context) error {
	m.cold.open(true)
	defer m.cold.open(false)
	var workers sync.WaitGroup
	defer workers.Wait()
	for range coldWorkers {
		workers.Go(func() { m.cold.work(ctx) })
	}
	workers.Go(func() { m.keepOpening(ctx) })
	if m.options.ChangeISR != nil {
		workers.Go(func() { m.askForISRs(ctx) })
		workers.Go(func() { m.watchFollowers(ctx) })
		workers.Go(func() { m.wakeWaiting(ctx) })
	}
	if m.options.HandOver != nil {
		workers.Go(func() { m.watchCorrupt(ctx) })
	}
	if m.options.ReadByRack {
		workers.Go(func() { m.watchCutOff(ctx) })
	}
	<-ctx.Done()
	return nil
}

func (l *coldLane) open(running bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running = running
}

func (l *coldLane) isOpen() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.running
}

// start queues a read and returns at once. done is called when the read ends. The first reader gets the records; the
// others get an empty result and then find them in the page cache. If the queue is full, start returns false and done
// is never called.
func (l *coldLane) start(ctx context.Context, read coldRead, done func(storage.RemoteReadResult, error)) bool {
	key := coldKey{read.partition, read.request.Offset}
	l.mu.Lock()
	defer l.mu.Unlock()
	if job, found := l.known[key]; found {
		job.others = append(job.others, done)
		return true
	}
	job := &coldJob{
		coldKey: key, request: read.request, isolation: read.isolation, recheck: read.recheck, ctx: ctx, done: done,
	}
	job.request.MaxBytes = min(job.request.MaxBytes, maxColdBytes)
	select {
	case l.jobs <- job:
		l.known[key] = job
		return true
	default:
		return false
	}
}

func (l *coldLane) work(ctx context.Context) {
	for {
		select {
		case job := <-l.jobs:
			l.serve(job)
		case <-ctx.Done():
			return
		}
	}
}

func (l *coldLane) serve(job *coldJob) {
	var result storage.RemoteReadResult
	err := job.ctx.Err() // the client may have disconnected
	if err == nil || l.wanted(job) {
		result, err = job.read()
	}
	if err == nil {
		l.reads.Inc()
		l.bytes.Add(float64(result.Size()))
	}
	l.mu.Lock()
	delete(l.known, job.coldKey)
	others := job.others
	l.mu.Unlock()
	job.done(result, err)
	for _, done := range others {
		done(storage.RemoteReadResult{}, err)
	}
}

// wanted reports whether readers other than the first wait for a job.
func (l *coldLane) wanted(job *coldJob) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(job.others) > 0
}

func (j *coldJob) read() (storage.RemoteReadResult, error) {
	log, err := j.partition.usableLog()
	if err != nil {
		return storage.RemoteReadResult{}, err
	}
	j.partition.manager.options.Heavy.Yield()
	found, err := log.Read(storage.ReadRequest{
		Offset: j.request.Offset, MaxBytes: j.request.MaxBytes, AtLeastOne: j.request.AtLeastOne, UpTo: j.request.UpTo,
		Recheck: j.recheck, Background: true, WithAborted: j.isolation == ReadCommitted,
	})
	if errors.Is(err, storage.ErrNotLocal) { // the segment was deleted meanwhile, and the next fetch reads the bucket
		return storage.RemoteReadResult{FirstOffset: j.offset, NextOffset: j.offset}, nil
	}
	if err != nil || found.Size == 0 {
		return storage.RemoteReadResult{FirstOffset: found.FirstOffset, NextOffset: found.NextOffset}, err
	}
	result := storage.RemoteReadResult{
		Region: found.Region.Unheld(), Release: found.Region.Release,
		FirstOffset: found.FirstOffset, NextOffset: found.NextOffset, Aborted: found.Aborted,
	}
	if err = j.partition.manager.options.Heavy.Load(found.Region); err != nil {
		err = fmt.Errorf("read %s from %d: %w: %w", j.partition.topicPartition, j.offset, kafka.KafkaStorageError, err)
		found.Region.Release()
		return storage.RemoteReadResult{}, err
	}
	return result, nil
}

package txn

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/retry"
)

const (
	// maxEnding is how many transactions may have their markers written concurrently. Each write waits for a flush, and
	// concurrent writes share flushes.
	maxEnding = 256
	// The backoff for retrying failed markers.
	retryMarkersAfter = 20 * time.Millisecond
	retryMarkersMax   = time.Second
)

// job is a transaction whose PrepareCommit or PrepareAbort record is committed, and whose markers must be written.
type job struct {
	shard       *coordinator.Shard
	id          string
	transaction Transaction
}

// jobs is the queue of transactions whose markers must be written.
type jobs struct {
	mu     sync.Mutex // guards the fields below; no other lock is taken under it
	queued []job
	ready  chan struct{} // signalled when queued is not empty
}

func (q *jobs) add(j job) {
	q.mu.Lock()
	q.queued = append(q.queued, j)
	q.mu.Unlock()
	retry.Wake(q.ready)
}

func (q *jobs) take() []job {
	q.mu.Lock()
	defer q.mu.Unlock()
	queued := q.queued
	q.queued = nil
	return queued
}

// writeMarkers writes the markers of queued transactions until ctx ends. Unfinished transactions resume when their
// shard is next loaded. A transaction does not count against maxEnding between retries, because a partition may be
// leaderless for a long time.
func (c *Coordinator) writeMarkers(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	places := limit.NewGate(maxEnding)
	write := func(markers []Marker) []error {
		if len(markers) == 0 || places.Enter(ctx) != nil {
			return slices.Repeat([]error{ctx.Err()}, len(markers))
		}
		defer places.Leave()
		return c.options.Markers.Write(ctx, markers)
	}
	for {
		for _, j := range c.jobs.take() {
			running.Go(func() { c.end(ctx, j, write) })
		}
		select {
		case <-c.jobs.ready:
		case <-ctx.Done():
			return
		}
	}
}

// end writes a transaction's markers, and retries until all are written or another coordinator takes over.
func (c *Coordinator) end(ctx context.Context, j job, write func([]Marker) []error) {
	left, reported := j.transaction.Partitions, false
	backoff := retry.Backoff{Min: retryMarkersAfter, Max: retryMarkersMax}
	for {
		errs := write(j.markers(left))
		var done, missing []kafka.TopicPartition
		var cause error
		for i, tp := range left {
			switch fate(errs[i]) {
			case markerDone:
				done = append(done, tp)
			case markerRetried:
				missing, cause = append(missing, tp), errs[i]
			case markerFenced:
				c.options.Logger.Info("another coordinator is completing the transaction", "transactional_id", j.id, "err", errs[i])
				return
			}
		}
		goesOn := false
		if whileServing(j.shard, func(r *registry) { goesOn = r.marked(j, done) }) != nil || !goesOn {
			return
		}
		left = missing
		pause := backoff.Next()
		if pause >= retryMarkersMax && len(left) > 0 && !reported {
			reported = true
			c.options.Logger.Warn("failed to write transaction markers; retrying until they are written",
				"transactional_id", j.id, "partitions", len(left), "partition", left[len(left)-1].String(), "err", cause)
		}
		if retry.Sleep(ctx, pause) != nil {
			return
		}
	}
}

func (j job) markers(partitions []kafka.TopicPartition) []Marker {
	kind := record.Abort
	if j.transaction.State == PrepareCommit {
		kind = record.Commit
	}
	markers := make([]Marker, len(partitions))
	for i, tp := range partitions {
		markers[i] = Marker{
			Partition: tp, Producer: j.transaction.Producer, Type: kind,
			CoordinatorEpoch: j.shard.Epoch(), Version: j.transaction.Version,
			Imported: strings.HasPrefix(j.id, kafka.ImportPrefix),
		}
	}
	return markers
}

// markerFate classifies the result of writing a marker.
type markerFate int

const (
	markerDone    markerFate = iota
	markerRetried            // the write failed and must be retried
	markerFenced             // the partition has seen a higher coordinator epoch
)

// fate classifies the result of writing a marker. Three errors count as success, because no marker is needed:
//   - UNKNOWN_TOPIC_OR_PARTITION: the partition was deleted.
//   - INVALID_PRODUCER_EPOCH: the partition has seen a later producer epoch, which no client gets before the
//     transaction has ended there.
//   - POLICY_VIOLATION: the partition became a link's copy after it was added to the transaction, and discards what was
//     written to it.
func fate(err error) markerFate {
	switch kafka.CodeOf(err) {
	case kafka.None, kafka.UnknownTopicOrPartition, kafka.InvalidProducerEpoch, kafka.PolicyViolation:
		return markerDone
	case kafka.TransactionCoordinatorFenced:
		return markerFenced
	}
	return markerRetried
}

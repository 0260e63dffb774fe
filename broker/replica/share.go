package replica

import (
	"context"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/sharestate"
)

// Queue is a partition as share groups read it, within one leader epoch. Values are comparable.
type Queue struct {
	*Partition
	Epoch kafka.LeaderEpoch
}

// Queue returns the partition as a queue, if this broker leads it.
func (p *Partition) Queue() (Queue, error) {
	_, state, err := p.leading(kafka.NoLeaderEpoch)
	return Queue{p, state.epoch}, err
}

// Err returns nil while this broker can serve the partition as leader in the queue's epoch. It returns an error if the
// leadership has ended, the leader is isolated, or the log is offline.
func (q Queue) Err() error {
	_, state, err := q.leading(kafka.NoLeaderEpoch)
	if err == nil && (state.epoch != q.Epoch || q.isolated.Load()) {
		return kafka.NotLeaderOrFollower
	}
	return err
}

// Bounds returns the offsets that consumers may read. It takes no lock.
func (q Queue) Bounds(isolation Isolation) (start, end int64, err error) {
	start, end = q.log.VisibleStartOffset(), min(q.log.HighWatermark(), limit(q.log, isolation))
	return start, end, q.Err()
}

// Lineage returns the log's leader epochs and end offset. The share coordinator uses them to detect state that refers
// to records which have been truncated or replaced.
func (q Queue) Lineage() (sharestate.Log, error) {
	lineage := sharestate.Log{End: q.log.EndOffset(), Attached: q.Attached(), Linked: q.Linked()}
	for _, entry := range q.log.Epochs() {
		lineage.Epochs = append(lineage.Epochs, sharestate.EpochStart{Epoch: entry.Epoch, Offset: entry.StartOffset})
	}
	return lineage, q.Err()
}

// ErasureIndex returns a value that changes whenever an erasure of the topic advances. Reads from before a change may
// contain erased records.
func (q Queue) ErasureIndex() (index uint64) {
	for _, e := range q.manager.newest().Erasures {
		if e.TopicID == q.id.ID {
			index = max(index, e.StageIndex)
		}
	}
	return index
}

// Read returns batches starting at offset, including the first even if it exceeds maxBytes. If cold is true, the result
// has no records because they must be loaded from the disk or the bucket; use Load. Otherwise an empty result without
// an error means that no records follow below the high watermark or last stable offset.
func (q Queue) Read(offset int64, maxBytes int, isolation Isolation) (result FetchResult, cold bool) {
	result, pending := q.read(offset, maxBytes, &FetchParams{Isolation: isolation})
	return q.verified(result), pending != nil
}

// Count returns the size of the records starting at offset, for a share fetch that is waiting for more bytes. known is
// false if counting would need the disk or the bucket, or if a read would fail.
func (q Queue) Count(tally *storage.Tally, offset int64, maxBytes int, isolation Isolation) (size int, known bool) {
	result, pending := q.read(offset, maxBytes, &FetchParams{Isolation: isolation, tally: tally})
	return result.Size(), pending == nil && result.Err == nil
}

func (q Queue) read(offset int64, maxBytes int, params *FetchParams) (FetchResult, *coldRead) {
	return q.manager.read(&FetchPartition{
		Partition: q.Partition, Offset: offset, MaxBytes: maxBytes,
		CurrentLeaderEpoch: q.Epoch, LastFetchedEpoch: kafka.NoLeaderEpoch,
	}, params, maxBytes, true)
}

// verified discards a result if the leadership has ended, because the log may have been truncated during the read.
func (q Queue) verified(result FetchResult) FetchResult {
	if err := q.Err(); err != nil {
		result.Release()
		return failed(err)
	}
	return result
}

// Load is like Read, but waits for the disk or the bucket.
func (q Queue) Load(ctx context.Context, offset int64, maxBytes int, isolation Isolation) FetchResult {
	for {
		result, cold := q.read(offset, maxBytes, &FetchParams{Isolation: isolation})
		if cold == nil {
			return q.verified(result)
		}
		found, err := q.manager.awaitCold(ctx, *cold)
		if err != nil {
			return q.verified(failed(err))
		}
		if cold.local && found.Size() == 0 { // another reader has loaded the records, or the queue was full
			continue
		}
		result.Data, result.Region, result.Hold, result.Aborted = found.Data, found.Region, found.Release, found.Aborted
		result.Heavy = q.manager.options.Heavy
		return q.verified(result)
	}
}

// coldQueueBackoff is how long Load waits before it retries a disk read that could not be queued.
const coldQueueBackoff = 100 * time.Millisecond

func (m *Manager) awaitCold(ctx context.Context, read coldRead) (storage.RemoteReadResult, error) {
	// Only the first call of done, by the read or by the cancellation, is delivered. A late result is released.
	token, arrived := make(chan struct{}, 1), make(chan pendingRead, 1)
	done := func(result storage.RemoteReadResult, err error) {
		pending := pendingRead{result: result, err: err, done: true}
		select {
		case token <- struct{}{}:
			arrived <- pending
		default:
			pending.release()
		}
	}
	if read.local {
		if !m.cold.start(ctx, read, done) {
			return storage.RemoteReadResult{}, retry.Sleep(ctx, coldQueueBackoff)
		}
	} else if err := retry.Sleep(ctx, m.traffic.Remote.Wait()); err == nil {
		read.request.Consumer = read.partition.id.ID // all share group reads of a topic count as one consumer
		m.options.Remote.StartRead(ctx, read.partition.id, read.request, done)
	}
	defer context.AfterFunc(ctx, func() { done(storage.RemoteReadResult{}, ctx.Err()) })()
	pending := <-arrived
	if !read.local {
		m.traffic.Remote.Charge(pending.result.Size())
	}
	return pending.result, pending.err
}

// Wake reevaluates the conditions of the AwaitCondition calls that wait on this partition.
func (q Queue) Wake() { q.manager.waiters.Check(q.Partition) }

// AwaitCondition waits until holds returns true, ctx ends or the timeout passes. holds is called whenever one of the
// partitions changes, and the oldest waiter is checked first. Like a purgatory.Operation, holds must not block.
func (m *Manager) AwaitCondition(ctx context.Context, timeout time.Duration, partitions []*Partition,
	holds func() bool,
) {
	c := &condition{ctx: ctx, holds: holds, done: make(chan struct{})}
	own := new(Partition) // a private purgatory key, so that a cancellation wakes only this operation
	if m.waiters.Watch(c, timeout, append(partitions[:len(partitions):len(partitions)], own)...) {
		return
	}
	for _, p := range partitions {
		if p.groupCommit() && p.log.FlushedOffset() < p.log.EndOffset() {
			p.log.RequestFlush()
		}
	}
	select {
	case <-c.done:
	case <-ctx.Done():
		m.waiters.Check(own)
		<-c.done
	}
}

type condition struct {
	ctx   context.Context
	holds func() bool
	done  chan struct{}
}

// TryComplete implements purgatory.Operation.
func (c *condition) TryComplete() bool {
	if c.ctx.Err() == nil && !c.holds() {
		return false
	}
	close(c.done)
	return true
}

// Expire implements purgatory.Operation.
func (c *condition) Expire() { close(c.done) }

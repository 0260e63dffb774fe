package fetcher

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// worker runs the fetch loop for a set of partitions that have the same leader, over one connection.
type worker struct {
	options Options
	key     workerKey
	counts  *counts
	// Owned by the Fetcher's goroutine: the number of partitions, the partition changes not yet sent to the worker, and
	// the cancel function.
	partitions    int
	pendingOrders []order
	stop          context.CancelFunc

	mu    sync.Mutex // guards the fields below
	order []order
	hurry context.CancelFunc // cancels untilOrders
	// Only the worker changes connectionErr and failures, so it reads them without the lock.
	// connectionErr is the error of the last failed dial or request. It is cleared when a fetch succeeds or the worker has
	// nothing to fetch.
	connectionErr error
	failures      map[*followed]partitionFailure

	begun time.Time
	// responseDue is when the leader's response becomes overdue, in nanoseconds since begun, or 0 if none is awaited.
	// Retries after a connection failure do not postpone it.
	responseDue atomic.Int64

	untilOrders context.Context // canceled when partitions change, which interrupts the worker's waits
	line        Line            // nil while disconnected
	session     session
	delays      delaySet
	retried     map[*followed]struct{} // previously failed partitions that the next request retries
	next        escalation

	brokerEpoch int64 // the broker epoch that the session uses
}

// order is a change to a worker's set of partitions. It adds or updates the partition with the given id, or removes it
// if the partition field is nil.
type order struct {
	id        kafka.TopicIDPartition
	partition Partition
}

func newWorker(options Options, key workerKey, counts *counts) *worker {
	w := &worker{
		options: options, key: key, counts: counts, session: newSession(),
		delays:   delaySet{until: map[*followed]time.Time{}, count: &counts.resting},
		failures: map[*followed]partitionFailure{}, retried: map[*followed]struct{}{}, begun: time.Now(),
	}
	w.untilOrders, w.hurry = context.WithCancel(context.Background())
	return w
}

// tell hands the worker all pending partition changes at once, so that they take effect in one request.
func (w *worker) tell() {
	w.mu.Lock()
	w.order = append(w.order, w.pendingOrders...)
	w.hurry()
	w.mu.Unlock()
	clear(w.pendingOrders)
	w.pendingOrders = w.pendingOrders[:0]
}

func (w *worker) run(ctx context.Context) {
	defer w.hangUp()
	defer w.delays.endAll()
	defer w.clearConnectionFailure()
	w.counts.running.add(w)
	defer w.counts.running.remove(w)
	for ctx.Err() == nil {
		w.checkRegistration()
		w.takeOrders()
		for _, f := range w.delays.endDue(time.Now()) {
			w.look(f)
		}
		w.escalate()
		if w.session.isIdle() {
			w.clearConnectionFailure()
			w.pause(ctx, w.delays.bound(math.MaxInt64))
			continue
		}
		if err := w.fetch(ctx); err != nil && ctx.Err() == nil {
			w.hangUp()
			w.connectionFailed(err)
			w.pause(ctx, w.options.Config.Backoff)
		}
	}
}

func (w *worker) takeOrders() {
	w.mu.Lock()
	taken := w.order
	w.order = nil
	if len(taken) > 0 {
		w.untilOrders, w.hurry = context.WithCancel(context.Background())
	}
	w.mu.Unlock()
	for _, order := range taken {
		if f := w.session.partitions[order.id]; f != nil {
			w.delays.end(f) // the change may have fixed the cause of the backoff
			f.lastBackoff = 0
			if order.partition == nil {
				w.clearPartitionFailure(f)
			}
		}
		if order.partition == nil {
			w.session.leave(order.id)
			continue
		}
		w.look(w.session.join(order.partition))
	}
}

// look asks a partition what to fetch next, and updates the session accordingly. It takes the partition out of the
// session if it fails, is throttled, or has a different leader.
func (w *worker) look(f *followed) {
	next, err := f.partition.NextFetch()
	switch {
	case err != nil:
		w.backOff(f, err, false)
	case next.Leader != w.key.leader:
		w.session.drop(f) // the Fetcher is about to reassign it
	case next.Wait > 0:
		w.session.drop(f)
		// Cap the delay, because the quota may be raised in the meantime.
		w.delays.throttle(f, time.Now().Add(min(next.Wait, w.options.Config.Backoff)))
	default:
		w.session.want(f, next)
		if _, failing := w.failures[f]; failing {
			w.retried[f] = struct{}{}
		}
	}
}

// checkRegistration restarts the fetch session if this broker's epoch has changed, because the leader discards fetch
// offsets from the old epoch (KIP-903). It also reads the fetch positions again, since the new registration may be due
// to a disk failure.
func (w *worker) checkRegistration() {
	epoch := w.options.BrokerEpoch()
	if epoch == w.brokerEpoch {
		return
	}
	w.brokerEpoch = epoch
	w.session.reset()
	for _, f := range w.session.partitions {
		if f.wanted {
			w.look(f)
		}
	}
}

// backOff records a partition's failure, and stops fetching the partition until its backoff has elapsed. rejected is
// true if the error came from the leader.
func (w *worker) backOff(f *followed, err error, rejected bool) {
	code := kafka.CodeOf(err)
	w.session.drop(f)
	f.lastBackoff = backoffAfter(code, f.lastBackoff, w.options.Config.Backoff)
	w.delays.begin(f, time.Now().Add(f.lastBackoff))
	w.partitionFailed(f, err, rejected)
}

// pause sleeps for wait. It returns early if the worker's partitions change or ctx ends.
func (w *worker) pause(ctx context.Context, wait time.Duration) {
	select {
	case <-time.After(wait):
	case <-w.untilOrders.Done():
	case <-ctx.Done():
	}
}

// hangUp closes the connection to the leader, if any, and resets the fetch session.
func (w *worker) hangUp() {
	if w.line != nil {
		w.line.Close()
		w.line = nil
	}
	w.session.reset()
}

// fetch sends one request and passes the response to the partitions.
func (w *worker) fetch(ctx context.Context) (err error) {
	w.awaitResponse()
	if w.line == nil {
		if w.line, err = w.options.Open(ctx, w.key.leader); err != nil {
			w.line = nil
			return err
		}
	}
	config := w.options.Config
	request := kmsg.NewPtrFetchRequest()
	request.Version = version
	request.ReplicaState.ID, request.ReplicaState.Epoch = int32(w.options.Broker), w.brokerEpoch
	request.MaxWaitMillis, request.MinBytes = int32(w.delays.bound(config.MaxWait).Milliseconds()), config.MinBytes
	request.MaxBytes = config.MaxBytes
	w.session.fill(request, config.MaxPartitionBytes)
	result, err := w.line.Send(ctx, w.untilOrders, request, config.MaxWait+config.Timeout)
	if err != nil {
		return err
	}
	w.counts.requests.Add(1)
	response := result.(*kmsg.FetchResponse)
	switch code := kafka.Errno(response.ErrorCode); code {
	case kafka.None:
	case kafka.FetchSessionIDNotFound, kafka.InvalidFetchSessionEpoch, kafka.FetchSessionTopicIDError:
		w.responseDue.Store(0)
		w.session.reset()
		return nil
	default:
		return fmt.Errorf("fetch from broker %d: %w", w.key.leader, code)
	}
	if w.clearConnectionFailure() {
		w.options.Logger.Info("fetching from the leader again", "leader", w.key.leader)
	}
	w.session.recordResponse(response.SessionID)
	w.handOut(response)
	return nil
}

// version is the Fetch version that followers send. It is the first with a replica directory id.
const version = 17

// handOut applies a fetch response to its partitions, and prepares their next fetch. It applies all results first,
// because NextFetch may wait for a flush.
func (w *worker) handOut(response *kmsg.FetchResponse) {
	served, charged := w.session.served[:0], false
	var truncations []truncation
	for i := range response.Topics {
		topic := &response.Topics[i]
		for j := range topic.Partitions {
			one := &topic.Partitions[j]
			f := w.session.find(kafka.TopicIDPartition{ID: topic.TopicID, Partition: one.Partition})
			if f == nil {
				continue // the partition was removed meanwhile
			}
			if truncates(one) {
				truncations = append(truncations, truncation{followed: f, response: one})
				continue
			}
			w.counts.bytes.Add(int64(len(one.RecordBatches)))
			if err := f.partition.TakeFetched(f.sent.Epoch, fetched(one)); err != nil {
				w.backOff(f, err, one.ErrorCode != 0)
				continue
			}
			f.lastBackoff = 0
			charged = charged || f.sent.Throttled && len(one.RecordBatches) > 0
			served = append(served, f)
		}
	}
	served = append(served, w.truncate(truncations)...)
	w.settleRetries()
	for _, f := range served {
		w.look(f)
	}
	if charged {
		w.holdBack()
	}
	clear(served)
	w.session.served = served
}

// holdBack rechecks the replication quota for all throttled partitions. Otherwise the partitions that did not fit into
// the last response would fill the next one, regardless of the quota.
func (w *worker) holdBack() {
	var throttled []*followed
	for _, f := range w.session.partitions {
		if f.wanted && f.next.Throttled {
			throttled = append(throttled, f)
		}
	}
	slices.SortFunc(throttled, inOrder)
	for _, f := range throttled {
		w.look(f)
	}
}

func fetched(one *kmsg.FetchResponseTopicPartition) replica.Fetched {
	response := replica.Fetched{
		Records: one.RecordBatches, HighWatermark: one.HighWatermark, LogStartOffset: one.LogStartOffset,
		LastStableOffset: one.LastStableOffset, Cleaned: wire.Cleaned(&one.UnknownTags),
	}
	if one.ErrorCode != 0 {
		response.Err = kafka.Errno(one.ErrorCode)
	}
	response.Epochs = wire.EpochStarts(&one.UnknownTags)
	if one.DivergingEpoch.EndOffset >= 0 {
		response.Diverging = &epochs.End{
			Epoch: kafka.LeaderEpoch(one.DivergingEpoch.Epoch), EndOffset: one.DivergingEpoch.EndOffset,
		}
	}
	return response
}

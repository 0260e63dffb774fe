package coordinator

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/wirestring"
)

// Options configure a Runtime.
type Options struct {
	// Topic is the internal topic whose partitions are the journals.
	Topic string
	// Store holds the views of this topic's journals; several runtimes may share one.
	Store  Store
	Logger *slog.Logger
	// Registerer is used to register the metrics. It may be nil.
	Registerer prometheus.Registerer
	// Loaded builds the coordinator's in-memory state. It is called, with the shard locked, once a new leader's view has
	// caught up with the journal. The shard serves only after Loaded has succeeded; a failed load is retried.
	Loaded func(*Shard) error
	// Recall returns records from another source, such as a checkpoint, for a journal that has lost its log. It may be
	// nil. After an error it is retried, and the journal is not served meanwhile.
	Recall func(ctx context.Context, partition int32) ([]Record, error)
	// Placeholder is a record that has no effect on the coordinator's state. If Recall is set, it is appended to an empty
	// replicated journal, so that the next leader does not conclude that the journal's records were lost.
	Placeholder Record
	// Lost is called when a shard stops serving. It must discard the coordinator's in-memory state, fail waiting requests
	// with NOT_COORDINATOR and stop timers. The shard is locked, and already rejects appends. Callbacks passed to
	// Shard.Await are completed by the shard, not by Lost.
	Lost func(*Shard)
	// MaxStagedBytes bounds the memory for the keys of open transactions in one journal; 0 is no limit.
	MaxStagedBytes int64
}

// Runtime keeps the shards of one internal topic: one for each partition of which this broker has a replica.
type Runtime struct {
	options Options
	metrics *metrics

	mu         sync.RWMutex // guards the fields below
	topic      kafka.TopicID
	partitions int32            // the internal topic's partition count; 0 as long as the topic does not exist
	shards     map[int32]*Shard // partitions that this broker leads
	followed   map[int32]*Shard
	last       map[int32]*Shard // the latest shard of each partition, in any state
	start      []*Shard         // shards that Run has yet to start
	draining   bool

	work chan struct{} // signalled when start is not empty
}

// New returns a Runtime without shards.
func New(options Options) *Runtime {
	r := &Runtime{
		options:  options,
		shards:   map[int32]*Shard{},
		followed: map[int32]*Shard{},
		last:     map[int32]*Shard{},
		work:     make(chan struct{}, 1),
	}
	r.metrics = newMetrics(r, options.Registerer)
	return r
}

// Run applies the journals to their views until ctx ends.
func (r *Runtime) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	for {
		for _, shard := range r.takeStart() {
			running.Go(func() { shard.run(ctx) })
		}
		select {
		case <-r.work:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (r *Runtime) takeStart() []*Shard {
	r.mu.Lock()
	defer r.mu.Unlock()
	start := r.start
	r.start = nil
	return start
}

// SetTopic sets the internal topic's id and partition count. The count is 0 if the topic was deleted. Call it before
// Lead, Follow or Leave.
func (r *Runtime) SetTopic(id kafka.TopicID, partitions int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.topic != id { // a new topic has new journals, even if the epochs match
		for partition := range r.last {
			r.resign(partition)
		}
	}
	r.topic, r.partitions = id, partitions
}

// Lead makes this broker the leader of a partition in an epoch. A new shard replaces any earlier one, and loads in the
// background. A second call with the same epoch keeps the shard. After Drain, Lead starts no new shard.
func (r *Runtime) Lead(partition int32, epoch kafka.LeaderEpoch, journal Journal) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if led, ok := r.shards[partition]; r.draining || ok && led.epoch == epoch {
		if ok && r.options.Recall != nil && led.applied.Load() == 0 {
			led.wakeUp() // The journal may have gained replicas, and now need a placeholder record (see markIntact).
		}
		return
	}
	r.resign(partition)
	r.shards[partition] = r.begin(newShard(r, leader, partition, epoch, journal))
}

// Follow makes this broker a follower of a partition, whose view keeps up with the journal. It is idempotent.
func (r *Runtime) Follow(partition int32, journal Journal) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, ok := r.followed[partition]; ok || r.draining {
		return
	}
	r.resign(partition)
	r.followed[partition] = r.begin(newShard(r, follower, partition, kafka.NoLeaderEpoch, journal))
}

// Leave records that this broker has no replica of a partition, and removes any view of it.
func (r *Runtime) Leave(partition int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if last, ok := r.last[partition]; r.draining || ok && last.role == nonReplica && last.view.isOf(r.topic) {
		return
	}
	r.resign(partition)
	r.begin(newShard(r, nonReplica, partition, kafka.NoLeaderEpoch, nil))
}

// begin queues a shard for Run. The caller holds mu.
func (r *Runtime) begin(shard *Shard) *Shard {
	r.last[shard.partition] = shard
	r.start = append(r.start, shard)
	retry.Wake(r.work)
	return shard
}

// Resign stops serving or following a partition, if this broker does either.
func (r *Runtime) Resign(partition int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.resign(partition)
}

// resign stops serving or following a partition. The caller holds r.mu.
func (r *Runtime) resign(partition int32) {
	for _, shards := range []map[int32]*Shard{r.shards, r.followed} {
		if shard, ok := shards[partition]; ok {
			delete(shards, partition)
			shard.resign()
		}
	}
}

// Advanced notifies the runtime that a partition's high watermark has advanced. It does not wait for the new records to
// be applied.
func (r *Runtime) Advanced(partition int32) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, shards := range []map[int32]*Shard{r.shards, r.followed} {
		if shard, ok := shards[partition]; ok {
			shard.wakeUp()
		}
	}
}

// Applied returns the offset up to which a partition's view has applied the journal, or 0 if this broker neither leads
// nor follows the partition. Tombstones at or above it must not be compacted away.
func (r *Runtime) Applied(partition int32) int64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, shards := range []map[int32]*Shard{r.shards, r.followed} {
		if shard, ok := shards[partition]; ok {
			return shard.applied.Load()
		}
	}
	return 0
}

// Drain stops serving all shards before a shutdown, and fails the requests that wait for other clients, such as a
// JoinGroup during a rebalance. Requests whose records are already appended still complete.
func (r *Runtime) Drain() {
	r.mu.Lock()
	r.draining = true
	r.mu.Unlock()
	for _, shard := range r.all() {
		shard.lose(draining)
	}
}

// PartitionOf returns the internal topic's partition for a group id or transactional id. It returns false if the topic
// does not exist yet.
func (r *Runtime) PartitionOf(id string) (int32, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if r.partitions == 0 {
		return 0, false
	}
	return kafka.CoordinatorPartition(id, r.partitions), true
}

// Find returns the shard that coordinates a group or a transactional id. It fails with NOT_COORDINATOR if another
// broker is the coordinator, the internal topic does not exist yet, or the shard has failed; with
// COORDINATOR_LOAD_IN_PROGRESS while the shard loads; and with COORDINATOR_NOT_AVAILABLE during shutdown.
//
// It rejects an id that is too long for a record's key. The key would lack the id, and as a prefix match all ids.
func (r *Runtime) Find(id string) (*Shard, error) {
	if len(id) > wirestring.MaxBytes {
		return nil, wirestring.ErrTooLong
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	if r.draining {
		return nil, fmt.Errorf("the broker is shutting down: %w", kafka.CoordinatorNotAvailable)
	}
	if r.partitions == 0 {
		return nil, fmt.Errorf("%s does not exist yet: %w", r.options.Topic, kafka.NotCoordinator)
	}
	partition := kafka.CoordinatorPartition(id, r.partitions)
	shard, ok := r.shards[partition]
	if !ok {
		return nil, fmt.Errorf("this broker is not the leader of %s-%d: %w", r.options.Topic, partition, kafka.NotCoordinator)
	}
	return shard, shard.err()
}

// Loading reports whether this broker's shard for any of the given group ids or transactional ids is still in its first
// attempt to load.
func (r *Runtime) Loading(ids ...string) bool {
	return slices.ContainsFunc(r.shardsOf(ids), (*Shard).isTrying)
}

// AwaitLoaded waits until this broker's shards for the given group ids or transactional ids have finished their first
// attempt to load, or ctx ends. This spares a retry to clients that are then directed here. Without ids it waits for
// all shards that this broker leads.
func (r *Runtime) AwaitLoaded(ctx context.Context, ids ...string) {
	shards := r.shardsOf(ids)
	if len(ids) == 0 {
		shards = r.all()
	}
	for _, shard := range shards {
		select {
		case <-shard.tried:
		case <-ctx.Done():
			return
		}
	}
}

// shardsOf returns the shards that coordinate the given groups or transactional ids, if this broker leads them.
func (r *Runtime) shardsOf(ids []string) []*Shard {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if r.partitions == 0 {
		return nil
	}
	var shards []*Shard
	for _, id := range ids {
		if shard, ok := r.shards[kafka.CoordinatorPartition(id, r.partitions)]; ok {
			shards = append(shards, shard)
		}
	}
	return shards
}

// Shards returns the serving shards, sorted by partition. loading is true if this broker also leads shards that are not
// serving.
func (r *Runtime) Shards() (serving []*Shard, loading bool) {
	for _, shard := range r.all() {
		if shard.err() == nil {
			serving = append(serving, shard)
		} else {
			loading = true
		}
	}
	return serving, loading
}

// Current returns the shards for which Shard.IsCurrent is true, sorted by partition.
func (r *Runtime) Current() []*Shard {
	return slices.DeleteFunc(r.all(), func(shard *Shard) bool { return !shard.IsCurrent() })
}

func (r *Runtime) all() []*Shard {
	r.mu.RLock()
	defer r.mu.RUnlock()
	shards := make([]*Shard, 0, len(r.shards))
	for _, shard := range r.shards {
		shards = append(shards, shard)
	}
	slices.SortFunc(shards, func(a, b *Shard) int { return int(a.partition - b.partition) })
	return shards
}

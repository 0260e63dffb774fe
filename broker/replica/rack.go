package replica

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/image"
)

// Referral is the reason why a consumer gets a preferred read replica instead of records (KIP-392).
type Referral uint8

const (
	// NoReferral keeps the consumer on this replica.
	NoReferral Referral = iota
	// ToRack redirects the consumer from the leader to a follower in its rack, and completes the fetch immediately.
	ToRack
	// ToLeader redirects the consumer from a follower to the leader. This does not complete the fetch early: two brokers
	// that disagree about the ISR would otherwise redirect the consumer in a tight loop.
	ToLeader
)

// readByRack is like read, for a consumer that sent its rack. It may redirect the consumer to another replica.
func (m *Manager) readByRack(f *FetchPartition, params *FetchParams, maxBytes int, atLeastOne bool) (
	FetchResult, *coldRead,
) {
	log, state, err := f.Partition.holding(f.CurrentLeaderEpoch)
	switch {
	case err != nil, state.leader == kafka.NoBroker:
	case state.leader == m.options.BrokerID:
		if near, found := m.nearFollower(log, state, f, params); found {
			return referred(log, ToRack, near), nil
		}
	// A consumer with the current epoch knows the leader, so it can only be here because the leader redirected it. Serve
	// it even without ReadByRack, since brokers get that setting one by one.
	case m.options.ReadByRack, f.CurrentLeaderEpoch == state.epoch:
		return m.readAsFollower(log, state, f, params, maxBytes, atLeastOne)
	}
	return m.read(f, params, maxBytes, atLeastOne)
}

// holding returns the log and leadership for a request that any replica may serve. It fails if the replica is deleted
// or offline, or the requested leader epoch does not match.
func (p *Partition) holding(requested kafka.LeaderEpoch) (*storage.Log, *leadership, error) {
	state := p.state.Load()
	if state.deleted {
		return nil, state, state.absence()
	}
	log, err := p.usableLog()
	if err == nil {
		err = p.checkEpoch(state, requested)
	}
	return log, state, err
}

func referred(log *storage.Log, why Referral, to kafka.BrokerID) FetchResult {
	result := bounds(log)
	result.Referral, result.ReadReplica = why, to
	return result
}

// nearFollower chooses as Kafka's RackAwareReplicaSelector does: unless the leader is in the consumer's rack, it
// returns the most caught-up in-sync follower in that rack that has the offset.
func (m *Manager) nearFollower(log *storage.Log, state *leadership, f *FetchPartition, params *FetchParams) (
	near kafka.BrokerID, found bool,
) {
	if !m.options.ReadByRack || state.followers == nil || m.cutOff.Load() || f.Offset < log.VisibleStartOffset() {
		return 0, false
	}
	img := m.newest()
	if isNear(img, state.leader, params) {
		return 0, false
	}
	if f.LastFetchedEpoch != kafka.NoLeaderEpoch {
		if _, differs := divergence(log, f); differs {
			return 0, false
		}
	}
	state.followers.mu.Lock()
	defer state.followers.mu.Unlock()
	furthest := f.Offset - 1
	for id, end := range state.followers.ledger.InSync {
		if end > furthest && state.followers.starts[id] <= f.Offset && isNear(img, id, params) &&
			!slices.Contains(state.followers.corrupt, id) {
			near, furthest, found = id, end, true
		}
	}
	return near, found
}

// noteCorrupt records whether a follower's fetch reports a corrupt segment. f.mu must be held.
func (f *followers) noteCorrupt(follower kafka.BrokerID, fetch *FetchPartition) {
	f.corrupt = slices.DeleteFunc(f.corrupt, func(id kafka.BrokerID) bool { return id == follower })
	if fetch.Corrupt {
		f.corrupt = append(f.corrupt, follower)
	}
}

// isNear reports whether a broker is in the consumer's rack and has the consumer's listener.
func isNear(img *image.Image, id kafka.BrokerID, params *FetchParams) bool {
	broker, known := img.Broker(id)
	return known && broker.Rack != nil && *broker.Rack == params.Rack &&
		slices.ContainsFunc(broker.Listeners, func(e image.Endpoint) bool { return e.Name == params.Listener })
}

// readAsFollower serves a consumer the records that this follower knows to be committed. Only the leader reports an
// offset as out of range, because the consumer then resets its position.
func (m *Manager) readAsFollower(log *storage.Log, state *leadership, f *FetchPartition, params *FetchParams,
	maxBytes int, atLeastOne bool,
) (FetchResult, *coldRead) {
	result, tier := bounds(log), state.tier
	if tier != nil {
		result.LogStartOffset = max(result.LogStartOffset, tier.VisibleStart())
	}
	remote := tier != nil && f.Offset < tier.End
	switch {
	case f.Offset < result.LogStartOffset, m.cutOff.Load():
	case !state.inSync && f.Partition.Config().CleanupCompact: // the consumer could get stuck in a compaction gap
	case remote && (!state.inSync || f.Offset >= result.LastStableOffset):
		// Remote records are committed and stable, even if this follower has not replicated them yet.
		result.HighWatermark = max(result.HighWatermark, tier.End)
		result.LastStableOffset = max(result.LastStableOffset, tier.End)
		return result, &coldRead{partition: f.Partition, isolation: params.Isolation, request: storage.RemoteReadRequest{
			Offset: f.Offset, MaxBytes: min(maxBytes, f.MaxBytes), AtLeastOne: true, UpTo: tier.End,
		}}
	case !state.inSync, !remote && f.Partition.isDamagedAt(f.Offset):
	case f.Offset <= log.EndOffset():
		return m.readRecords(log, result, f, params, maxBytes, atLeastOne)
	case f.Offset <= f.Partition.leaderHighWatermark.Load():
		return failed(fmt.Errorf("%s is not replicated up to offset %d yet: %w",
			f.Partition.topicPartition, f.Offset, kafka.OffsetNotAvailable)), nil
	}
	return referred(log, ToLeader, state.leader), nil
}

// hasNews reports whether a follower's fetch should complete early to deliver a new high watermark, which that
// follower's consumers wait for. It is false without Options.ReadByRack or a fetch session.
func (f *Fetch) hasNews() bool {
	if !f.manager.options.ReadByRack || f.params.Follower == nil || f.params.Session == nil {
		return false
	}
	for i := range f.results {
		if f.results[i].HighWatermark > f.partitions[i].told {
			return true
		}
	}
	return false
}

// cutOffCheckInterval is how often Options.InTouch is polled. It is short compared with the session timeout after which
// InTouch returns false.
const cutOffCheckInterval = time.Second

// watchCutOff tracks whether this broker is cut off from the metadata, until ctx ends. Such a broker would not learn
// that it has left an ISR, and its consumers would wait forever.
func (m *Manager) watchCutOff(ctx context.Context) {
	for {
		if retry.Sleep(ctx, cutOffCheckInterval) != nil {
			return
		}
		if cutOff := !m.options.InTouch(); m.cutOff.Swap(cutOff) != cutOff {
			m.WakeAll()
		}
	}
}

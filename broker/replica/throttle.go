package replica

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/broker/quota"
	"github.com/firnlog/firn/internal/settings"
)

// Traffic returns the quotas for replication and for reads from the object store.
func (m *Manager) Traffic() *quota.Traffic { return &m.traffic }

// throttled records whether a replica's traffic counts against the leader and follower replication quotas (KIP-73).
// Only a follower that lacks committed records is delayed, because delaying a caught-up follower would delay producers.
type throttled struct{ leading, following atomic.Bool }

func (p *Partition) applyThrottles(cfg *settings.TopicConfig) {
	broker := int32(p.manager.options.BrokerID)
	p.throttled.leading.Store(cfg.ThrottledLeaders.Has(p.id.Partition, broker))
	p.throttled.following.Store(cfg.ThrottledFollowers.Has(p.id.Partition, broker))
}

// withholds reports whether a fetch must get offsets but no records for a partition, because a client quota or the
// leader replication quota is exceeded.
func (m *Manager) withholds(f *FetchPartition, params *FetchParams, highWatermark int64) bool {
	return params.NoRecords || params.Follower != nil && f.Offset < highWatermark &&
		f.Partition.throttled.leading.Load() && m.traffic.Leader.Wait() > 0
}

// chargeCopies charges the bytes sent from throttled replicas to the leader replication quota.
func (f *Fetch) chargeCopies() {
	if f.params.Follower == nil {
		return
	}
	for i := range f.results {
		wanted, result := &f.partitions[i], &f.results[i]
		switch {
		case result.Size() == 0 || !wanted.Partition.throttled.leading.Load():
		case wanted.Offset < result.HighWatermark:
			f.manager.traffic.Leader.Charge(result.Size())
		default:
			f.manager.traffic.Leader.ChargeUrgent(result.Size())
		}
	}
}

// chargeFetched charges the bytes that a throttled replica has fetched to the follower replication quota.
func (p *Partition) chargeFetched(bytes int) {
	switch {
	case !p.throttled.following.Load():
	case p.state.Load().inSync:
		p.manager.traffic.Follower.ChargeUrgent(bytes)
	default:
		p.manager.traffic.Follower.Charge(bytes)
	}
}

// heldBack reports whether the follower replication quota may delay this replica's fetches.
func (p *Partition) heldBack(state *leadership) bool {
	return p.throttled.following.Load() && !state.inSync
}

// withinRemoteLimit drops the remote reads while the remote fetch quota is exceeded. It caps the fetch's wait at the
// throttle time, so that the next fetch can read.
func (m *Manager) withinRemoteLimit(cold []coldRead, wait time.Duration) ([]coldRead, time.Duration) {
	remote := func(read coldRead) bool { return !read.local }
	rest := m.traffic.Remote.Wait()
	if rest == 0 || !slices.ContainsFunc(cold, remote) {
		return cold, wait
	}
	return slices.DeleteFunc(cold, remote), min(wait, rest)
}

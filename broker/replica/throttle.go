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

// throttled says in which roles the traffic of a replica counts against the broker's limits (KIP-73). Only a follower
// that lacks committed records ever waits: producers wait for all others.
type throttled struct{ leading, following atomic.Bool }

func (p *Partition) applyThrottles(cfg *settings.TopicConfig) {
	broker := int32(p.manager.options.BrokerID)
	p.throttled.leading.Store(cfg.ThrottledLeaders.Has(p.id.Partition, broker))
	p.throttled.following.Store(cfg.ThrottledFollowers.Has(p.id.Partition, broker))
}

// withholds reports whether a reader gets the borders of a log and no records.
func (m *Manager) withholds(f *FetchPartition, params *FetchParams, highWatermark int64) bool {
	return params.NoRecords || params.Follower != nil && f.Offset < highWatermark &&
		f.Partition.throttled.leading.Load() && m.traffic.Leader.Wait() > 0
}

// chargeCopies counts what a follower is sent of throttled replicas.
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

// chargeFetched counts what has come from the leader.
func (p *Partition) chargeFetched(bytes int) {
	switch {
	case !p.throttled.following.Load():
	case p.state.Load().inSync:
		p.manager.traffic.Follower.ChargeUrgent(bytes)
	default:
		p.manager.traffic.Follower.Charge(bytes)
	}
}

// heldBack reports whether a follower rests while it lacks committed records and the broker's limit is overdrawn.
func (p *Partition) heldBack(state *leadership) bool {
	return p.throttled.following.Load() && !state.inSync
}

// withinRemoteLimit leaves out the reads of the object store while its limit is overdrawn. The fetch then waits no
// longer than that lasts, so that the next one can read.
func (m *Manager) withinRemoteLimit(cold []coldRead, wait time.Duration) ([]coldRead, time.Duration) {
	remote := func(read coldRead) bool { return !read.local }
	rest := m.traffic.Remote.Wait()
	if rest == 0 || !slices.ContainsFunc(cold, remote) {
		return cold, wait
	}
	return slices.DeleteFunc(cold, remote), min(wait, rest)
}

package replica

import (
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// The local logs of a tiered partition start at different offsets. If a replica lacks records that the bucket does not
// keep, its leader tells it to replicate its log again (localstarts.go). Like a replica with a corrupt log, it resigns
// first (resign.go), and discards its log only when it is neither in the ISR nor eligible for election.

// LocalStart is the local log start offset of a follower, if it reports one.
type LocalStart struct {
	Offset   int64
	Reported bool
}

// neededFrom returns the offset from which every replica of a tiered partition must have the records on its disk.
func (p *Partition) neededFrom(tier *image.TierState) int64 {
	if p.Config().RemoteStorageEnable {
		return tier.End
	}
	// Hidden records need not be local, because the remote segments stay as long as any are hidden.
	return min(tier.VisibleStart(), tier.End)
}

// lacksRecords reports whether the local log of a tiered partition starts above neededFrom, and so lacks records that
// every replica must have on disk.
func (p *Partition) lacksRecords(state *leadership) bool {
	return state.tier != nil && p.log.LocalLogStartOffset() > p.neededFrom(state.tier)
}

// isDisablingTier reports whether tiered storage is disabled and the partition still has remote segments.
func (p *Partition) isDisablingTier(state *leadership) bool {
	return state.tier != nil && state.tier.Segments > 0 && !p.Config().RemoteStorageEnable
}

// corruptWhileDisabling reports whether the local log is corrupt while tiered storage is being disabled. The remote
// segments that are due for deletion may then hold the only intact copy of some records.
func (p *Partition) corruptWhileDisabling(state *leadership) bool {
	return p.log != nil && p.isDisablingTier(state) && p.log.Damage() != nil
}

// localStart returns the local log start offset for a follower's fetch. Nothing is reported in normal operation, where
// the field would cost an allocation per fetch. Nothing is reported either while the replica awaits re-replication, or
// if its log is unfit while tiered storage is being disabled.
func (p *Partition) localStart(state *leadership) LocalStart {
	if p.rereplicates.Load() || !p.isDisablingTier(state) && !p.lacksRecords(state) || p.unfitWhileDisabling(state) {
		return LocalStart{}
	}
	return LocalStart{Offset: p.log.SettledLocalStart(), Reported: true}
}

// refreshLocalStart makes the fetcher update the local log start offset that this follower reports, after a metadata
// change. The caller must hold Manager.applying.
func (p *Partition) refreshLocalStart(state *leadership) {
	before := p.reportsLocalStart
	p.reportsLocalStart = state.leader != p.manager.options.BrokerID && p.localStart(state).Reported
	if before || p.reportsLocalStart {
		p.manager.led.note(p)
	}
}

// rereplicate starts the re-replication of this replica. It does nothing and returns false if, according to this
// broker's metadata, the replica lacks no records.
func (p *Partition) rereplicate() bool {
	if !p.lacksRecords(p.state.Load()) {
		return false
	}
	p.rereplicates.Store(true)
	p.offerResignation()
	return true
}

// resignsToRereplicate reports whether the replica must resign before it can be re-replicated: to leave the ISR, or to
// end a leader epoch in which it has fetched.
func (p *Partition) resignsToRereplicate() bool {
	if !p.rereplicates.Load() || !p.lacksRecords(p.state.Load()) {
		return false
	}
	img := p.manager.newest()
	spec, found := img.PartitionByID(p.id)
	switch {
	case !found || !p.manager.registered(img):
		return false
	case spec.CountsOn(p.manager.options.BrokerID):
		return hasSpareReplica(spec)
	}
	return p.manager.isReplaceable(spec) && int32(spec.Epoch) < p.unprovedFrom.Load()
}

// hasSpareReplica reports whether all replicas are in sync, and writes continue without one of them.
func hasSpareReplica(spec *image.Partition) bool {
	return len(spec.ISR) == len(spec.Replicas) && len(spec.ISR) > max(spec.Minimum(), 1)
}

// discardForRereplication empties the log once the replica is neither in sync nor eligible, and has not fetched in the
// current leader epoch. An error means that the replica must not fetch.
func (p *Partition) discardForRereplication(state *leadership) error {
	if !p.lacksRecords(state) {
		p.rereplicates.Store(false)
		return nil
	}
	spec, found := p.manager.newest().PartitionByID(p.id)
	if !found || !p.manager.isReplaceable(spec) {
		return nil
	}
	if spec.Epoch != state.epoch || int32(spec.Epoch) < p.unprovedFrom.Load() {
		p.offerResignation()
		return fmt.Errorf("%s is re-replicated in the next leader epoch: %w", p.topicPartition, kafka.FencedLeaderEpoch)
	}
	from := p.neededFrom(state.tier)
	p.manager.options.Logger.Info("re-replicating a log that lacks records which tiered storage does not keep",
		"partition", p.topicPartition.String(), "local_start", p.log.LocalLogStartOffset(), "from", from)
	if err := p.log.StartAs(state.epoch, from); err != nil {
		return err
	}
	p.rereplicates.Store(false)
	return nil
}

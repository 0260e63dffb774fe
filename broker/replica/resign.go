package replica

import (
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// A corrupt log is replaced in three steps. The replica resigns: it asks the controller to stop relying on it. It
// restarts empty once the controller has done so, and no leader remembers its old fetch offset. The corrupt files are
// deleted when it is in sync again.

// resigns reports whether the controller must be told that this replica cannot use its log. Until then, the
// controller may keep or elect it as the leader although other replicas could serve.
func (p *Partition) resigns() bool {
	log, err := p.usableLog()
	if deleted := p.state.Load().deleted; deleted || err == nil && p.damage() == nil {
		return !deleted && p.resignsToRereplicate()
	}
	img, own := p.manager.newest(), p.manager.options.BrokerID
	spec, found := img.PartitionByID(p.id)
	switch {
	case !found || !p.manager.registered(img):
		return false
	case len(spec.Replicas) > 1 && (spec.Leader == own || spec.Leader == kafka.NoBroker) && p.LogIsOffline():
		return true // resign even as the last in-sync replica, so that an unclean election avoids this log
	case !spec.CountsOn(own):
		return log != nil && p.damage() != nil && p.manager.isReplaceable(spec) && !p.mayBeReplaced(spec)
	case err != nil:
		return spec.CanSpare(own)
	}
	spare := !p.state.Load().inSync || p.mayLeaveISR(img, spec)
	return spare && spec.Leader != kafka.NoBroker && spec.CanSpare(own)
}

// resignation returns the request with which the replica resigns, and whether it must resign. For an in-sync replica
// with a corrupt segment, the request is valid only in the current partition epoch, because another replica may resign
// at the same time.
func (p *Partition) resignation() (request command.ISRChange, wanted bool) {
	seen, found := p.manager.newest().PartitionByID(p.id)
	if !p.resigns() {
		return request, false
	}
	request = command.Resignation(p.id, p.LogIsOffline())
	if _, err := p.usableLog(); err == nil && found && seen.CountsOn(p.manager.options.BrokerID) {
		// The complement of the epoch makes the resignation conditional; older controllers ignore the condition.
		request.PartitionEpoch = ^seen.PartitionEpoch
	}
	return request, true
}

// LogIsOffline reports whether the log is offline although its log directory is online.
func (p *Partition) LogIsOffline() bool { return p.manager.options.Logs.Offline(p.topicPartition) }

// offerResignation queues the replica's resignation with the ISR changes if one is needed. Once the replica has left
// the ISR, it triggers the replacement of a corrupt log.
func (p *Partition) offerResignation() {
	corrupt := p.log != nil && p.log.DamagedSegments() != nil
	if corrupt {
		retry.Wake(p.manager.corrupt)
	}
	if state := p.state.Load(); state.leader != p.manager.options.BrokerID && (corrupt || p.corruptWhileDisabling(state)) {
		p.manager.led.note(p) // the next fetch reports the corruption, and withdraws the local log start offset
	}
	if p.manager.options.ChangeISR != nil && p.resigns() {
		p.manager.isrQueue.add(p)
	} else if p.log != nil && (p.log.Err() != nil || p.damage() != nil) && !p.state.Load().inSync {
		p.manager.openSoon()
	}
}

// mayBeReplaced reports whether the log is corrupt and may be replaced with an empty one now. The replica must not have
// fetched in the current leader epoch. Otherwise a leader that saw the old log catch up could add the empty one to the
// ISR.
func (p *Partition) mayBeReplaced(spec *image.Partition) bool {
	return p.damage() != nil && p.manager.isReplaceable(spec) && int32(spec.Epoch) >= p.unprovedFrom.Load()
}

// checkMayFetch returns an error if the follower must not fetch, because its log is offline, closed, or corrupt and
// outside the ISR. This keeps a corrupt log from rejoining the ISR. Otherwise it records in unprovedFrom that the
// replica fetches in this leader epoch.
func (p *Partition) checkMayFetch(state *leadership) error {
	unfit := func() error {
		err := p.log.Err()
		if err == nil && !state.inSync {
			err = p.damage()
		}
		if err == nil && p.log.Closed() { // checked last: a replacement log's files can mask a missing segment
			err = fmt.Errorf("the log of %s is closed: %w", p.topicPartition, kafka.KafkaStorageError)
		}
		return err
	}
	if err := unfit(); err != nil {
		return err
	}
	for from, next := p.unprovedFrom.Load(), int32(state.epoch)+1; from < next; from = p.unprovedFrom.Load() {
		p.unprovedFrom.CompareAndSwap(from, next)
	}
	return unfit() // check again to close a race: for corruption found any later, mayBeReplaced sees the new unprovedFrom
}

// holdsLastCopy reports whether this replica has resigned as the last one with all committed records, and has been
// neither in sync nor eligible since. Any other leader is then the result of an unclean election.
func (p *Partition) holdsLastCopy(previous *leadership, spec *image.Partition) bool {
	own := p.manager.options.BrokerID
	if previous != nil && previous.lastCopy {
		return !spec.CountsOn(own)
	}
	return spec.Leader == kafka.NoBroker && len(spec.ISR)+len(spec.Eligible) == 0 &&
		len(spec.Witnesses) == 1 && spec.Witnesses[0] == own
}

// noteRepaired deletes the saved files of a replaced corrupt log once the replica is back in sync and has all committed
// records again. It keeps the files if the replica still lacks some of those records, or leads as the only in-sync
// replica, because they may then be the only copy.
func (p *Partition) noteRepaired(next *leadership) {
	m, logs := p.manager, p.manager.options.Logs
	switch {
	case next.leader == m.options.BrokerID && next.isr == 1:
		logs.KeepReplaced(p.topicPartition, p.id.ID)
	case !next.inSync || next.isr == 1:
	case next.linked() || !logs.LacksReplaced(p.log):
		// A linked log only needs to match its source; the link reports records that the source has lost.
		logs.Repaired(p.topicPartition, p.id.ID)
	case next.leader != kafka.NoBroker && m.registered(m.newest()): // otherwise the ISR may predate this restart
		logs.KeepReplaced(p.topicPartition, p.id.ID)
	}
}

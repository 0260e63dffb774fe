package replica

import (
	"slices"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// setFlushPolicy makes commits wait for a flush while the ISR is within one failure domain; see waitsForDisk. It does
// nothing unless Options.FlushByFailureDomain is set.
func (p *Partition) setFlushPolicy(spec *image.Partition) {
	if !p.manager.options.FlushByFailureDomain {
		return
	}
	own := p.manager.options.BrokerID
	waits := len(spec.Replicas) == 1 || spec.Leader == own && spec.PartitionEpoch < p.narrowsBy ||
		waitsForDisk(p.manager.newest(), spec, own)
	switch {
	case waits == p.groupCommit():
	case waits:
		p.log.SetPolicy(storage.FlushGroup)
		p.manager.narrowed = append(p.manager.narrowed, p)
	default:
		p.log.SetPolicy(storage.FlushSoon)
	}
}

// waitsForDisk reports whether the replica on broker own must flush records before they count as committed (group
// commit). A leader must while the ISR is within one failure domain. A follower normally need not, because either the
// ISR spans failure domains or the leader flushes. During a reassignment, the rule is also applied without the replicas
// that its completion or cancellation would remove, because they delete their logs at once.
func waitsForDisk(img *image.Image, spec *image.Partition, own kafka.BrokerID) bool {
	if !spec.Moving() {
		return spec.Leader == own && img.InOneFailureDomain(spec.ISR)
	}
	for _, gone := range [][]kafka.BrokerID{spec.Adding, spec.Removing} {
		goes := func(id kafka.BrokerID) bool { return slices.Contains(gone, id) }
		if !goes(own) && (spec.Leader == own || goes(spec.Leader)) &&
			img.InOneFailureDomain(append(slices.DeleteFunc(slices.Clone(spec.ISR), goes), own)) {
			return true
		}
	}
	return spec.Leader == own && img.InOneFailureDomain(spec.ISR)
}

// flushNarrowed flushes the partitions whose ISR has shrunk to one failure domain. The metadata change counts as
// applied only afterwards, because the removed replicas may go away as soon as it does.
func (m *Manager) flushNarrowed() {
	for _, p := range m.narrowed {
		m.flush(p)
	}
	m.narrowed = nil
}

// flushBefore flushes the partitions that are about to request an ISR within one failure domain. From then on they
// commit only flushed records.
func (m *Manager) flushBefore(all []pendingISRChange) {
	if !m.options.FlushByFailureDomain {
		return
	}
	for _, p := range m.narrow(all) {
		m.flush(p)
	}
}

// narrow switches the partitions that are about to request an ISR within one failure domain to group commit, and
// returns those that may have committed records without a flush.
func (m *Manager) narrow(all []pendingISRChange) (narrowing []*Partition) {
	m.applying <- struct{}{}
	defer func() { <-m.applying }()
	img := m.newest()
	for i := range all {
		var isr []kafka.BrokerID
		for _, member := range all[i].isrChange.ISR {
			isr = append(isr, member.ID)
		}
		p, epoch := all[i].partition, all[i].isrChange.PartitionEpoch
		spec, found := img.PartitionByID(p.id)
		if found && spec.PartitionEpoch == epoch && len(isr) > 0 && img.InOneFailureDomain(isr) {
			p.narrowsBy = epoch + 1
			if p.groupCommit() && p.log.HighWatermark() <= p.log.FlushedOffset() {
				continue
			}
			p.log.SetPolicy(storage.FlushGroup) // also starts a flush, so that all these logs flush concurrently
			narrowing = append(narrowing, p)
		}
	}
	return narrowing
}

func (m *Manager) flush(p *Partition) {
	if err := p.log.Flush(); err != nil {
		m.options.Logger.Warn("failed to flush a partition whose ISR is on one broker or rack",
			"partition", p.topicPartition.String(), "err", err)
	}
}

package replica

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// inOnePlace reports whether one thing that fails can take all of some replicas: a broker, or the rack that they share.
func inOnePlace(img *image.Image, replicas []kafka.BrokerID) bool {
	places := map[string]bool{}
	for _, id := range replicas {
		place := fmt.Sprint("broker ", id)
		if broker, known := img.Broker(id); known && broker.Rack != nil {
			place = "rack " + *broker.Rack
		}
		places[place] = true
	}
	return len(places) <= 1
}

// flushByPlaces has the disk waited for where the in-sync replicas are in one place.
func (p *Partition) flushByPlaces(spec *image.Partition) {
	if !p.manager.options.FlushByPlaces {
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

// waitsForDisk reports whether a replica's disk is waited for. Who follows is another place, or adds nothing to that of
// its leader. Replicas that go at either end of a move delete their logs at once: the others must do without them by
// then.
func waitsForDisk(img *image.Image, spec *image.Partition, own kafka.BrokerID) bool {
	if !spec.Moving() {
		return spec.Leader == own && inOnePlace(img, spec.ISR)
	}
	for _, gone := range [][]kafka.BrokerID{spec.Adding, spec.Removing} {
		goes := func(id kafka.BrokerID) bool { return slices.Contains(gone, id) }
		if !goes(own) && (spec.Leader == own || goes(spec.Leader)) &&
			inOnePlace(img, append(slices.DeleteFunc(slices.Clone(spec.ISR), goes), own)) {
			return true
		}
	}
	return spec.Leader == own && inOnePlace(img, spec.ISR)
}

// flushNarrowed flushes the partitions whose ISR has come to be in one place. The metadata that says so counts as known
// here only after that, since those that have left may go once it is.
func (m *Manager) flushNarrowed() {
	for _, p := range m.narrowed {
		m.flush(p)
	}
	m.narrowed = nil
}

// flushBefore flushes the partitions that are about to ask for an ISR in one place. From then on they commit nothing
// that is not on the disk.
func (m *Manager) flushBefore(all []asking) {
	if !m.options.FlushByPlaces {
		return
	}
	for _, p := range m.narrow(all) {
		m.flush(p)
	}
}

// narrow has the partitions wait for the disk that are about to ask for an ISR in one place, and returns them.
func (m *Manager) narrow(all []asking) (narrowing []*Partition) {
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
		if found && spec.PartitionEpoch == epoch && len(isr) > 0 && inOnePlace(img, isr) {
			p.narrowsBy = epoch + 1
			p.log.SetPolicy(storage.FlushGroup) // which asks for a flush, so that they are flushed side by side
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

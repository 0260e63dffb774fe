package replica

import (
	"errors"
	"fmt"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// MoveTo moves a replica to another log directory of this broker. Naming its current directory cancels a move. If only
// other brokers have the partition, the error is REPLICA_NOT_AVAILABLE, and a replica that is later assigned here is
// created in that directory.
func (m *Manager) MoveTo(tp kafka.TopicPartition, directory kafka.UUID) error {
	err := m.options.Logs.Move(tp, directory)
	if errors.Is(err, kafka.UnknownTopicOrPartition) {
		if _, exists := m.newest().Partition(tp); exists {
			return fmt.Errorf("this broker has no replica of %s: %w", tp, kafka.ReplicaNotAvailable)
		}
	}
	return err
}

// Futures lists the future replicas, which are being moved to another log directory.
func (m *Manager) Futures() []storage.Future { return m.options.Logs.Futures() }

// moved reports whether a partition begins anew in another directory: the one that it was in is lost. One that is being
// moved takes its records with it.
func (p *Partition) moved(spec *image.Partition) bool {
	own := p.manager.options.BrokerID
	directory := spec.Directory(own)
	if directory == p.place() || directory.IsZero() || p.Attached() {
		return false
	}
	if p.manager.options.Logs.Unsettled(p.id) {
		p.directory = directory
		return false
	}
	_, err := p.usableLog()
	return err != nil || !spec.CountsOn(own)
}

// place is the directory in which the log is, or ought to be.
func (p *Partition) place() kafka.UUID {
	if p.log != nil {
		return p.log.DirectoryID()
	}
	return p.directory
}

// giveUp leaves the log of a partition behind, which is about to begin anew.
func (m *Manager) giveUp(p *Partition) {
	if err := m.options.Logs.GiveUp(p.topicPartition, p.id.ID, p.place()); err != nil {
		m.options.Logger.Error("failed to discard log",
			"partition", p.topicPartition.String(), "err", err)
	}
}

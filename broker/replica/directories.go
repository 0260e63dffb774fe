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

// moved reports whether the replica must be recreated in the log directory that spec assigns, because its previous
// directory is lost. It is false for an ordinary move between log directories, which keeps the records.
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

// place returns the id of the log directory that holds the log, or of the assigned directory if there is no log.
func (p *Partition) place() kafka.UUID {
	if p.log != nil {
		return p.log.DirectoryID()
	}
	return p.directory
}

// isGivenUpAsLost reports whether an unclean election replaces the log where only kafka.LostDirectory lets the next one
// start: in the same log directory, or on a single node.
func (p *Partition) isGivenUpAsLost(img *image.Image) bool {
	own := p.manager.options.BrokerID
	if spec, found := img.PartitionByID(p.id); found && spec.Directory(own) == kafka.LostDirectory() {
		return true
	}
	broker, registered := img.Broker(own)
	return img.Alone() && registered && !broker.Serves(p.place())
}

// giveUp discards the log of a partition that is about to be recreated in another log directory.
func (m *Manager) giveUp(p *Partition) {
	from := p.place()
	if p.isGivenUpAsLost(m.newest()) {
		from = kafka.LostDirectory()
	}
	if err := m.options.Logs.GiveUp(p.topicPartition, p.id.ID, from); err != nil {
		m.options.Logger.Error("failed to discard log",
			"partition", p.topicPartition.String(), "err", err)
	}
}

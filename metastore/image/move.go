package image

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// Moving reports whether the partition is being reassigned.
func (p *Partition) Moving() bool { return len(p.Adding)+len(p.Removing) > 0 }

// Target returns the replicas after the reassignment has completed. The caller must not modify them.
func (p *Partition) Target() []kafka.BrokerID { return p.replicasBut(p.Removing) }

// Original returns the replicas that remain if the reassignment is cancelled. The caller must not modify them.
func (p *Partition) Original() []kafka.BrokerID { return p.replicasBut(p.Adding) }

func (p *Partition) replicasBut(some []kafka.BrokerID) []kafka.BrokerID {
	if len(some) == 0 {
		return p.Replicas
	}
	return slices.DeleteFunc(slices.Clone(p.Replicas), func(id kafka.BrokerID) bool { return slices.Contains(some, id) })
}

// Needs reports whether a replica may have the only copy of a committed record.
func (p *Partition) Needs(broker kafka.BrokerID) bool {
	return p.CountsOn(broker) || slices.Contains(p.Witnesses, broker)
}

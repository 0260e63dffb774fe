package image

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// Moving reports whether a partition is on its way to other replicas.
func (p *Partition) Moving() bool { return len(p.Adding)+len(p.Removing) > 0 }

// Target are the replicas that a partition has when its move has ended. They must not be changed.
func (p *Partition) Target() []kafka.BrokerID { return p.replicasBut(p.Removing) }

// Original are the replicas that a partition has if its move is cancelled. They must not be changed.
func (p *Partition) Original() []kafka.BrokerID { return p.replicasBut(p.Adding) }

func (p *Partition) replicasBut(some []kafka.BrokerID) []kafka.BrokerID {
	if len(some) == 0 {
		return p.Replicas
	}
	return slices.DeleteFunc(slices.Clone(p.Replicas), func(id kafka.BrokerID) bool { return slices.Contains(some, id) })
}

// Needs reports whether a replica may be the only one with something that is committed.
func (p *Partition) Needs(broker kafka.BrokerID) bool {
	return p.CountsOn(broker) || slices.Contains(p.Witnesses, broker)
}

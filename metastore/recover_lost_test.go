package metastore

import (
	"slices"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// Brokers 1 and 2 are lost.
func TestMovesAndLeadersAfterARecovery(t *testing.T) {
	type ids = []kafka.BrokerID
	for name, test := range map[string]struct{ before, after image.Partition }{
		"a move away from the lost goes on": {
			image.Partition{Leader: 3, Replicas: ids{3, 4, 1}, ISR: ids{3, 1}, Adding: ids{4}, Removing: ids{1}},
			image.Partition{Leader: 3, Replicas: ids{3, 4}, ISR: ids{3}, Adding: ids{4}},
		},
		"a move to the lost takes no replica away": {
			image.Partition{Leader: 3, Replicas: ids{1, 3}, ISR: ids{3}, Adding: ids{1}, Removing: ids{3}},
			image.Partition{Leader: 3, Replicas: ids{3}, ISR: ids{3}},
		},
		"only copies are left": {
			image.Partition{Leader: 1, Replicas: ids{3, 4, 1, 2}, ISR: ids{1, 2}, Adding: ids{3, 4}, Removing: ids{1, 2}},
			image.Partition{Leader: kafka.NoBroker, Replicas: ids{3, 4}, Witnesses: ids{3, 4}},
		},
		"one of those in sync may have fallen behind": {
			image.Partition{Leader: 1, Replicas: ids{1, 3, 4}, ISR: ids{1, 3, 4}},
			image.Partition{Leader: kafka.NoBroker, Replicas: ids{3, 4}, Witnesses: ids{3, 4}},
		},
	} {
		p, want := test.before, test.after
		keepOthers(&p, func(id kafka.BrokerID) bool { return id <= 2 })
		lists := func(p image.Partition) []ids { return []ids{p.Replicas, p.ISR, p.Witnesses, p.Adding, p.Removing} }
		if p.Leader != want.Leader || !slices.EqualFunc(lists(p), lists(want), slices.Equal) {
			t.Errorf("%s: %+v", name, p)
		}
	}
}

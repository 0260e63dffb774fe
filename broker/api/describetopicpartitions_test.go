package api

import (
	"slices"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

func TestLastKnownEligibleReplicas(t *testing.T) {
	type ids = []kafka.BrokerID
	const none = kafka.NoBroker
	all := ids{1, 2, 3}
	for name, c := range map[string]struct {
		partition image.Partition
		want      ids
	}{
		"a partition with a leader waits for nobody": {image.Partition{Leader: 1, Replicas: all, ISR: ids{1}, Witnesses: all}, nil},
		"a sole replica has left the ISR":            {image.Partition{Leader: none, Replicas: ids{2}}, ids{2}},
		"all that were in sync have lost power":      {image.Partition{Leader: none, Replicas: all, Witnesses: ids{1, 3}}, ids{1, 3}},
		"an eligible replica will lead": {
			image.Partition{Leader: none, Replicas: all, Eligible: ids{2}, Witnesses: all}, nil,
		},
	} {
		if got := lastKnownEligible(&c.partition); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

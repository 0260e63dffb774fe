//go:build integration

package replication

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/integration/testbed"
)

// A sequence error would make the producer send batch 2 again in a new epoch, although broker 2 already has it.
func TestSequenceErrorDoesNotComeFromAFormerLeader(t *testing.T) {
	for _, isolation := range []time.Duration{0, time.Minute} { // the leader notices only the longer one
		for _, healed := range []bool{false, true} {
			t.Run(fmt.Sprint(isolation, " healed=", healed), func(t *testing.T) {
				testbed.BesideController(t, nil, func(c *testbed.Cluster) {
					c.CreateOn([]int{1, 2, 3}, "t", nil)
					c.SendSequence(1, 5, 0, nil)
					c.Cut(1)
					c.Sleep(5 * time.Second) // broker 2 takes over
					c.SendSequence(2, 5, 1, nil)
					c.SendSequence(2, 5, 2, nil)
					c.Sleep(isolation)
					if healed {
						c.Heal()
					}
					c.SendSequence(1, 5, 2, kerr.NotLeaderForPartition)
					c.SendSequence(2, 5, 9, kerr.OutOfOrderSequenceNumber)
					c.Heal()
				})
			})
		}
	}
}

func TestSequenceErrorNeedsAControllerOnlyWithSeveralReplicas(t *testing.T) {
	for replicas, want := range map[int]error{1: kerr.OutOfOrderSequenceNumber, 3: kerr.NotLeaderForPartition} {
		testbed.BesideController(t, nil, func(c *testbed.Cluster) {
			c.CreateOn([]int{1, 2, 3}[:replicas], "t", nil)
			c.SendSequence(1, 5, 0, nil)
			c.Cut(4)
			c.SendSequence(1, 5, 9, want)
			c.SendSequence(1, 5, 1, nil)
			c.Heal()
			c.Sleep(time.Minute)
			c.SendSequence(int(c.Partition("t").Leader), 5, 9, kerr.OutOfOrderSequenceNumber)
		})
	}
}

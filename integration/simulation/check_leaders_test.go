//go:build integration

package simulation

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/internal/kafka"
)

// everyReplicaLeads makes each replica of each partition the leader in turn. Clients must read the same from each, and
// each must accept a record.
func everyReplicaLeads(a *actor) {
	a.on(probing, func(a *actor) {
		rounds := 0
		for _, p := range a.awaitWhole().partitions {
			rounds = max(rounds, len(p.Replicas)-1)
		}
		for round := range rounds {
			changed := a.rotateLeaders(round)
			for _, p := range a.allPartitions() {
				if slices.Contains(changed, p.String()) {
					a.audit(p)
					a.within(progressTimeout, fmt.Sprint("the next leader of ", p, " accepts a record"), func() error {
						return a.writeOne(p, a.brokers())
					})
				}
			}
			a.compareReplicas()
		}
	})
}

// rotateLeaders hands the partitions with a replica that has not led by this round to their next replica, and returns
// their names.
func (a *actor) rotateLeaders(round int) (names []string) {
	var moves kadm.AlterPartitionAssignmentsReq
	var elect kadm.TopicsSet
	next := map[kafka.TopicIDPartition]kafka.BrokerID{}
	for _, p := range a.awaitWhole().partitions {
		if round+1 >= len(p.Replicas) {
			continue
		}
		at := slices.Index(p.Replicas, p.Leader) + 1
		var order []int32
		for _, id := range slices.Concat(p.Replicas[at:], p.Replicas[:at]) {
			order = append(order, int32(id))
		}
		moves.Assign(p.topic, p.id.Partition, order)
		elect.Add(p.topic, p.id.Partition)
		next[p.id], names = kafka.BrokerID(order[0]), append(names, p.name().String())
	}
	admin := a.admin()
	defer admin.Close()
	a.within(progressTimeout, "the next replicas lead", func() error {
		ctx, cancel := request()
		defer cancel()
		for _, p := range a.sample().partitions {
			if leader, wanted := next[p.id]; !wanted || p.Leader == leader {
				continue
			}
			moved, err := admin.AlterPartitionAssignments(ctx, moves)
			if err == nil {
				err = moved.Error()
			}
			if err == nil {
				_, err = admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, elect)
			}
			return fmt.Errorf("%v is not led by broker %d yet; the requests have returned %w", p.placed, next[p.id], err)
		}
		return nil
	})
	a.tracef("the next replicas lead %v", names)
	return names
}

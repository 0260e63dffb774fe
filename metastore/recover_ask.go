package metastore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/quorum"
)

// VoterState is the result of probing a voter before a quorum recovery.
type VoterState struct {
	ID      kafka.BrokerID
	Address string         // "" if unknown
	Own     bool           // the voter is the stopped node that is being recovered
	Leader  kafka.BrokerID // the leader according to this voter, or kafka.NoBroker
	Err     error          // why the voter does not count as alive
}

// Voters probes each voter in the log's raft configuration, and returns the results ordered by node id.
func (r *Recovery) Voters(ctx context.Context) []VoterState {
	r.store.locator.locate(ctx, r.store.Image().Voters)
	all := servers(r.configuration)
	slices.SortFunc(all, func(a, b quorum.Server) int { return cmp.Compare(a.ID, b.ID) })
	voters := make([]VoterState, 0, len(all))
	var asking sync.WaitGroup
	for _, server := range all {
		if !server.Votes {
			continue
		}
		voters = append(voters, VoterState{
			ID: server.ID, Address: r.store.addressOf(server.ID), Own: server.ID == r.store.options.NodeID,
			Leader: kafka.NoBroker,
		})
		voter := &voters[len(voters)-1]
		if !voter.Own {
			asking.Go(func() { voter.Leader, voter.Err = r.ask(ctx, voter.Address, server) })
		}
	}
	asking.Wait()
	return voters
}

// ask asks a voter which node is the leader. It fails if the voter is unreachable or runs with a different metadata
// directory.
func (r *Recovery) ask(ctx context.Context, address string, voter quorum.Server) (leader kafka.BrokerID, err error) {
	if address == "" {
		return kafka.NoBroker, fmt.Errorf("the address of node %d is unknown", voter.ID)
	}
	by, said, err := r.store.greet(ctx, address)
	switch {
	case err != nil:
		return kafka.NoBroker, err
	case by.Directory != voter.Directory:
		return said.leader, fmt.Errorf("node %d is running there with a different disk", by.Node)
	}
	return said.leader, nil
}

package peer

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

type fixedRaft struct {
	term  uint64
	state raft.RaftState
}

func (r fixedRaft) CurrentTerm() uint64   { return r.term }
func (r fixedRaft) State() raft.RaftState { return r.state }

func (fixedRaft) LeaderWithID() (raft.ServerAddress, raft.ServerID) { return "leader", "1" }
func (fixedRaft) GetConfiguration() raft.ConfigurationFuture        { return nil }

func TestOnlyHeartbeatsThatChangeNothingBypassTheMainLoop(t *testing.T) {
	for _, c := range []struct {
		name     string
		local    fixedRaft
		bypasses bool
	}{
		{"a follower of the term", fixedRaft{3, raft.Follower}, true},
		{"a leader of a later term", fixedRaft{4, raft.Leader}, true},
		{"a follower of an earlier term", fixedRaft{2, raft.Follower}, false},
		{"a leader of an earlier term", fixedRaft{2, raft.Leader}, false},
		{"a candidate that has not raised its term yet", fixedRaft{3, raft.Candidate}, false},
	} {
		inTransit(t, func(leader, follower *Transport, target raft.ServerAddress) {
			follower.SetLocal(c.local)
			follower.SetHeartbeatHandler(func(rpc raft.RPC) { rpc.Respond(&raft.AppendEntriesResponse{}, nil) })
			err := leader.AppendEntries("2", target, &raft.AppendEntriesRequest{Term: 3}, &raft.AppendEntriesResponse{})
			if bypasses := err == nil; bypasses != c.bypasses { // there is no main loop
				t.Errorf("%s: the heartbeat has returned %v", c.name, err)
			}
		})
	}
}

// The successor has another entry with the same index and term, so the two logs would differ for good.
func TestAReplacedLeaderAppendsNothingInTheTermOfItsSuccessor(t *testing.T) {
	inTransit(t, func(successor, replaced *Transport, target raft.ServerAddress) {
		config, store := raft.DefaultConfig(), raft.NewInmemStore()
		config.LocalID, config.LogOutput = "2", io.Discard
		quorum, err := raft.NewRaft(config, &raft.MockFSM{}, store, store, raft.NewInmemSnapshotStore(), replaced)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = quorum.Shutdown().Error() }()
		replaced.SetLocal(quorum)
		alone := raft.Configuration{Servers: []raft.Server{{ID: "2", Address: target}}}
		if err := quorum.BootstrapCluster(alone).Error(); err != nil {
			t.Fatal(err)
		}
		<-quorum.LeaderCh()
		time.Sleep(10 * time.Millisecond) // the leader waits for work

		last, heartbeat := quorum.LastIndex(), &raft.AppendEntriesRequest{Term: quorum.CurrentTerm() + 1}
		heartbeat.ProtocolVersion = raft.ProtocolVersionMax
		if err := successor.AppendEntries("2", target, heartbeat, &raft.AppendEntriesResponse{}); err != nil {
			t.Fatal(err)
		}
		err = quorum.Apply([]byte("command"), 0).Error()
		if !errors.Is(err, raft.ErrNotLeader) || quorum.LastIndex() != last {
			t.Errorf("the log has grown from %d to %d entries: %v", last, quorum.LastIndex(), err)
		}
	})
}

package peer

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/kafka"
)

// sendPart opens a raft connection, and sends a message without its last bytes.
func sendPart(t *testing.T, from *Transport, to raft.ServerAddress, kind byte, request any, missing int) net.Conn {
	t.Helper()
	conn, err := from.stream.Dial(to, time.Second)
	if err != nil {
		t.Fatal(err)
	}
	message, err := encodeMessage(nil, kind, request)
	if err == nil {
		_, err = conn.Write(message[:len(message)-missing])
	}
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

// expectClosed checks that the other node closes a connection within 30 seconds.
func expectClosed(t *testing.T, conn net.Conn) {
	t.Helper()
	_ = conn.SetReadDeadline(time.Now().Add(30 * time.Second))
	if _, err := io.Copy(io.Discard, conn); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the connection is still open")
	}
}

// Raft reads a snapshot on its main goroutine: until the read ends, the node neither votes nor stands for election.
func TestASnapshotWhoseSenderVanishesTimesOut(t *testing.T) {
	inTransit(t, func(leader, follower *Transport, target raft.ServerAddress) {
		conn := sendPart(t, leader, target, raftSnapshot, &raft.InstallSnapshotRequest{Size: 1 << 30}, 0)
		defer time.AfterFunc(time.Minute, func() { _ = conn.Close() }).Stop()
		rpc := <-follower.Consumer()
		begun := time.Now()
		_, err := io.Copy(io.Discard, rpc.Reader)
		_, _ = io.Copy(io.Discard, rpc.Reader) // raft drains the reader after a failure
		rpc.Respond(&raft.InstallSnapshotResponse{}, err)
		if took := time.Since(begun); err == nil || took > 5*time.Second {
			t.Errorf("raft waited for %v: %v", took, err)
		}
		expectClosed(t, conn)
	})
}

type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }

func TestASnapshotWhoseReceiverStallsTimesOut(t *testing.T) {
	inTransit(t, func(leader, follower *Transport, target raft.ServerAddress) {
		go func() { <-follower.Consumer() }()
		begun := time.Now()
		err := leader.InstallSnapshot("2", target, &raft.InstallSnapshotRequest{Size: 1 << 30},
			&raft.InstallSnapshotResponse{}, io.LimitReader(endless{}, 1<<30))
		if took := time.Since(begun); err == nil || took > 15*time.Second {
			t.Errorf("the leader waited for %v: %v", took, err)
		}
	})
}

func TestAMessageThatBreaksOffTimesOut(t *testing.T) {
	inTransit(t, func(leader, _ *Transport, target raft.ServerAddress) {
		expectClosed(t, sendPart(t, leader, target, raftVote, &raft.RequestVoteRequest{Term: 3}, 1))
	})
}

// While raft waits for its disk, the connections of the leader's retries must not pile up.
func TestMessagesThatRaftDoesNotTakeTimeOut(t *testing.T) {
	inTransit(t, func(leader, follower *Transport, target raft.ServerAddress) {
		disk := make(chan struct{})
		defer close(disk)
		follower.SetLocal(fixedRaft{term: 3, state: raft.Follower})
		follower.SetHeartbeatHandler(func(raft.RPC) { <-disk })
		for range 20 {
			_ = leader.AppendEntries("2", target, &raft.AppendEntriesRequest{Term: 3}, &raft.AppendEntriesResponse{})
			_ = leader.RequestVote("2", target, &raft.RequestVoteRequest{Term: 3}, &raft.RequestVoteResponse{})
		}
		time.Sleep(30 * time.Second)
		node := follower.stream.(*stream).node
		node.mu.Lock()
		defer node.mu.Unlock()
		if len(node.open) > 1 {
			t.Errorf("%d connections are open", len(node.open))
		}
	})
}

func TestACallEndsWhenTheOtherMachineVanishes(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		caller := f.add("c", "d1", true)
		f.add("c", "d2", true)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		time.AfterFunc(time.Minute, func() { f.memory.Partition("d1", "d2") })
		begun := time.Now()
		_, _, err := caller.Call(ctx, "d2:9093", kafka.UUID{}, 'w', nil)
		if took := time.Since(begun); err == nil || took < time.Minute || took > time.Minute+10*time.Second {
			t.Errorf("the machine vanished after a minute, and the call ended after %v: %v", took, err)
		}
	})
}

func TestAnOfferOfAVanishedMachineIsDropped(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		broker := f.add("c", "d1", false)
		f.add("c", "d2", true)
		conn, _, err := broker.dial(t.Context(), "d2:9093", preamble{purpose: purposeOffer, from: broker.self})
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		expectClosed(t, conn)
	})
}

package peer

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
)

// raftMessages has each message of raft, with something in every field that is sent.
func raftMessages() []any {
	header := raft.RPCHeader{ProtocolVersion: 3, ID: []byte("1"), Addr: []byte("d1")}
	return []any{
		&raft.AppendEntriesRequest{
			RPCHeader: header, Term: 4, PrevLogEntry: 9, PrevLogTerm: 3, LeaderCommitIndex: 8,
			Entries: []*raft.Log{
				{Index: 10, Term: 4, Type: raft.LogCommand, Data: []byte("command"), AppendedAt: time.Unix(7, 8)},
				{Index: 11, Term: 4, Type: raft.LogNoop, Extensions: []byte("x")},
			},
		},
		&raft.AppendEntriesResponse{RPCHeader: header, Term: 4, LastLog: 300, Success: true, NoRetryBackoff: true},
		&raft.RequestVoteRequest{
			RPCHeader: header, Term: 5, LastLogIndex: 1 << 40, LastLogTerm: 4, LeadershipTransfer: true,
		},
		&raft.RequestVoteResponse{RPCHeader: header, Term: 5, Granted: true},
		&raft.RequestPreVoteRequest{RPCHeader: header, Term: 5, LastLogIndex: 11, LastLogTerm: 4},
		&raft.RequestPreVoteResponse{RPCHeader: header, Term: 5, Granted: true},
		&raft.InstallSnapshotRequest{
			RPCHeader: header, SnapshotVersion: 1, Term: 5, LastLogIndex: 11, LastLogTerm: 4,
			Configuration: []byte("servers"), ConfigurationIndex: 2, Size: 1 << 33,
		},
		&raft.InstallSnapshotResponse{RPCHeader: header, Term: 5, Success: true},
		&raft.TimeoutNowRequest{RPCHeader: header},
		&raft.TimeoutNowResponse{RPCHeader: header},
	}
}

func TestMessagesOfRaftArriveAsTheyWere(t *testing.T) {
	for i, message := range raftMessages() {
		data, err := encodeMessage(nil, 'x', message)
		if err != nil {
			t.Fatal(err)
		}
		got := raftMessages()[i]
		switch got := got.(type) { // an empty one of the same type
		case *raft.AppendEntriesRequest:
			*got = raft.AppendEntriesRequest{}
		case *raft.InstallSnapshotRequest:
			*got = raft.InstallSnapshotRequest{}
		}
		if err := decodeMessage(data[raftHeadSize:], got); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(message, got); diff != "" {
			t.Errorf("%T (-sent +received):\n%s", message, diff)
		}
		if decodeMessage(data[raftHeadSize:len(data)-1], raftMessages()[i]) == nil {
			t.Errorf("%T is read although a byte is missing", message)
		}
	}
}

func FuzzRaftMessage(f *testing.F) {
	for _, message := range raftMessages() {
		data, err := encodeMessage(nil, 0, message)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data[raftHeadSize:])
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, kind := range []byte{raftAppend, raftVote, raftPreVote, raftSnapshot, raftElect} {
			request := newRequest(kind)
			if decodeMessage(data, request) != nil {
				continue
			}
			if args, appends := request.(*raft.AppendEntriesRequest); appends && len(args.Entries) > len(data) {
				t.Errorf("%d bytes have %d entries", len(data), len(args.Entries))
			}
		}
	})
}

// inTransit runs a test with the transports of two nodes.
func inTransit(t *testing.T, test func(leader, follower *Transport, target raft.ServerAddress)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		memory := network.NewMemory()
		var transports []*Transport
		for i, name := range []string{"d1", "d2"} {
			self := Identity{Cluster: id("c"), Node: kafka.BrokerID(i), Directory: id(name)}
			host := memory.Host(name)
			listener, err := host.Listen(t.Context(), ":9093")
			if err != nil {
				t.Fatal(err)
			}
			node := New(Options{
				Network: host, Listener: listener, Logger: slog.New(slog.DiscardHandler), Self: func() Identity { return self },
				Address: func(directory kafka.UUID) string { return string(bytes.TrimRight(directory[:], "\x00")) + ":9093" },
			})
			done := make(chan struct{})
			go func() { defer close(done); node.Run() }()
			transport := NewTransport(node.Raft(), time.Second)
			defer func() {
				if err := transport.Close(); err != nil {
					t.Error(err)
				}
				node.Close()
				<-done
				transport.End()
			}()
			transports = append(transports, transport)
		}
		test(transports[0], transports[1], DirectoryAddress(id("d2")))
	})
}

// A node learns what is committed without waiting for raft's next message, and of nothing that it may not have.
func TestCommittedEntriesAreToldAtOnce(t *testing.T) {
	inTransit(t, func(leader, follower *Transport, target raft.ServerAddress) {
		received := make(chan *raft.AppendEntriesRequest, 10)
		go func() {
			for range 3 {
				rpc := <-follower.Consumer()
				received <- rpc.Command.(*raft.AppendEntriesRequest)
				rpc.Respond(&raft.AppendEntriesResponse{Term: 7, Success: true}, nil)
			}
		}()
		leader.Committed(3, 6) // nobody is known yet
		request := raft.AppendEntriesRequest{
			Term: 7, PrevLogEntry: 3, PrevLogTerm: 6, LeaderCommitIndex: 3, Entries: []*raft.Log{{Index: 4, Term: 7}, {Index: 5, Term: 7}},
		}
		if err := leader.AppendEntries("2", target, &request, &raft.AppendEntriesResponse{}); err != nil {
			t.Fatal(err)
		}
		<-received
		begun := time.Now()
		leader.Committed(4, 7)
		first := <-received
		leader.Committed(9, 7)
		second := <-received
		for i, got := range []*raft.AppendEntriesRequest{first, second} {
			want := uint64(4 + i)
			if got.Term != 7 || got.PrevLogEntry != 5 || got.PrevLogTerm != 7 || len(got.Entries) != 0 || got.LeaderCommitIndex != want {
				t.Errorf("told %+v, which should have %d", got, want)
			}
		}
		if took := time.Since(begun); took > 0 {
			t.Errorf("it took %v", took)
		}
		leader.Committed(10, 7) // the node has no more than 5
		synctest.Wait()
		select {
		case got := <-received:
			t.Errorf("told %+v again", got)
		default:
		}
	})
}

// A node that has led goes on learning what is committed: by its successor, whose log may have something else at the
// same place. It must not tell that in the name of its own term to nodes which have not heard of the other leader yet.
func TestAFormerLeaderTellsNobodyWhatItsSuccessorHasCommitted(t *testing.T) {
	inTransit(t, func(leader, follower *Transport, target raft.ServerAddress) {
		received := make(chan *raft.AppendEntriesRequest, 10)
		go func() {
			for range 2 {
				rpc := <-follower.Consumer()
				received <- rpc.Command.(*raft.AppendEntriesRequest)
				rpc.Respond(&raft.AppendEntriesResponse{Term: 7, Success: true}, nil)
			}
		}()
		request := raft.AppendEntriesRequest{
			Term: 7, PrevLogEntry: 3, PrevLogTerm: 6, LeaderCommitIndex: 3, Entries: []*raft.Log{{Index: 4, Term: 7}},
		}
		if err := leader.AppendEntries("2", target, &request, &raft.AppendEntriesResponse{}); err != nil {
			t.Fatal(err)
		}
		<-received
		leader.Committed(4, 8)
		synctest.Wait()
		if len(received) > 0 {
			t.Errorf("told %+v, which was entry 4 of another leader", <-received)
			return
		}
		leader.Committed(4, 7) // lets the other end finish
		<-received
	})
}

func TestSnapshotsAndErrorsCross(t *testing.T) {
	inTransit(t, func(leader, follower *Transport, target raft.ServerAddress) {
		content := bytes.Repeat([]byte("snapshot"), 100_000)
		go func() {
			rpc := <-follower.Consumer()
			got, err := io.ReadAll(rpc.Reader)
			if err != nil || !bytes.Equal(got, content) {
				t.Errorf("%d bytes have come: %v", len(got), err)
			}
			rpc.Respond(&raft.InstallSnapshotResponse{Term: 2, Success: true}, nil)
			rpc = <-follower.Consumer()
			rpc.Respond(&raft.RequestVoteResponse{}, errors.New("not for you"))
		}()
		var installed raft.InstallSnapshotResponse
		err := leader.InstallSnapshot("2", target, &raft.InstallSnapshotRequest{Size: int64(len(content))}, &installed,
			bytes.NewReader(content))
		if err != nil || !installed.Success || installed.Term != 2 {
			t.Errorf("%+v, %v", installed, err)
		}
		err = leader.RequestVote("2", target, &raft.RequestVoteRequest{Term: 3}, &raft.RequestVoteResponse{})
		if err == nil || err.Error() != "not for you" {
			t.Errorf("a refusal arrives as %v", err)
		}
	})
}

// A follower does not use its pooled connections between elections, so it does not notice that they have closed.
func TestAVoteRequestIsRetriedIfPooledConnectionsHaveClosed(t *testing.T) {
	for _, preVote := range []bool{false, true} {
		inTransit(t, func(candidate, voter *Transport, target raft.ServerAddress) {
			for range maxPooled {
				conn, other := net.Pipe()
				if err := errors.Join(other.Close(), candidate.put(target, &lane{conn: conn})); err != nil {
					t.Fatal(err)
				}
			}
			go func() {
				select {
				case rpc := <-voter.Consumer():
					if preVote {
						rpc.Respond(&raft.RequestPreVoteResponse{Granted: true}, nil)
					} else {
						rpc.Respond(&raft.RequestVoteResponse{Granted: true}, nil)
					}
				case <-voter.closed:
				}
			}()
			var vote raft.RequestVoteResponse
			var pre raft.RequestPreVoteResponse
			var err error
			if preVote {
				err = candidate.RequestPreVote("2", target, &raft.RequestPreVoteRequest{Term: 3}, &pre)
			} else {
				err = candidate.RequestVote("2", target, &raft.RequestVoteRequest{Term: 3}, &vote)
			}
			if granted := vote.Granted || pre.Granted; err != nil || !granted {
				t.Errorf("pre-vote %t: granted is %t, and the error is %v", preVote, granted, err)
			}
		})
	}
}

func TestTransportOfAFormerLeaderClosesItsUnusedConnections(t *testing.T) {
	inTransit(t, func(leader, former *Transport, target raft.ServerAddress) {
		conn, other := net.Pipe()
		defer other.Close()
		if err := former.put("elsewhere", &lane{conn: conn}); err != nil {
			t.Fatal(err)
		}
		for beat, wantClosed := range []bool{false, true} {
			go func() {
				rpc := <-former.Consumer()
				rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
			}()
			err := leader.AppendEntries("2", target, &raft.AppendEntriesRequest{Term: 3}, &raft.AppendEntriesResponse{})
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if closed := conn.SetDeadline(time.Time{}) != nil; closed != wantClosed {
				t.Errorf("after heartbeat %d, closed is %t", beat, closed)
			}
			time.Sleep(poolLife)
		}
	})
}

package peer

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// accept accepts and serves connections until the stream is closed.
func (t *Transport) accept() {
	for {
		conn, err := t.stream.Accept()
		if err != nil {
			return
		}
		if !t.spawn(func() { t.serve(conn) }) {
			_ = conn.Close()
			return
		}
	}
}

// serve reads requests from a connection one at a time, passes each to raft, and writes the response.
func (t *Transport) serve(conn net.Conn) {
	defer conn.Close()
	reader, buffer := bufio.NewReaderSize(conn, keptBuffer), []byte(nil)
	for {
		if awaitMessage(conn, reader) != nil {
			return
		}
		kind, body, err := readRaft(reader)
		if err != nil {
			return
		}
		request := newRequest(kind)
		if request == nil || decodeMessage(body, request) != nil {
			return
		}
		t.admitCandidate(request)
		rpc := raft.RPC{Command: request}
		if snapshot, follows := request.(*raft.InstallSnapshotRequest); follows {
			rpc.Reader = &snapshotReader{conn: conn, content: io.LimitedReader{R: reader, N: snapshot.Size}}
		}
		response, err := t.hand(rpc)
		if err != nil {
			response = err
		}
		status := byte(responseOK)
		if err != nil {
			status = responseFailed
		}
		if buffer, err = encodeMessage(buffer, status, response); err != nil {
			return
		}
		_ = conn.SetWriteDeadline(time.Now().Add(writeTimeout))
		// Close the connection after a snapshot, because part of its content may still be unread.
		if _, err := conn.Write(buffer); err != nil || rpc.Reader != nil {
			return
		}
		if kind == raftAppend { // another node leads
			t.closeUnused()
		}
	}
}

// errBusy means that raft did not accept an incoming message within writeTimeout.
var errBusy = errors.New("raft is not accepting messages: it may be waiting for its disk")

// hand passes a message to raft like deliver, but rejects a leadership transfer if this node is no longer a voter.
func (t *Transport) hand(rpc raft.RPC) (any, error) {
	if !t.suspended.Load() && t.isLateTransfer(rpc.Command) {
		return nil, errNoVoter
	}
	return t.deliver(rpc)
}

// deliver passes a message to raft and returns the response. A heartbeat that changes neither raft's term nor its role
// bypasses raft's main loop, and so does not wait for disk writes. Raft handles one such heartbeat and one other
// message at a time. Further messages wait for up to writeTimeout, and then fail with errBusy.
func (t *Transport) deliver(rpc raft.RPC) (any, error) {
	if t.suspended.Load() {
		return nil, errSuspended
	}
	t.handling.Add(1)
	defer t.handling.Add(-1)
	responses := make(chan raft.RPCResponse, 1)
	rpc.RespChan = responses
	timeout := time.NewTimer(writeTimeout)
	defer timeout.Stop()
	args, appends := rpc.Command.(*raft.AppendEntriesRequest)
	if handle := t.heartbeat.Load(); handle != nil && appends && isHeartbeat(args) && t.changesNothing(args) {
		if err := send(t, t.beating, struct{}{}, timeout); err != nil {
			return nil, err
		}
		(*handle)(rpc)
		<-t.beating
	} else {
		if err := send(t, t.turn, struct{}{}, timeout); err != nil {
			return nil, err
		}
		defer func() { <-t.turn }()
		if response, err := t.skipRepeated(rpc); response != nil || err != nil {
			return response, err
		}
		if err := send(t, t.requests, rpc, timeout); err != nil {
			return nil, err
		}
	}
	select {
	case result := <-responses:
		return result.Response, result.Error
	case <-t.closed:
		return nil, fmt.Errorf("raft has stopped: %w", net.ErrClosed)
	}
}

// send sends value on the channel to. It fails if the timeout expires or the transport closes first.
func send[T any](t *Transport, to chan<- T, value T, timeout *time.Timer) error {
	select {
	case to <- value:
		return nil
	case <-timeout.C:
		return errBusy
	case <-t.closed:
		return fmt.Errorf("raft has stopped: %w", net.ErrClosed)
	}
}

// Busy reports whether raft has received a message that it has not responded to yet. Raft's role, term and last contact
// time may then be only partly updated.
func (t *Transport) Busy() bool { return t.handling.Load() > 0 }

// changesNothing reports whether a heartbeat leaves raft's term and role unchanged. Only such a heartbeat may be
// handled concurrently with raft's main loop. Otherwise a deposed leader could append an entry with its successor's
// term, and later apply it in place of the successor's entry at that index.
func (t *Transport) changesNothing(heartbeat *raft.AppendEntriesRequest) bool {
	local := t.local.Load()
	if local == nil {
		return false
	}
	term := (*local).CurrentTerm()
	return heartbeat.Term < term || heartbeat.Term == term && (*local).State() == raft.Follower
}

// Local is the part of this node's raft.Raft that the transport uses.
type Local interface {
	CurrentTerm() uint64
	State() raft.RaftState
	LeaderWithID() (raft.ServerAddress, raft.ServerID)
	GetConfiguration() raft.ConfigurationFuture
}

// SetLocal gives the transport the local raft. That lets heartbeats bypass raft's main loop from now on, and enables
// admitCandidate.
func (t *Transport) SetLocal(local Local) { t.local.Store(&local) }

// SetHeartbeatHandler implements raft.Transport.
func (t *Transport) SetHeartbeatHandler(handle func(raft.RPC)) { t.heartbeat.Store(&handle) }

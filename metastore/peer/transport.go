package peer

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// maxPooled is how many unused connections to a node are kept: one for heartbeats, one for entries.
	maxPooled = 2
	// poolLife is how long a node that sends no messages keeps its unused connections. It gives a former leader time to
	// call the new one, which would otherwise see it disconnect.
	poolLife = 10 * time.Second
	// maxSending limits concurrent snapshot transfers, because each reads the snapshot from disk.
	maxSending = 2
	// snapshotPace scales the time that a node has to install a snapshot: it gets an additional Transport.timeout for each
	// snapshotPace bytes.
	snapshotPace = 256 << 10
	// keptBuffer is the largest buffer, in bytes, that a connection keeps for its next message.
	keptBuffer = 4 << 10
)

// Transport implements raft.Transport. Unlike raft.NetworkTransport, it is designed for a leader with a hundred
// followers: each connection's buffers take only a few kilobytes, and new commit indexes are sent immediately.
type Transport struct {
	stream   raft.StreamLayer
	timeout  time.Duration // time limit for sending a request and receiving its response
	requests chan raft.RPC // incoming requests, which raft reads through Consumer
	sending  chan struct{} // semaphore of size maxSending
	closed   chan struct{}
	beating  chan struct{} // capacity 1; held while raft handles a heartbeat outside its main loop
	turn     chan struct{} // capacity 1; held while raft's main loop handles a message
	acks     Acks

	suspended atomic.Bool
	handling  atomic.Int32 // messages that raft has not responded to yet
	heartbeat atomic.Pointer[func(raft.RPC)]
	local     atomic.Pointer[Local]
	history   atomic.Pointer[history]
	committed atomic.Pointer[place] // the last entry that this node knows to be committed, or nil if there is none

	mu        sync.Mutex // guards the fields below
	ended     bool
	wait      sync.WaitGroup // the goroutines that End waits for; none is added after Close
	pool      map[raft.ServerAddress][]*lane
	pooledAt  time.Time // when a connection was last added to pool
	followers map[raft.ServerAddress]*follower
	away      map[raft.ServerID]chan struct{} // one channel per unreachable node, closed when a heartbeat reaches it
}

// errUnreachable means that a node could not be dialed, or that it or this node is suspended.
var errUnreachable = errors.New("unreachable")

var (
	_ raft.Transport   = (*Transport)(nil)
	_ raft.WithPreVote = (*Transport)(nil)
	_ raft.WithClose   = (*Transport)(nil)
)

// NewTransport returns a Transport and starts accepting connections from stream.
func NewTransport(stream raft.StreamLayer, timeout time.Duration) *Transport {
	t := &Transport{
		stream: stream, timeout: timeout, requests: make(chan raft.RPC), sending: make(chan struct{}, maxSending),
		closed: make(chan struct{}), pool: map[raft.ServerAddress][]*lane{}, followers: map[raft.ServerAddress]*follower{},
		away: map[raft.ServerID]chan struct{}{}, beating: make(chan struct{}, 1), turn: make(chan struct{}, 1),
	}
	t.spawn(t.accept)
	return t
}

// spawn starts a goroutine that End waits for. It returns false if the transport is closed.
func (t *Transport) spawn(run func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.ended {
		t.wait.Go(run)
	}
	return !t.ended
}

// Close implements raft.WithClose. It closes the stream layer, but leaves open connections for Node.Close to close.
func (t *Transport) Close() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended {
		return nil
	}
	t.ended = true
	close(t.closed)
	return t.stream.Close()
}

// End waits for the transport's goroutines. Close the transport and the connections of its stream first.
func (t *Transport) End() { t.wait.Wait() }

// lane is a connection over which this node sends messages, one at a time.
type lane struct {
	conn   net.Conn
	reader *bufio.Reader
	buffer []byte
	reused bool // taken from the pool, where it may have been closed unnoticed
}

func (t *Transport) lane(target raft.ServerAddress) (*lane, error) {
	t.mu.Lock()
	if pooled := t.pool[target]; len(pooled) > 0 {
		last := pooled[len(pooled)-1]
		t.pool[target] = pooled[:len(pooled)-1]
		t.mu.Unlock()
		last.reused = true
		return last, nil
	}
	t.mu.Unlock()
	conn, err := t.stream.Dial(target, t.timeout)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errUnreachable, err)
	}
	return &lane{conn: conn, reader: bufio.NewReaderSize(conn, keptBuffer)}, nil
}

// put returns an idle connection to the pool, or closes it if the pool is full.
func (t *Transport) put(target raft.ServerAddress, l *lane) error {
	t.mu.Lock()
	if !t.ended && len(t.pool[target]) < maxPooled {
		t.pool[target], t.pooledAt = append(t.pool[target], l), time.Now()
		t.mu.Unlock()
		return nil
	}
	t.mu.Unlock()
	return l.conn.Close()
}

// closeUnused empties the pool if it has not been used for poolLife. Otherwise every former leader would keep its
// connections to all nodes.
func (t *Transport) closeUnused() {
	var unused []*lane
	t.mu.Lock()
	if len(t.pool) > 0 && time.Since(t.pooledAt) >= poolLife {
		for _, lanes := range t.pool {
			unused = append(unused, lanes...)
		}
		clear(t.pool)
	}
	t.mu.Unlock()
	for _, l := range unused {
		_ = l.conn.Close()
	}
}

// call sends a request and waits for the response.
func (t *Transport) call(target raft.ServerAddress, kind byte, request, response any) error {
	if t.suspended.Load() {
		return unreachableIfSuspended(errSuspended)
	}
	l, err := t.lane(target)
	if err != nil {
		return err
	}
	_ = l.conn.SetDeadline(time.Now().Add(t.timeout))
	responded, err := l.exchange(kind, request, nil, response)
	if responded {
		return errors.Join(unreachableIfSuspended(err), t.put(target, l))
	}
	closeErr := l.conn.Close()
	// Retry a vote request that failed on a pooled connection, which may have been stale. Raft asks only once per
	// election, and a duplicate request is harmless.
	if l.reused && (kind == raftVote || kind == raftPreVote) && !errors.Is(err, os.ErrDeadlineExceeded) {
		return t.call(target, kind, request, response)
	}
	return errors.Join(err, closeErr)
}

// exchange sends a request, followed by content if any, and reads the response. responded is true if a valid response
// arrived, even if it reports an error.
func (l *lane) exchange(kind byte, request any, content io.Reader, response any) (responded bool, err error) {
	message, err := encodeMessage(l.buffer, kind, request)
	if err != nil {
		return false, err
	}
	if l.buffer = message; cap(l.buffer) > keptBuffer {
		l.buffer = nil
	}
	if _, err := l.conn.Write(message); err != nil {
		return false, err
	}
	if content != nil {
		if _, err := io.Copy(snapshotWriter{l.conn}, content); err != nil {
			return false, err
		}
	}
	status, body, err := readRaft(l.reader)
	switch {
	case err != nil:
		return false, err
	case status != responseOK:
		return true, errors.New(string(body))
	}
	err = decodeMessage(body, response)
	return err == nil, err
}

// readRaft reads a message. For a large one, it allocates only as the bytes arrive.
func readRaft(source *bufio.Reader) (kind byte, body []byte, err error) {
	var head [raftHeadSize]byte
	if _, err := io.ReadFull(source, head[:]); err != nil {
		return 0, nil, err
	}
	size := int64(binary.BigEndian.Uint32(head[1:]))
	if size <= keptBuffer {
		body = make([]byte, size)
		_, err = io.ReadFull(source, body)
		return head[0], body, err
	}
	body, err = io.ReadAll(io.LimitReader(source, size))
	if err == nil && int64(len(body)) != size {
		err = io.ErrUnexpectedEOF
	}
	return head[0], body, err
}

// AppendEntries implements raft.Transport.
func (t *Transport) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if isHeartbeat(args) {
		err := t.callAppend(target, args, resp)
		if err == nil {
			t.inContact(id)
		}
		return err
	}
	f := t.follower(target)
	f.begin()
	err := t.callAppend(target, args, resp)
	f.end(args, err == nil && resp.Success && resp.Term == args.Term)
	t.tell(f)
	if errors.Is(err, errUnreachable) {
		t.awaitContact(id)
	}
	return err
}

// isHeartbeat reports whether an AppendEntries request is a pure heartbeat, with no entries or log positions. The test
// follows raft.NetworkTransport.
func isHeartbeat(args *raft.AppendEntriesRequest) bool {
	return args.Term != 0 && args.PrevLogEntry == 0 && args.PrevLogTerm == 0 && len(args.Entries) == 0 &&
		args.LeaderCommitIndex == 0
}

// AppendEntriesPipeline implements raft.Transport. Pipelining is disabled, because raft v1.8.0 can wait for ever for a
// pipeline when a leader stops.
func (t *Transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// RequestVote implements raft.Transport.
func (t *Transport) RequestVote(
	_ raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	return t.call(target, raftVote, args, resp)
}

// RequestPreVote implements raft.WithPreVote.
func (t *Transport) RequestPreVote(
	_ raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	return t.call(target, raftPreVote, args, resp)
}

// TimeoutNow implements raft.Transport. The target may be this node.
func (t *Transport) TimeoutNow(
	_ raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse,
) error {
	if target == t.LocalAddr() {
		_, err := t.hand(raft.RPC{Command: args})
		return err
	}
	return t.call(target, raftElect, args, resp)
}

// InstallSnapshot implements raft.Transport.
func (t *Transport) InstallSnapshot(
	_ raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse,
	data io.Reader,
) error {
	select {
	case t.sending <- struct{}{}:
		defer func() { <-t.sending }()
	case <-t.closed:
		return fmt.Errorf("send a snapshot: %w", net.ErrClosed)
	}
	conn, err := t.stream.Dial(target, t.timeout)
	if err != nil {
		return err
	}
	content := snapshotSource{conn: conn, content: data, timeout: t.timeout * time.Duration(1+args.Size/snapshotPace)}
	_ = conn.SetDeadline(time.Now().Add(content.timeout))
	l := &lane{conn: conn, reader: bufio.NewReaderSize(conn, keptBuffer)}
	_, err = l.exchange(raftSnapshot, args, content, resp)
	return errors.Join(err, conn.Close())
}

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.requests }

// LocalAddr implements raft.Transport.
func (t *Transport) LocalAddr() raft.ServerAddress {
	return raft.ServerAddress(t.stream.Addr().String())
}

// EncodePeer implements raft.Transport.
func (t *Transport) EncodePeer(_ raft.ServerID, address raft.ServerAddress) []byte {
	return []byte(address)
}

// DecodePeer implements raft.Transport.
func (t *Transport) DecodePeer(data []byte) raft.ServerAddress { return raft.ServerAddress(data) }

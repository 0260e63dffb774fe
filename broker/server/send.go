package server

import (
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/vfs"
)

const (
	// smallRegion is the largest file region that is copied and sent with the surrounding bytes. That costs one
	// system call for the read, and saves two for sending.
	smallRegion = 16 << 10
	// maxCopied is the total size of copied small file regions at which a connection flushes them and frees their buffers.
	// That memory does not count against the response memory limits.
	maxCopied = 64 << 10
	// copyBuffer is the read size for regions that cannot use sendfile.
	copyBuffer = 256 << 10
)

// contendedStall is how long a client may stall on an in-memory response while other connections wait for memory.
const contendedStall = 2 * time.Second

// errSendTimeout means that the client has stopped reading its responses.
var errSendTimeout = errors.New("timed out sending a response to the client")

// sender writes responses to a connection. It combines in-memory bytes into as few writes as possible, and sends large
// file regions with sendfile if the connection is plain TCP. It is used by one goroutine at a time.
type sender struct {
	conn net.Conn
	// The socket, for sendfile, non-blocking reads and epoll; nil unless the connection is TCP on Linux.
	raw     syscall.RawConn
	tls     *tlsLayer // nil without TLS
	pool    *wire.Pool
	metrics *listenerMetrics
	stall   time.Duration // how long a write may make no progress
	look    time.Duration // how often a blocked write wakes to check whether the client has stalled
	// contended reports whether other connections wait for response memory.
	contended func() bool

	vectors [][]byte    // bytes to be written next
	buffers net.Buffers // the unwritten part of vectors
	copies  []*wire.Buffer
	copied  int64 // the total size of the buffers in copies
	file    fileSender

	deadline time.Time // the write deadline set on the connection; zero means none
	progress time.Time // when a write last made progress
	opened   time.Time
	sentAt   atomic.Int64 // time of the last send, in nanoseconds since opened; read by the reader
	sentAny  bool
}

func (s *sender) init(conn net.Conn, pool *wire.Pool, m *listenerMetrics, contended func() bool) {
	s.conn, s.pool, s.metrics, s.contended, s.opened = conn, pool, m, contended, time.Now()
	if tcp, ok := conn.(*net.TCPConn); ok && sendfileSupported {
		if raw, err := tcp.SyscallConn(); err == nil {
			s.raw = raw
		}
	}
}

// lastSent is when the last response was sent, or when the connection was opened.
func (s *sender) lastSent() time.Time { return s.opened.Add(time.Duration(s.sentAt.Load())) }

// add appends a response to the pending output, and may send part of it. The response must not be released before
// flush has returned.
func (s *sender) add(response *wire.Response) error {
	if response.Size() > math.MaxInt32 {
		return fmt.Errorf("a response of %d bytes exceeds the protocol's limit", response.Size())
	}
	chunks := response.Chunks()
	for i := range chunks {
		add := s.addChunk
		if chunks[i].Heavy != nil && chunks[i].Size() > smallRegion {
			add = s.sendInSteps
		}
		if err := add(chunks[i]); err != nil {
			return err
		}
	}
	return nil
}

func (s *sender) addChunk(chunk wire.Chunk) error {
	if len(chunk.Bytes) > 0 {
		s.vectors = append(s.vectors, chunk.Bytes)
		return nil
	}
	return s.addRegion(chunk.Region, chunk.Heavy)
}

// sendInSteps sends the pending output, and then the chunk of a catch-up read in throttled steps.
func (s *sender) sendInSteps(chunk wire.Chunk) error {
	for at, end := int64(0), chunk.Size(); at < end; {
		size := int64(chunk.Heavy.Step(int(end - at)))
		step := wire.Chunk{Heavy: chunk.Heavy}
		if len(chunk.Bytes) > 0 {
			step.Bytes = chunk.Bytes[at : at+size]
		} else {
			step.Region = chunk.Region.Slice(at, size)
		}
		if err := s.addChunk(step); err != nil {
			return err
		}
		if err := s.flush(); err != nil {
			return err
		}
		at += size
	}
	return nil
}

func (s *sender) addRegion(region vfs.Region, budget *heavy.Budget) error {
	if region.Size() <= smallRegion {
		if s.copied >= maxCopied {
			if err := s.flush(); err != nil {
				return err
			}
			s.reset()
		}
		buffer := s.pool.Get(int(region.Size()))
		s.copies = append(s.copies, buffer)
		s.copied += region.Size()
		if _, err := region.ReadAt(buffer.Bytes(), 0); err != nil {
			return fmt.Errorf("read %d bytes to send: %w", region.Size(), err)
		}
		s.vectors = append(s.vectors, buffer.Bytes())
		return nil
	}
	if s.tls != nil {
		return s.copyRegion(region, sealedPiece)
	}
	if err := s.flush(); err != nil {
		return err
	}
	if file := region.File().OSFile(); s.raw != nil && file != nil {
		s.begin()
		sent, err := s.sendFile(file, region.Position(), region.Size(), budget)
		s.account(sent)
		s.metrics.bytesSendfile.Add(float64(sent))
		if !errors.Is(err, errSendfileUnsupported) {
			return err
		}
		region = region.Slice(sent, region.Size()-sent)
	}
	return s.copyRegion(region, copyBuffer)
}

// copyRegion sends a region through memory, a piece at a time.
func (s *sender) copyRegion(region vfs.Region, pieceBytes int64) error {
	buffer := s.pool.Get(int(min(region.Size(), pieceBytes)))
	defer buffer.Release()
	for position := int64(0); position < region.Size(); {
		piece := buffer.Bytes()[:min(region.Size()-position, pieceBytes)]
		if _, err := region.ReadAt(piece, position); err != nil {
			return fmt.Errorf("read %d bytes to send: %w", len(piece), err)
		}
		s.vectors = append(s.vectors, piece)
		if err := s.flush(); err != nil {
			return err
		}
		position += int64(len(piece))
	}
	return nil
}

// flush writes what was added and not yet sent.
func (s *sender) flush() error {
	if len(s.vectors) == 0 {
		return nil
	}
	if s.tls != nil {
		return s.flushSealed()
	}
	s.begin()
	s.buffers = s.vectors
	for {
		n, err := s.buffers.WriteTo(s.conn)
		s.account(n)
		if err == nil {
			break
		}
		if err := s.retry(err, n); err != nil {
			return err
		}
	}
	clear(s.vectors)
	s.vectors = s.vectors[:0]
	return nil
}

// reset discards the pending output and releases the buffers of copied regions. Call it after a flush or a failure.
func (s *sender) reset() {
	clear(s.vectors)
	s.vectors, s.buffers = s.vectors[:0], nil
	for i, buffer := range s.copies {
		buffer.Release()
		s.copies[i] = nil
	}
	s.copies, s.copied = s.copies[:0], 0
}

// begin starts the stall timeout for a write.
func (s *sender) begin() {
	s.progress = time.Now()
	if due := s.progress.Add(s.look); s.deadline.IsZero() || s.deadline.After(due) {
		s.deadline = due
		_ = s.conn.SetWriteDeadline(due) // fails only on a closed connection; so will the write
	}
}

// retry handles an error from a write that sent n bytes. If the write should continue, it renews the deadline and
// returns nil. The deadline is not renewed for each write, which would be too costly, so its expiry alone does not mean
// that the client has stalled.
func (s *sender) retry(err error, n int64) error {
	// Any other error is fatal, including ETIMEDOUT, which means that the peer is dead.
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	now := time.Now()
	if n > 0 {
		s.progress = now
	}
	idle := now.Sub(s.progress)
	if idle >= s.stall || idle >= contendedStall && s.look < s.stall && s.contended() {
		return errSendTimeout
	}
	s.deadline = now.Add(min(s.look, s.stall-idle))
	return s.conn.SetWriteDeadline(s.deadline)
}

func (s *sender) account(n int64) {
	if n > 0 {
		s.metrics.sent.Add(float64(n))
		s.sentAt.Store(int64(time.Since(s.opened)))
		s.sentAny = true
	}
}

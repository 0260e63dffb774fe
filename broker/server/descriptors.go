package server

import (
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/vfs"
)

// shortageReminder is the minimum interval between warnings about a shortage of file descriptors.
const shortageReminder = time.Minute

// descriptorGuard rejects connections before they use up the descriptors that files need. A client can reconnect, but a
// flush that cannot open a file blocks all its producers.
type descriptorGuard struct {
	logger   *slog.Logger
	listener string
	leave    func() error // fails if too few descriptors remain; see vfs.LeaveDescriptors
	told     atomic.Int64 // time of the last warning, in Unix nanoseconds; 0 means never
}

func newDoorkeeper(logger *slog.Logger, listener string, share int) *descriptorGuard {
	return &descriptorGuard{
		logger: logger, listener: listener, leave: func() error { return vfs.LeaveDescriptors(share) },
	}
}

// admits reports whether enough file descriptors remain to keep a new connection. If not, it closes the connection.
func (d *descriptorGuard) admits(accepted net.Conn) bool {
	if _, isTCP := accepted.(*net.TCPConn); !isTCP {
		return true // an in-memory connection uses no file descriptor
	}
	err := d.leave()
	if err == nil {
		return true
	}
	d.tell(err)
	_ = accepted.Close() // the error does not matter: nothing was written
	return false
}

func (d *descriptorGuard) tell(reason error) {
	now, last := time.Now().UnixNano(), d.told.Load()
	if last != 0 && now-last < int64(shortageReminder) || !d.told.CompareAndSwap(last, now) {
		return
	}
	d.logger.Warn("rejecting connections: out of file descriptors or memory. Raise the limit (ulimit -n, LimitNOFILE), "+
		"or reduce the number of clients",
		"listener", d.listener, "descriptors", vfs.MaxDescriptors(), "err", reason)
}

// RetryingListener wraps a listener for callers that treat any Accept error as fatal. It retries all errors except
// net.ErrClosed, and rejects connections while descriptors are scarce. It keeps a smaller reserve than a Server's
// listeners, so that an operator can still connect to diagnose the shortage.
func RetryingListener(listener net.Listener, name string, logger *slog.Logger) net.Listener {
	return &retryingListener{
		Listener: listener, door: newDoorkeeper(logger, name, vfs.ShareOfFlushes), closed: make(chan struct{}),
	}
}

type retryingListener struct {
	net.Listener
	door   *descriptorGuard
	once   sync.Once
	closed chan struct{}
}

// Accept implements net.Listener.
func (l *retryingListener) Accept() (net.Conn, error) {
	backoff := retry.Backoff{Min: acceptBackoffMin, Max: acceptBackoffMax}
	for {
		accepted, err := l.Listener.Accept()
		switch {
		case err == nil && l.door.admits(accepted):
			return accepted, nil
		case err == nil:
			continue
		case errors.Is(err, net.ErrClosed):
			return nil, err
		}
		l.door.tell(err)
		select {
		case <-l.closed:
		case <-time.After(backoff.Next()):
		}
	}
}

// Close implements net.Listener.
func (l *retryingListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

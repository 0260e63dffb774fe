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

// shortageReminder is how often it is said that connections are turned away for want of descriptors.
const shortageReminder = time.Minute

// doorkeeper turns connections away before they take the descriptors that files need: a client connects again, but a
// flush that cannot open a file keeps everybody waiting.
type doorkeeper struct {
	logger   *slog.Logger
	listener string
	leave    func() error // vfs.LeaveDescriptors with the share that is left to others
	told     atomic.Int64 // when the operator was told last, in ns since 1970; 0: never
}

func newDoorkeeper(logger *slog.Logger, listener string, share int) *doorkeeper {
	return &doorkeeper{
		logger: logger, listener: listener, leave: func() error { return vfs.LeaveDescriptors(share) },
	}
}

// admits reports whether a connection may stay; one that may not is closed.
func (d *doorkeeper) admits(accepted net.Conn) bool {
	if _, isTCP := accepted.(*net.TCPConn); !isTCP {
		return true // it has no descriptor
	}
	err := d.leave()
	if err == nil {
		return true
	}
	d.tell(err)
	_ = accepted.Close() // nothing is owed on it
	return false
}

func (d *doorkeeper) tell(reason error) {
	now, last := time.Now().UnixNano(), d.told.Load()
	if last != 0 && now-last < int64(shortageReminder) || !d.told.CompareAndSwap(last, now) {
		return
	}
	d.logger.Warn("rejecting connections: out of file descriptors or memory. Raise the limit (ulimit -n, LimitNOFILE), "+
		"or reduce the number of clients",
		"listener", d.listener, "descriptors", vfs.MaxDescriptors(), "err", reason)
}

// Patient returns a listener for somebody who takes an error of Accept for the end: it gives none but net.ErrClosed,
// and turns connections away while few descriptors are left. It leaves less to others than the listeners of a Server
// do, so that an operator still finds out what is wrong.
func Patient(listener net.Listener, name string, logger *slog.Logger) net.Listener {
	return &patientListener{
		Listener: listener, door: newDoorkeeper(logger, name, vfs.ShareOfFlushes), closed: make(chan struct{}),
	}
}

type patientListener struct {
	net.Listener
	door   *doorkeeper
	once   sync.Once
	closed chan struct{}
}

// Accept implements net.Listener.
func (l *patientListener) Accept() (net.Conn, error) {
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
func (l *patientListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

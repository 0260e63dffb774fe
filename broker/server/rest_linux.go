package server

import (
	"errors"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// watch is an epoll instance for idle sockets. One goroutine waits for it through Go's network poller.
type watch struct {
	file *os.File
	fd   int
}

func newWatch() (*watch, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	if err := unix.SetNonblock(fd, true); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	w := &watch{file: os.NewFile(uintptr(fd), "epoll"), fd: fd}
	if err := w.file.SetReadDeadline(time.Time{}); err != nil { // fails if Go's poller could not register the descriptor
		return nil, errors.Join(err, w.close())
	}
	return w, nil
}

// add watches a socket, and returns the id under which run reports it.
func (w *watch) add(raw syscall.RawConn) (socket int32, err error) {
	closed := raw.Control(func(fd uintptr) {
		socket = int32(fd)
		err = unix.EpollCtl(w.fd, unix.EPOLL_CTL_ADD, int(fd), &unix.EpollEvent{Events: unix.EPOLLIN, Fd: socket})
	})
	return socket, errors.Join(closed, err)
}

func (w *watch) remove(socket int32) {
	_ = unix.EpollCtl(w.fd, unix.EPOLL_CTL_DEL, int(socket), nil) // cannot fail: the socket is open and registered
}

// run calls ready for each socket that is readable, closed or failed, until close. ready must remove the socket.
func (w *watch) run(ready func(socket int32)) {
	raw, err := w.file.SyscallConn()
	if err != nil {
		return
	}
	var events [64]unix.EpollEvent
	for {
		var n int
		if raw.Read(func(fd uintptr) (done bool) {
			n, _ = unix.EpollWait(int(fd), events[:], 0) // −1 after a signal; the loop retries
			return n != 0
		}) != nil {
			return
		}
		for i := range n {
			ready(events[i].Fd)
		}
	}
}

func (w *watch) close() error { return w.file.Close() }

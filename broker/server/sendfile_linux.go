package server

import (
	"errors"
	"io"
	"os"
	"runtime"

	"golang.org/x/sys/unix"

	"github.com/firnlog/firn/internal/heavy"
)

const sendfileSupported = true

// errSendfileUnsupported means that sendfile cannot be used for a file, which must be copied through memory instead.
var errSendfileUnsupported = errors.New("the file system does not support sendfile")

// maxSendfile is the maximum number of bytes passed to one sendfile call.
const maxSendfile = 4 << 20

// fileSender is the state of one sendfile, kept in the sender so that the function handed to RawConn.Write is made once
// per connection.
type fileSender struct {
	file      int
	offset    int64
	remaining int64
	err       error
	budget    *heavy.Budget // nil unless the region belongs to a throttled catch-up read
	step      func(socket uintptr) (done bool)
}

// sendFile sends size bytes of file, starting at position. It never uses the file's own offset, which all readers of a
// segment share. It returns the number of bytes sent, even with an error.
func (s *sender) sendFile(file *os.File, position, size int64, budget *heavy.Budget) (int64, error) {
	f := &s.file
	if f.step == nil {
		f.step = f.send
	}
	f.file, f.offset, f.remaining, f.err, f.budget = int(file.Fd()), position, size, nil, budget
	for {
		before := f.remaining
		err := s.raw.Write(f.step)
		if err == nil {
			err = f.err
		}
		if f.remaining == 0 || err == nil {
			break
		}
		if f.err = s.retry(err, before-f.remaining); f.err != nil {
			break
		}
	}
	runtime.KeepAlive(file)
	return size - f.remaining, f.err
}

// send is the RawConn.Write callback. It returns false if the socket is full, to be called again when it is writable.
func (f *fileSender) send(socket uintptr) (done bool) {
	f.budget.BeginSend()
	defer f.budget.EndSend()
	for f.remaining > 0 {
		n, err := unix.Sendfile(int(socket), f.file, &f.offset, int(min(f.remaining, maxSendfile)))
		f.remaining -= int64(max(n, 0))
		switch {
		case err == nil && n == 0:
			f.err = io.ErrUnexpectedEOF // the file is shorter than the region claims
			return true
		case err == nil || errors.Is(err, unix.EINTR):
		case errors.Is(err, unix.EAGAIN):
			return false
		case errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOSYS):
			f.err = errSendfileUnsupported
			return true
		default:
			f.err = os.NewSyscallError("sendfile", err)
			return true
		}
	}
	return true
}

//go:build linux

package replay

import (
	"context"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// alarm wakes a goroutine on time. Go's own timers are up to a millisecond late in an idle process, whose poller sleeps
// in whole milliseconds; a timer of the kernel ends that sleep as a socket does.
type alarm struct {
	fd          int
	file        *os.File
	unwatch     func() bool
	expirations [8]byte
}

// newAlarm makes one whose waits fail once the context has ended.
func newAlarm(ctx context.Context) (*alarm, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create a timer: %w", err)
	}
	a := &alarm{fd: fd, file: os.NewFile(uintptr(fd), "timer")}
	a.unwatch = context.AfterFunc(ctx, func() { _ = a.file.SetReadDeadline(time.Now()) })
	return a, nil
}

// wait returns at a time, or at once when it has passed.
func (a *alarm) wait(until time.Time) error {
	left := time.Until(until)
	if left <= 0 {
		return nil
	}
	if err := unix.TimerfdSettime(a.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(left))}, nil); err != nil {
		return fmt.Errorf("set a timer: %w", err)
	}
	_, err := a.file.Read(a.expirations[:])
	return err
}

func (a *alarm) close() {
	a.unwatch()
	a.file.Close()
}

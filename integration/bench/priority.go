//go:build linux

package main

import (
	"errors"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// goFirst puts this process before all others on its processor until restore is called. Without that the kernel lets a
// process of the lowest priority run on to its next tick now and then, and a hundredth of the requests leave late.
func (b *bench) goFirst() (restore func()) {
	if err := schedule(os.Getpid(), unix.SchedAttr{Policy: unix.SCHED_RR, Priority: 1}); err != nil {
		b.say("the client has no real-time priority, so its own delays are in the tail (try ulimit -r 1): %v", err)
	}
	return func() { _ = schedule(os.Getpid(), unix.SchedAttr{Policy: unix.SCHED_NORMAL}) } // anybody may give it up
}

func schedule(pid int, policy unix.SchedAttr) error {
	return eachThread(pid, func(id int) error { return unix.SchedSetAttr(id, &policy, 0) })
}

func eachThread(pid int, change func(id int) error) error {
	threads, err := os.ReadDir("/proc/" + strconv.Itoa(pid) + "/task")
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name()) // there is nothing else
		if failed := change(id); failed != nil && !errors.Is(failed, unix.ESRCH) {
			return failed
		}
	}
	return err
}

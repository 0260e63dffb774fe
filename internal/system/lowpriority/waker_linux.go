package lowpriority

import (
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Linux notices that a thread's slice is over only at a scheduler tick, every 4 ms, or when another thread wakes on the
// same CPU. A request that has to let a low-priority thread run first therefore waits for up to a tick. A waker is a
// thread that does nothing but wake often on one CPU, while its process is busy.
const (
	wakeInterval = 200 * time.Microsecond
	// wakesPerCheck is the number of wakeups after which a waker checks whether the process is still busy.
	wakesPerCheck = 100
	// idleInterval is the time between two checks while the process is idle.
	idleInterval = 100 * time.Millisecond
	// busyTime is the CPU time between two checks above which the process is busy. That of wakers does not count.
	busyTime = 5 * time.Millisecond
	// maxWakers is the number of CPUs above which there are no wakers, because requests usually find an idle CPU.
	maxWakers = 4
)

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

// startWakers starts a waker on each CPU that the process may use, and returns their thread ids. They run until the
// process exits.
func startWakers() map[int]bool {
	threads, started := map[int]bool{}, make(chan int)
	var allowed unix.CPUSet
	if unix.SchedGetaffinity(0, &allowed) != nil || allowed.Count() > maxWakers {
		return threads
	}
	for cpu, left := 0, allowed.Count(); left > 0; cpu++ {
		if !allowed.IsSet(cpu) {
			continue
		}
		left--
		onOwnThread(func() {
			var one unix.CPUSet
			one.Set(cpu)
			_ = unix.SchedSetaffinity(0, &one) // if a sandbox forbids it, Linux chooses the CPU
			if inverted, err := unix.Getpriority(unix.PRIO_PROCESS, 0); err == nil {
				schedule(0, 20-inverted) // with a longer slice than the other threads, it would not preempt them
			}
			started <- unix.Gettid()
			wake(allowed.Count(), unix.NsecToTimespec(int64(wakeInterval)), unix.NsecToTimespec(int64(idleInterval)))
		})
		threads[<-started] = true
	}
	return threads
}

// onOwnThread starts run on a thread that runs nothing else. That is never the main thread, whose priority and CPUs
// count as those of the process.
func onOwnThread(run func()) {
	chosen := make(chan struct{})
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == unix.Getpid() {
			onOwnThread(run) // this goroutine occupies the main thread meanwhile
			runtime.UnlockOSThread()
			close(chosen)
			return
		}
		close(chosen)
		run()
	}()
	<-chosen
}

// wake never returns. The Go scheduler sees one endless system call, so the thread needs none of its processors, which
// are all in use when it matters. In that state it must not call a function that can grow the stack.
//
//go:nosplit
//go:norace
//go:nocheckptr
func wake(wakers int, short, long unix.Timespec) {
	var before time.Duration
	entersyscallblock()
	for {
		now := cpuTime(unix.CLOCK_PROCESS_CPUTIME_ID) - time.Duration(wakers)*cpuTime(unix.CLOCK_THREAD_CPUTIME_ID)
		interval, count := &short, wakesPerCheck
		if now-before < busyTime {
			interval, count = &long, 1
		}
		before = now
		for range count {
			_, _, _ = syscall.RawSyscall6(unix.SYS_NANOSLEEP,
				uintptr(unsafe.Pointer(interval)), 0, 0, 0, 0, 0) //nolint:gosec // the argument of a system call
		}
	}
}

//go:nosplit
//go:norace
//go:nocheckptr
func cpuTime(clock uintptr) time.Duration {
	var used unix.Timespec
	_, _, _ = syscall.RawSyscall6(unix.SYS_CLOCK_GETTIME, clock,
		uintptr(unsafe.Pointer(&used)), 0, 0, 0, 0) //nolint:gosec // the argument of a system call
	return time.Duration(used.Sec)*time.Second + time.Duration(used.Nsec)
}

package lowpriority

import (
	"os"
	"os/exec"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// nicenessHere is that of this goroutine's thread, which it keeps.
func nicenessHere(t *testing.T) int {
	t.Helper()
	runtime.LockOSThread()
	answer, err := unix.Getpriority(unix.PRIO_PROCESS, 0)
	if err != nil {
		t.Error(err)
	}
	return 20 - answer // the system call's answer is never negative
}

func nicenessOfAnother(t *testing.T) int {
	t.Helper()
	found := make(chan int)
	go func() { found <- nicenessHere(t) }()
	return <-found
}

func TestOnlyTheWorkHasLowPriority(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // a thread that is free is the next one's
	ordinary := nicenessOfAnother(t)
	for range 100 {
		var within, started int
		Run(func() {
			within = nicenessHere(t)
			started = nicenessOfAnother(t)
		})
		after := nicenessOfAnother(t)
		if within != max(ordinary, niceness) || started != ordinary || after != ordinary {
			t.Fatalf("niceness %d within, %d of what it starts, %d afterwards; ordinary is %d", within, started, after, ordinary)
		}
	}
}

// ranInChild runs the test in a process of its own, for a change that cannot be undone. There, it returns false.
func ranInChild(t *testing.T) bool {
	const inChild = "LOWPRIORITY_CHILD"
	if os.Getenv(inChild) != "" {
		return false
	}
	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=1m")
	child.Env = append(os.Environ(), inChild+"=1")
	if said, err := child.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	return true
}

func TestAProcessHasLowPriorityInAllItsThreads(t *testing.T) {
	if ranInChild(t) {
		return
	}
	want := max(nicenessHere(t), niceness)
	Process()
	if inverted, err := unix.Getpriority(unix.PRIO_PROCESS, os.Getpid()); err != nil || 20-inverted != want {
		t.Errorf("the main thread has niceness %d, want %d: %v", 20-inverted, want, err)
	}
	for range 20 {
		if got := nicenessOfAnother(t); got != want {
			t.Fatalf("niceness %d, want %d", got, want)
		}
	}
}

package heavy

import (
	"iter"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// liveFor is how long after a live append the node still counts as having live traffic.
	liveFor = 250 * time.Millisecond
	// Under live traffic, smallStep is the number of bytes that one step copies, checksums or sends, and smallTurn is
	// how long steps run without yielding. Both are per processor. Together they bound the delay of a live request.
	smallStep = 64 << 10
	smallTurn = 20 * time.Microsecond
	// largeStep and largeTurn replace smallStep and smallTurn when there is no live traffic. They bound the delay of the
	// first live request after an idle period. largeTurn is no longer than one large step takes, so that lagging consumers
	// are served in rotation.
	largeStep = 1 << 20
	largeTurn = 250 * time.Microsecond
	// appendTime is the approximate duration of a write to the page cache.
	appendTime = 100 * time.Microsecond
	// sendTime is the approximate duration of a sendfile call for largeStep bytes.
	sendTime = 300 * time.Microsecond
)

// Budget schedules background work in the capacity that live requests leave free. It is safe for concurrent use. Never
// call a method that yields while holding a lock that live requests take. A nil Budget never waits.
type Budget struct {
	machine Machine
	share   share
	width   int // scales smallStep and smallTurn: the number of processors, up to largeStep/smallStep
	began   time.Time
	disks   []disk
	buffers sync.Pool // holds the *[loadStep]byte buffers of Load

	// The node counts as having live traffic until liveUntil. Background work may run without yielding until turnUntil.
	// Both are nanoseconds since began.
	liveUntil atomic.Int64
	turnUntil atomic.Int64

	appending atomic.Int32 // number of live appends in progress
	sending   atomic.Int32 // number of background sendfile calls in progress
	yielded   atomic.Int64 // total nanoseconds that background work has waited for live traffic
}

// New returns a Budget for a node that runs on machine.
func New(machine Machine) *Budget {
	return &Budget{
		machine: machine, share: share{busy: machine.Busy}, width: min(machine.Processors, largeStep/smallStep),
		began: time.Now(), disks: newDisks(machine),
		buffers: sync.Pool{New: func() any { return new([loadStep]byte) }},
	}
}

func (b *Budget) now() int64 { return int64(time.Since(b.began)) }

// BeginLive marks the start of a live append of the given size. Call EndLive when it is done.
func (b *Budget) BeginLive(bytes int) {
	if b == nil {
		return
	}
	b.appending.Add(1)
	b.share.appended(bytes)
	// Update liveUntil rarely, to avoid cache line contention.
	if until := b.now() + int64(liveFor); until-b.liveUntil.Load() > int64(liveFor/100) {
		b.liveUntil.Store(until)
	}
}

// EndLive marks the end of the live append that BeginLive announced.
func (b *Budget) EndLive() {
	if b != nil {
		b.appending.Add(-1)
	}
}

// BeginSend records that background work is entering a sendfile call. The call must not block on the client. Call
// EndSend when it returns.
func (b *Budget) BeginSend() {
	if b != nil {
		b.sending.Add(1)
	}
}

// EndSend records that the sendfile call announced by BeginSend has returned.
func (b *Budget) EndSend() {
	if b != nil {
		b.sending.Add(-1)
	}
}

// crowded reports whether there are at least as many background sendfile calls as processors. If so, the caller runs
// only because the Go runtime handed off the P of a thread that is still busy in the kernel. The caller should yield,
// or it would keep that thread off the CPU for several Linux scheduler ticks.
func (b *Budget) crowded() bool { return int(b.sending.Load()) >= b.machine.Processors }

// Shared reports whether background work currently shares the node with live traffic, that is, whether a live append
// began within about the last liveFor.
func (b *Budget) Shared() bool { return b != nil && b.now() < b.liveUntil.Load() }

// Yield lets other work run first if the time slice (turn) of background work has expired, or if background sendfile
// calls occupy all processors. Background work calls it before each step.
func (b *Budget) Yield() {
	if b == nil || b.now() < b.turnUntil.Load() && !b.crowded() {
		return
	}
	turn := largeTurn
	if b.Shared() {
		waited := b.standBack()
		turn = max(smallTurn*time.Duration(b.width), b.share.claim(time.Duration(b.now()), waited))
	} else {
		b.machine.GiveWay()
		if b.crowded() { // sleep once rather than in a loop, because a sendfile call may be stuck on a hung disk
			<-time.After(sendTime)
		}
	}
	b.turnUntil.Store(b.now() + int64(turn))
}

// standBack lets live traffic run before the next time slice of background work. It returns how long it yielded to
// other work, excluding any pause to limit CPU utilization.
func (b *Budget) standBack() (waited time.Duration) {
	began := b.now()
	if rest := b.share.rest(time.Duration(began)); rest > 0 {
		<-time.After(rest)
	}
	waited = b.machine.GiveWay()
	if int(b.appending.Load()) >= b.machine.Processors {
		// Live appends may occupy all CPUs in system calls, while the Go runtime has handed their Ps to other threads. Sleep,
		// so that this thread does not compete with them.
		<-time.After(appendTime)
		waited += appendTime + b.machine.GiveWay()
	}
	b.yielded.Add(b.now() - began)
	return waited
}

// Yielded returns the total time that background goroutines have waited for live traffic.
func (b *Budget) Yielded() time.Duration { return time.Duration(b.yielded.Load()) }

// Step yields if necessary, and returns how many bytes the caller may process before it calls Step again. left is the
// number of bytes remaining.
func (b *Budget) Step(left int) int {
	if b == nil {
		return left
	}
	b.Yield()
	size := min(left, largeStep)
	if b.Shared() {
		size = min(left, smallStep*b.width)
	}
	b.share.stepped(size)
	return size
}

// Steps returns an iterator over consecutive pieces of data. It calls Step before each piece, to give way to live
// traffic and to choose the piece's size.
func (b *Budget) Steps(data []byte) iter.Seq[[]byte] {
	return func(visit func([]byte) bool) {
		for rest := data; len(rest) > 0; {
			size := b.Step(len(rest))
			if !visit(rest[:size]) {
				return
			}
			rest = rest[size:]
		}
	}
}

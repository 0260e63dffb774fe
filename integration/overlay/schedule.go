package overlay

import (
	"fmt"
	"math/rand/v2"
)

// Patch is a set of patches. Each can be switched off without a new build, to find out what a difference depends on.
type Patch uint

// The patches, in the order of their bits in runtime.go.txt.
const (
	Turns      Patch = 1 << iota // goroutines of a bubble run one at a time, in an order that follows from the seed
	Random                       // math/rand, crypto/rand, select, timers and map iteration draw from the seed
	Pointers                     // maps and hash/maphash hash the identity of a pointer instead of its address
	Channels                     // select orders channels by age instead of by address
	Mutexes                      // a mutex uses fake time, and waiting for one is durable
	Pools                        // sync.Pool is emptied at fixed points of fake time instead of by the collector
	Finalizers                   // finalizers and cleanups never run
)

// Schedule selects one interleaving of a program that was built with the overlay.
type Schedule struct {
	Seed    uint64
	Shuffle int // of 1024 turns, how many go to a random runnable goroutine instead of the one that Go would pick
	Yield   int // of 1024 lock operations, how many let the other runnable goroutines go first
	Off     Patch
}

// ScheduleOf draws how the goroutines of a seed interleave. Some seeds keep the order that Go's scheduler prefers.
func ScheduleOf(seed uint64) Schedule {
	random := rand.New(rand.NewPCG(seed, seed))
	return Schedule{
		Seed: seed, Shuffle: []int{0, 16, 128, 1024}[random.IntN(4)], Yield: []int{0, 0, 4, 32}[random.IntN(4)],
	}
}

// Environment returns the variables that switch the overlay on. Without them the program is scheduled as usual.
// With FIRN_SCHEDULE_LOG=1 besides, it prints each turn, which shows where two runs begin to differ.
func (s Schedule) Environment() []string {
	return []string{
		fmt.Sprint("FIRN_SCHEDULE=", s.Seed), fmt.Sprint("FIRN_SCHEDULE_SHUFFLE=", s.Shuffle),
		fmt.Sprint("FIRN_SCHEDULE_YIELD=", s.Yield), fmt.Sprint("FIRN_SCHEDULE_OFF=", s.Off),
	}
}

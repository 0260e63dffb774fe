// Package program uses every source of nondeterminism that the overlay removes, and prints a hash of what it saw.
package program

import (
	"context"
	cryptorand "crypto/rand"
	"fmt"
	"hash/fnv"
	"hash/maphash"
	"iter"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

var (
	initialized = time.Now()
	secret      = cryptorand.Text()
	garbage     any
)

// disturb does to the heap and the scheduler what differs between two runs.
func disturb() {
	for range 1 + os.Getpid()%7 {
		garbage = make([]*int, 2000+os.Getpid()%1000)
		garbage = make(chan int)
		garbage = new(int64)
	}
	_, _ = os.Stat(".")
}

func TestOrder(t *testing.T) {
	sum := fnv.New64a()
	synctest.Test(t, func(*testing.T) {
		var (
			lock    sync.Mutex
			pool    sync.Pool
			workers sync.WaitGroup
		)
		note := func(values ...any) {
			lock.Lock()
			defer lock.Unlock()
			fmt.Fprintln(sum, values...)
		}
		note(secret, time.Since(initialized), placedTimers())
		for worker := range 300 { // more than the run queue of a processor holds
			workers.Go(func() {
				for round := range 10 {
					disturb()
					note(worker, rand.Uint64(), cryptorand.Text(), pool.Get())
					pool.Put(worker)
					runtime.Gosched()
					note(keys(), hashes(), timers(), children(), pulled())
					runtime.AddCleanup(new(*int), func(int) { note("cleanup") }, 0)
					if worker == round {
						runtime.GC()
					}
					time.Sleep(time.Duration(rand.IntN(3)) * 10 * time.Second)
				}
			})
		}
		workers.Wait()
	})
	fmt.Printf("hash %x\n", sum.Sum64())
}

func keys() (order []int) {
	type pair struct {
		name    string
		pointer *int
	}
	pointers, mixed := map[*int]int{}, map[any]int{}
	for i := range 20 {
		p := new(int)
		pointers[p], mixed[pair{"a", p}], mixed[i] = i, i, -i
		if pointers[p] != i || mixed[pair{"a", p}] != i {
			panic("a key is lost")
		}
	}
	for _, i := range pointers {
		order = append(order, i)
	}
	for _, i := range mixed {
		order = append(order, i)
	}
	return order
}

func hashes() [2]uint64 {
	var hash maphash.Hash
	pointer := new(int)
	first := maphash.Comparable(hash.Seed(), pointer)
	if first != maphash.Comparable(hash.Seed(), pointer) || first == maphash.Comparable(hash.Seed(), new(int)) {
		panic("the hash does not identify the pointer")
	}
	maphash.WriteComparable(&hash, [2]any{"a", pointer})
	return [2]uint64{first, hash.Sum64()}
}

func timers() int {
	first := time.After(time.Second)
	disturb()
	select {
	case <-first:
		return 1
	case <-time.After(time.Second):
		return 2
	}
}

// placedTimers is like timers, but the older channel has the higher address only in the run with GOGC=20. The allocator
// rarely places them like that by itself.
func placedTimers() int {
	descending := os.Getenv("GOGC") == "20"
	older, newer := time.After(time.Second), time.After(time.Second)
	for (reflect.ValueOf(older).Pointer() > reflect.ValueOf(newer).Pointer()) != descending {
		older, newer = newer, time.After(time.Second)
	}
	select {
	case <-older:
		return 1
	case <-newer:
		return 2
	}
}

func children() (order []int) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan int)
	for i := range 12 {
		context.AfterFunc(ctx, func() { ended <- i })
	}
	cancel()
	for range 12 {
		order = append(order, <-ended)
	}
	return order
}

func pulled() int {
	next, stop := iter.Pull(func(yield func(int) bool) {
		time.Sleep(time.Second)
		yield(rand.Int())
	})
	defer stop()
	value, _ := next()
	return value
}

func TestHolderSleeps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lock sync.RWMutex
		var waiters sync.WaitGroup
		lock.Lock()
		waiters.Go(func() { lock.RLock(); time.Sleep(time.Hour); lock.RUnlock() })
		waiters.Go(func() { lock.Lock(); time.Sleep(time.Hour); lock.Unlock() })
		start := time.Now()
		time.Sleep(time.Hour)
		lock.Unlock()
		waiters.Wait()
		if waited := time.Since(start); waited != 3*time.Hour {
			t.Fatal(waited)
		}
	})
}

func TestDeadlock(t *testing.T) {
	synctest.Test(t, func(*testing.T) {
		var lock sync.Mutex
		lock.Lock()
		lock.Lock()
	})
}

func TestMachine(*testing.T) {
	fmt.Println(os.Hostname())
	fmt.Println(filepath.Abs("data"))
}

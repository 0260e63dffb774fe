//go:build integration

package fetch

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

var (
	stressSeeds = flag.Uint64("stress.seeds", 12, "how many seeds the stress test of the reader runs")
	errOutage   = errors.New("the store is down")
)

// A seed decides what consumers and the store do, but not the order of goroutines within one instant.
func TestReaderSurvivesRandomConsumers(t *testing.T) {
	topic := newWideTopic()
	topic.addPartition(t, slices.Repeat([]int{16_000}, 400), slices.Repeat([]int{90_000}, 50))
	topic.addPartition(t, slices.Repeat([][]int{{100, 30_000, 70_000}}, 30)...)
	topic.addPartition(t, []int{100, 5 * mib, 100, 900_000, 2 * mib, 100}, []int{3 * mib})
	topic.addPartition(t, slices.Repeat([][]int{{700_000, 700_000, 100, 700_000, 700_000}, {400_000}}, 2)...)
	topic.addPartition(t, slices.Repeat([]int{mib - 80}, 9)) // headers cross the borders of chunks
	for seed := range *stressSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { stress(t, topic, seed) })
		})
	}
}

func stress(t *testing.T, topic *wideTopic, seed uint64) {
	r, random := newRemote(t), rand.New(rand.NewPCG(seed, 0))
	r.delay = 30 * time.Millisecond
	var options []func(*Options)
	if seed%2 == 1 {
		options = append(options, r.cached(newDisk(), 12*mib))
	}
	reader := topic.reader(r, []int64{8 * mib, 16 * mib, 48 * mib}[seed%3], options...)
	var consumers, others sync.WaitGroup
	for i := range 1 + random.Uint64N(5) {
		consumers.Go(func() { consumeRandomly(topic.poller(t, reader), rand.New(rand.NewPCG(seed, i+1))) })
	}
	ctx, stop := context.WithCancel(t.Context())
	others.Go(func() {
		for ctx.Err() == nil && !t.Failed() {
			time.Sleep(23 * time.Millisecond)
			checkAccounts(t, &reader.chunks)
		}
	})
	for range 20 {
		time.Sleep(time.Duration(random.IntN(300)) * time.Millisecond)
		disturb(r, topic, reader, random)
	}
	consumers.Wait()
	stop()
	others.Wait()
	time.Sleep(2 * maxSilence)
	reader.Drop(reader.Objects())
	c := &reader.chunks
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bytes() != 0 || len(c.known)+len(c.flows)+len(c.busy)+c.active.Len()+c.spills > 0 || c.timer != nil {
		t.Errorf("%d bytes, %d chunks and %d flows remain", c.bytes(), len(c.known), len(c.flows))
	}
	if !reader.responseMemory.TryAcquire(c.limit) {
		t.Error("responses still hold memory")
	}
}

func disturb(r *remote, topic *wideTopic, reader *Reader, random *rand.Rand) {
	set := func(reject error) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.reject, r.delay = reject, time.Duration(1+random.IntN(200))*time.Millisecond
	}
	switch random.IntN(6) {
	case 0:
		reader.Drop(reader.Objects())
	case 1:
		set(errOutage)
		time.Sleep(100 * time.Millisecond)
		set(nil)
	case 2, 3:
		ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
		defer cancel()
		p := random.IntN(len(topic.items))
		want := random.Int64N(topic.end(p))
		found, _, err := reader.OffsetForTimestamp(ctx, partitionID(p), want)
		if !errors.Is(err, errOutage) && (err != nil || found.Offset != want) {
			r.t.Errorf("a look-up of %d in partition %d returns %d, %v", want, p, found.Offset, err)
		}
	}
}

// consumeRandomly reads all partitions to their ends. At first it also seeks, pauses, reconnects and loses responses.
func consumeRandomly(c *poller, random *rand.Rand) {
	ctx, disconnect := context.WithCancel(c.t.Context())
	defer func() { disconnect() }()
	wait := []time.Duration{time.Millisecond, 500 * time.Millisecond, 500 * time.Millisecond}[random.IntN(3)]
	for step, moved := 0, time.Now(); ; step++ {
		open := slices.DeleteFunc(random.Perm(len(c.offsets)), func(p int) bool { return c.offsets[p] == c.topic.end(p) })
		if len(open) == 0 {
			return
		}
		before := slices.Clone(c.offsets)
		if step < 40 && random.IntN(4) == 0 {
			open = open[:1]
		}
		err := c.fetch(ctx, wait, open...)
		if err != nil && !errors.Is(err, errOutage) && !errors.Is(err, context.Canceled) {
			c.t.Error(err)
		}
		if !slices.Equal(before, c.offsets) {
			moved = time.Now()
		} else if time.Since(moved) > time.Minute {
			c.t.Errorf("a consumer that waits %v for each fetch is stuck at %v", wait, c.offsets)
			return
		}
		time.Sleep(time.Duration(random.IntN(100)) * time.Millisecond)
		switch action := random.IntN(16); {
		case step >= 40:
		case action == 0:
			c.offsets[open[0]] = random.Int64N(c.topic.end(open[0]))
		case action == 1:
			c.offsets = before
		case action == 2:
			time.Sleep(3 * time.Second)
		case action == 3:
			disconnect()
			ctx, disconnect = context.WithCancel(c.t.Context())
			c.t.Cleanup(disconnect)
		}
	}
}

// checkAccounts compares the counters of lists and flows with their chunks and streams.
func checkAccounts(t *testing.T, c *chunks) {
	c.mu.Lock()
	defer c.mu.Unlock()
	total, charged, streams, waiters := int64(0), map[*flow]int64{}, map[*flow]int{}, map[*flow]int{}
	for id, k := range c.known {
		if k.list == nil {
			continue
		}
		total, charged[k.charged] = total+k.cost, charged[k.charged]+k.cost
		if k.list != c.listOf(k) || k.owner != nil && !slices.Contains(k.owner.chunks, k) {
			t.Errorf("chunk %v is in the wrong list, or unknown to its stream", id)
		}
	}
	if total != c.bytes() || total > 2*c.limit {
		t.Errorf("chunks use %d bytes and lists count %d, with a limit of %d", total, c.bytes(), c.limit)
	}
	for at := c.active.Front(); at != nil; at = at.Next() {
		s := at.Value.(*stream)
		streams[s.flow]++
		waiters[s.flow] += s.waiters
	}
	for _, f := range c.flows {
		if f.bytes != charged[f] || f.streams != streams[f] || f.waiters != waiters[f] {
			t.Errorf("a flow counts %d bytes, %d streams and %d waiters, want %d, %d and %d",
				f.bytes, f.streams, f.waiters, charged[f], streams[f], waiters[f])
		}
	}
}

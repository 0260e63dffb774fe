package fetch

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/internal/watchdog"
)

// found is an answer.
type found struct {
	storage.RemoteReadResult
	inMemory bool // it holds memory, or has returned it after an error
}

// smallAnswer is what is copied out of its chunk, which it would keep in memory otherwise, however slowly a client
// takes it.
const smallAnswer = 64 << 10

// answer gives loaded batches to whoever sends them: a range of a file of the cache, a part of a chunk, which is kept
// then, or a copy where they cross chunks. Memory is held only as far as there is some, or for who has been admitted.
func (r *Reader) answer(parts []part, admitted bool) (result found, kept *chunk, err error) {
	size := int64(0)
	for _, p := range parts {
		size += p.size()
	}
	o, position := parts[0].object, parts[0].first.position
	in := o.chunk(o.index(position))
	start := position - in.position
	switch {
	case len(parts) > 1:
	case start+size <= in.size && in.file != nil:
		result.Region = vfs.NewRegion(in.file.File(), start, size, nil)
		if err := r.options.Heavy.Load(result.Region); err != nil {
			return result, nil, fmt.Errorf("read the cache: %w", err)
		}
		result.Release = func() { r.chunks.release(in) }
		return result, in, nil
	case start+size <= in.size && size > smallAnswer:
		if !r.chunks.answer(in, admitted) {
			return result, nil, errNotAdmitted
		}
		result.Data, result.inMemory = in.data[start:start+size:start+size], true
		result.Release = func() {
			r.letGo(r.chunks.sent(in))
			r.chunks.release(in)
		}
		return result, in, nil
	}
	holds := min(size, maxChunkBytes) // a larger batch is alone in its answer
	if !r.hold(holds, admitted) {
		return result, nil, errNotAdmitted
	}
	result.inMemory = true
	data := r.buffers.take(size)
	result.Data, result.Release = data, func() {
		r.buffers.give(data)
		r.letGo(holds)
	}
	rest := data
	for _, p := range parts {
		if err := p.object.copyInto(rest[:p.size()], p.first.position); err != nil {
			result.Release()
			return result, nil, err
		}
		rest = rest[p.size():]
	}
	return result, nil, nil
}

// answersWait is how long a read waits while no answer is given back. A client that takes nothing loses its
// connection after half a minute; until then a client that asks once more is better off than one that hangs.
const answersWait = 10 * time.Second

var errTooMuchHeld = fmt.Errorf("responses that clients are not reading have used up the memory for remote reads "+
	"(firn.tier.fetch.memory.bytes): %w", kafka.KafkaStorageError)

// errNotAdmitted: there is no memory for one more answer.
var errNotAdmitted = errors.New("responses have used up the memory for remote reads")

// admit waits until there is memory for one more answer. Chunks that answers lie in cannot be evicted in truth, and
// clients decide how long that is: so answers may hold as much again as the cache, and no more. Until it is known what
// this one holds it counts as a chunk.
func (r *Reader) admit(ctx context.Context) error {
	waiting, cancel := watchdog.WithTimeout(ctx, answersWait)
	defer cancel()
	seen := r.givenBack.Load()
	defer watchdog.Poll(waiting, func() bool {
		before := seen
		seen = r.givenBack.Load()
		return seen != before
	})()
	stop := context.AfterFunc(r.background(), cancel)
	defer stop()
	if r.answers.Acquire(waiting, maxChunkBytes) != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return errTooMuchHeld
	}
	return nil
}

// hold counts what an answer holds, and reports whether there is room for it. Who has been admitted has room for a
// chunk, and gives back the rest of it.
func (r *Reader) hold(bytes int64, admitted bool) bool {
	if admitted {
		r.answers.Release(maxChunkBytes - bytes)
	} else if bytes > 0 && !r.answers.TryAcquire(bytes) {
		return false
	}
	r.metrics.held.Add(float64(bytes))
	return true
}

// letGo is the end of it.
func (r *Reader) letGo(bytes int64) {
	r.metrics.held.Sub(float64(bytes))
	r.answers.Release(bytes)
	r.givenBack.Add(bytes)
}

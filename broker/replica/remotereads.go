package replica

import (
	"context"
	"sync"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	// maxRemoteReads limits the concurrent remote reads of all fetches, because each read has a goroutine. Further reads
	// are queued in their fetch, unless their records are cached. Every consumer may still run minRemoteReads, so that
	// other consumers cannot starve it.
	maxRemoteReads = 4096
	minRemoteReads = 16
	// fewRemoteReads limits consumers that pipeline fetches: they may start several reads of one partition only while the
	// broker runs fewer remote reads than this. Without the limit, a client that never reads its responses would hold a
	// goroutine for each request.
	fewRemoteReads = 256
)

// remoteReads tracks the remote reads in progress. A read may outlive the fetch that started it, and the consumer's
// next fetch then takes it over. The read thus keeps its place in the queue, and repeated polls add no work. A consumer
// is identified by its connection's context.
type remoteReads struct {
	mu        sync.Mutex // guards the fields below, and remoteRead.fetch and rejected; taken before Fetch.mu
	consumers map[context.Context]map[*Partition]*remoteRead
	count     int
}

type remoteRead struct {
	request  storage.RemoteReadRequest
	view     logView
	cancel   context.CancelFunc
	ready    bool   // the records are cached; delivering them frees memory for other reads
	fetch    *Fetch // the fetch that gets the result
	rejected bool   // the response was full or already complete, so the read returns no records
}

// logView is the leader epoch and erasure state in which a read started. If it changes, the read's result may be stale.
type logView struct {
	epoch   kafka.LeaderEpoch
	erasure uint64
}

// serves reports whether the result of r is also valid for a later read.
func (r *remoteRead) serves(later *remoteRead) bool {
	return !r.rejected && r.view == later.view && r.request.Offset == later.request.Offset &&
		r.request.UpTo <= later.request.UpTo && r.request.MaxBytes <= later.request.MaxBytes
}

// startRemoteRead starts a read for a fetch, or takes over the read of an earlier fetch. It returns false if the read
// must wait for others to end.
func (m *Manager) startRemoteRead(ctx context.Context, f *Fetch, cold coldRead) bool {
	p := cold.partition
	read := &remoteRead{
		request: cold.request, fetch: f, view: logView{p.LeaderEpoch(), Queue{Partition: p}.ErasureIndex()},
		ready: cold.ready,
	}
	read.request.Consumer = ctx
	read.request.Claim = func(bytes int) bool { return m.remoteReads.claim(p, read, bytes) }
	reading, accepted := m.remoteReads.add(ctx, p, read)
	if reading == nil {
		return accepted
	}
	m.options.Remote.StartRead(reading, p.id, read.request, func(result storage.RemoteReadResult, err error) {
		last := m.remoteReads.remove(ctx, p, read)
		read.cancel()
		last.coldDone(p, read.request.UpTo, result, err)
		last.startQueued(ctx)
	})
	return true
}

// add registers a read, and returns the context to start it with. If the context is nil, the read must not start: an
// earlier read serves it if accepted is true, and otherwise it must wait.
func (r *remoteReads) add(consumer context.Context, p *Partition, read *remoteRead) (
	reading context.Context, accepted bool,
) {
	r.mu.Lock()
	defer r.mu.Unlock()
	reads := r.consumers[consumer]
	earlier := reads[p]
	switch abandoned := earlier != nil && !earlier.fetch.waitsForCold(); {
	case abandoned && earlier.serves(read) && !read.ready: // a cached read must not wait for a queued one
		earlier.fetch = read.fetch
		return nil, true
	case abandoned:
		earlier.cancel()
	case earlier != nil && r.count >= fewRemoteReads,
		r.count >= maxRemoteReads && len(reads) >= minRemoteReads && !read.ready:
		return nil, false
	}
	if r.consumers == nil {
		r.consumers = map[context.Context]map[*Partition]*remoteRead{}
	}
	if reads == nil {
		reads = map[*Partition]*remoteRead{}
		r.consumers[consumer] = reads
	}
	reads[p] = read
	r.count++
	reading, read.cancel = context.WithCancel(consumer)
	return reading, true
}

// claim reserves space for a read's records in the response of the fetch that now owns the read, and reports whether
// they fit.
func (r *remoteReads) claim(p *Partition, read *remoteRead, bytes int) bool {
	r.mu.Lock()
	f := read.fetch
	granted, look := f.claim(p, bytes)
	read.rejected = bytes > 0 && !granted
	r.mu.Unlock()
	if look {
		f.check(p)
	}
	return granted
}

// remove ends a read, and returns the fetch that gets its result.
func (r *remoteReads) remove(consumer context.Context, p *Partition, read *remoteRead) *Fetch {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count--
	if reads := r.consumers[consumer]; reads[p] == read {
		delete(reads, p)
		if len(reads) == 0 {
			delete(r.consumers, consumer)
		}
	}
	return read.fetch
}
